#pragma once

#include <map>

#include "facts.h"

namespace mk::doctor {

// The two APIs of Events keep their times and counts in different fields.
std::string_view first_seen(corev1::Event event);
std::string_view last_seen(corev1::Event event);
std::int64_t count_of(corev1::Event event);

// Whoever may write an event chooses what it is about. So it counts only for its own namespace, and those of
// `default` and `kube-system` also for objects without a namespace.
bool may_speak_for(corev1::Event event, std::string_view ns);

// Warnings stay for a week, but only those of the last hour explain the present.
bool is_recent(const Cluster& cluster, corev1::Event event);

// The recent events of one collection, by the object that they are about. It asks for them at its first use.
class Events {
 public:
  Events(const Cluster& cluster, const char* collection) : cluster_(cluster), collection_(collection) {}

  // The newest event whose reason is `reason` and whose message has `text`, about that container if one is
  // named. An empty argument matches all. The result is absent if there is none.
  corev1::Event newest(const Object& about, std::string_view reason = {}, std::string_view text = {},
                       std::string_view container = {}) const;

 private:
  const Cluster& cluster_;
  const char* collection_;
  mutable bool is_indexed_ = false;
  mutable std::map<std::string_view, std::vector<corev1::Event>> by_uid_;
};

}  // namespace mk::doctor
