#include "events.h"

#include <algorithm>
#include <utility>

namespace mk::doctor {

std::string_view first_seen(corev1::Event event) {
  return event.first_timestamp().empty() ? event.event_time() : event.first_timestamp();
}

std::string_view last_seen(corev1::Event event) {
  if (event.series()) return event.series().last_observed_time();
  return event.last_timestamp().empty() ? event.event_time() : event.last_timestamp();
}

std::int64_t count_of(corev1::Event event) {
  return std::max<std::int64_t>({1, event.count(), event.series().count()});
}

bool may_speak_for(corev1::Event event, std::string_view ns) {
  const std::string_view own = event.metadata().ns();
  return event.involved_object().ns() == ns &&
         (own == ns || (ns.empty() && (own == "default" || own == "kube-system")));
}

// The server sets the time of creation, so a node whose clock is behind does not hide its events.
bool is_recent(const Cluster& cluster, corev1::Event event) {
  constexpr std::int64_t kHour = 3600;
  return age_of(cluster, std::max(last_seen(event), event.metadata().creation_timestamp())) <= kHour;
}

corev1::Event Events::newest(const Object& about, std::string_view reason, std::string_view text,
                             std::string_view container) const {
  if (!std::exchange(is_indexed_, true))
    for (const corev1::Event each : cluster_.all(collection_))
      if (is_recent(cluster_, each)) by_uid_[each.involved_object().uid()].push_back(each);
  const auto found = by_uid_.find(about.uid());
  corev1::Event out;
  if (found == by_uid_.end()) return out;
  for (const corev1::Event each : found->second) {
    if (!may_speak_for(each, about.ns()) || !contains(each.message(), text)) continue;
    if (!reason.empty() && each.reason() != reason) continue;
    if (!container.empty() && between(each.involved_object().field_path(), "{", "}") != container) continue;
    if (!out || last_seen(each) >= last_seen(out)) out = each;
  }
  return out;
}

}  // namespace mk::doctor
