#include "kit/objects.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"

namespace mk::controller {

bool same_labels_and_owners(const api::Object& before, const api::Object& after) {
  return unchanged<api::AnyObject>(before, after, [](auto object) {
    return std::pair(object.metadata().labels().json(), object.metadata().owner_references().json());
  });
}

bool same_for_traffic(const api::Object& before, const api::Object& after) {
  return unchanged<corev1::Node>(before, after, [](auto node) {
    const auto metadata = node.metadata();
    const auto status = node.status();
    return std::tuple(metadata.labels().json(), metadata.annotations().json(), metadata.deletion_timestamp(),
                      node.spec().json(), status.addresses().json(), status.daemon_endpoints().json(),
                      api::condition_of(status.conditions(), corev1::NodeConditionType::kReady).status());
  });
}

std::optional<rt::WallTime> time_of(std::string_view field) {
  return field.empty() ? std::nullopt : rt::parse_time(field);
}

rt::WallTime created_at(const api::Object& object) {
  return time_of(api::metadata_of(object).creation_timestamp()).value_or(rt::WallTime());
}

rt::Duration duration_of(std::int64_t seconds) {
  return std::chrono::seconds(std::clamp<std::int64_t>(seconds, 0, INT32_MAX));
}

bool pod_finished(const api::Object& pod) {
  return api::has_ended(pod);
}

bool pod_active(const api::Object& pod) {
  return !pod_finished(pod) && !pod.deleting();
}

bool pod_ready(const api::Object& pod) {
  return api::is_true(corev1::Pod(pod).status().conditions(), corev1::PodConditionType::kReady);
}

bool pod_running(const api::Object& pod) {
  return corev1::Pod(pod).status().phase() == corev1::PodPhase::kRunning;
}

std::string_view node_name_of(const api::Object& pod) {
  return corev1::Pod(pod).spec().node_name();
}

std::optional<rt::WallTime> pod_ready_since(const api::Object& pod) {
  if (!pod_ready(pod)) return std::nullopt;
  return rt::parse_time(
             api::condition_of(corev1::Pod(pod).status().conditions(), corev1::PodConditionType::kReady)
                 .last_transition_time())
      .value_or(rt::WallTime());
}

bool pod_available(const api::Object& pod, std::int64_t min_ready_seconds, rt::WallTime now) {
  if (min_ready_seconds == 0) return pod_ready(pod);
  const auto since = pod_ready_since(pod);
  return since && *since + std::chrono::seconds(min_ready_seconds) <= now;
}

std::vector<std::string> pod_claims(const api::Object& pod) {
  std::vector<std::string> out;
  for (const auto volume : corev1::Pod(pod).spec().volumes()) {
    const auto name = api::volume::claim_of_volume(pod.name(), volume);
    if (!name.empty()) out.push_back(std::string(pod.ns()) + "/" + name);
  }
  return out;
}

std::optional<rt::Duration> next_available(const std::vector<api::Object>& pods,
                                           std::int64_t min_ready_seconds, rt::WallTime now) {
  if (min_ready_seconds == 0) return std::nullopt;
  const std::chrono::seconds min_ready(min_ready_seconds);
  std::optional<rt::Duration> soonest;
  for (const auto& pod : pods) {
    const auto since = pod_ready_since(pod);
    if (!since || *since + min_ready <= now) continue;
    const rt::Duration wait = *since + min_ready - now;
    if (!soonest || wait < *soonest) soonest = wait;
  }
  return soonest;
}

bool has_out_of_service_taint(const api::Object& node) {
  return std::ranges::any_of(corev1::Node(node).spec().taints(),
                             [](auto taint) { return taint.key() == "node.kubernetes.io/out-of-service"; });
}

batchv1::JobCondition final_condition(batchv1::Job job) {
  for (const auto type : {batchv1::JobConditionType::kComplete, batchv1::JobConditionType::kFailed})
    if (const auto condition = api::condition_of(job.status().conditions(), type); holds(condition))
      return condition;
  return {};
}

metav1::OwnerReference controller_ref(const api::Object& object) {
  return api::controller_of(api::metadata_of(object));
}

void add_controller(api::Editor<metav1::ObjectMeta> metadata, const api::Object& owner, const api::Gvk& gvk) {
  const auto reference = metadata.owner_references().append();
  reference.api_version().set(gvk.api_version());
  reference.kind().set(gvk.kind);
  reference.name().set(owner.name());
  reference.uid().set(owner.uid());
  reference.controller().set(true);
  reference.block_owner_deletion().set(true);
}

bool controlled_by(const api::Object& object, std::string_view uid) {
  return !uid.empty() && controller_ref(object).uid() == uid;
}

void fill_from_template(api::Draft<corev1::Pod>& pod, corev1::PodTemplateSpec pod_template,
                        const api::Object& owner, const api::Gvk& gvk) {
  pod.set_kind();
  const auto metadata = pod.metadata();
  metadata.generate_name().set(std::string(owner.name()) + "-");
  metadata.ns().set(owner.ns());
  metadata.labels().set(pod_template.metadata().labels());
  metadata.annotations().set(pod_template.metadata().annotations());
  metadata.finalizers().set(pod_template.metadata().finalizers());
  add_controller(metadata, owner, gvk);
  pod.spec().set(pod_template.spec());
}

std::int64_t scaled_value(api::IntOrString value, std::int64_t total, bool round_up) {
  if (const auto number = value.integer()) return *number;
  std::string_view text = value.string();
  if (text.empty() || text.back() != '%') return 0;
  text.remove_suffix(1);
  const auto percent = parse_int(text);
  if (!percent) return 0;
  const auto product = std::clamp<std::int64_t>(*percent, 0, INT32_MAX) * total;
  return round_up ? (product + 99) / 100 : product / 100;
}

bool namespace_terminating(const Error& error) {
  return std::any_of(error.causes.begin(), error.causes.end(),
                     [](const Cause& cause) { return cause.type == "NamespaceTerminating"; });
}

namespace {
void write_canonical(const api::Json& value, std::string& out) {
  if (const auto* object = value.if_object()) {
    std::vector<std::string_view> keys;
    for (const auto& field : *object) keys.push_back(field.key());
    std::sort(keys.begin(), keys.end());
    out += '{';
    for (const auto key : keys) {
      if (out.back() != '{') out += ',';
      out += api::to_json(api::Json(key));
      out += ':';
      write_canonical(*object->if_contains(key), out);
    }
    out += '}';
  } else if (const auto* array = value.if_array()) {
    out += '[';
    for (const auto& element : *array) {
      if (out.back() != '[') out += ',';
      write_canonical(element, out);
    }
    out += ']';
  } else {
    out += api::to_json(value);
  }
}
}  // namespace

std::string canonical_json(const api::Json& value) {
  std::string out;
  write_canonical(value, out);
  return out;
}

std::string stable_hash(const api::Json& value, std::int64_t collisions) {
  constexpr std::string_view kSafe = "bcdfghjklmnpqrstvwxz2456789";
  std::uint32_t hash = 2166136261u;
  const auto mix = [&hash](std::string_view text) {
    for (const unsigned char c : text) hash = (hash ^ c) * 16777619u;
  };
  mix(canonical_json(value));
  if (collisions != 0) mix(fmt::to_string(collisions));
  std::string text = fmt::to_string(hash);
  for (auto& c : text) c = kSafe[static_cast<unsigned char>(c) % kSafe.size()];
  return text;
}

}  // namespace mk::controller
