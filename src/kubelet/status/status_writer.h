#pragma once

#include <functional>

#include "context/context.h"
#include "mk/rt/event.h"
#include "view/owned.h"

namespace mk::kubelet {

// Keeps one pod's status in the API equal to what `make` says. Requests that come while a write is under way
// become one write; what is equal is not written; failures are retried.
class StatusWriter {
 public:
  using Make = std::function<Owned<corev1::PodStatus>(corev1::Pod)>;
  // `make` gets the pod as the API has it and gives the status it should have.
  StatusWriter(Context& context, api::Object pod, Make make);

  // The pod as last seen, by the watch or by our own write, whichever is newer.
  const api::Object& pod() const { return pod_; }
  // Takes what the watch delivers. False: it is older than the result of our own write.
  bool observe(api::Object pod);
  // Makes this the writer of a static pod, which itself is known on this node alone: its status goes to its
  // mirror (empty: there is none now).
  void set_mirror(api::Object mirror);
  bool writes_mirror() const { return static_; }
  void request();
  void delay_writes(rt::Duration by) { not_before_ = context_.clock.mono() + by; }
  void pod_gone();  // nothing is written from now on
  // Changes only these two fields of the status, once. It does not need run().
  rt::Task<> write_reason(std::string reason, std::string message);
  rt::Task<> run();    // the writing task
  rt::Task<> flush();  // until what was requested is written, or the pod is gone

 private:
  bool take_if_newer(api::Object pod);
  rt::Task<Result<void>> write_once();
  rt::Task<Result<void>> write_to(api::Object object, Owned<corev1::PodStatus> wanted);

  Context& context_;
  api::Object pod_;
  Make make_;
  api::Object mirror_;
  std::int64_t watched_;  // the resource version that the watch delivered last
  bool pending_ = false, busy_ = false, gone_ = false, static_ = false;
  rt::MonoTime not_before_;
  rt::Event changed_;
};

}  // namespace mk::kubelet
