#pragma once

#include <optional>
#include <string>

#include "mk/client/event_recorder.h"
#include "view/pod_view.h"

namespace mk::kubelet {

// The kubelet's events about its node, its pods and their containers. Those before start() are dropped.
class EventRecorder {
 public:
  EventRecorder(client::Client& client, rt::Clock& clock, std::string node_name);

  void start(rt::Group& group);
  // `container` names the container it is about, "" for the pod itself. `type` is Normal or Warning.
  void pod(corev1::Pod pod, std::string_view type, std::string_view reason, std::string message,
           std::string_view container = {});
  void node(std::string_view type, std::string_view reason, std::string message);

 private:
  client::Client& client_;
  rt::Clock& clock_;
  std::string node_name_;
  std::optional<client::EventRecorder> recorder_;
};

}  // namespace mk::kubelet
