#include "view/pod_view.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/restarts.h"

namespace mk::kubelet {

namespace {

void append(std::vector<ContainerRef>& out, const JsonArray& specs, ContainerKind kind) {
  for (const Json& spec : specs) out.push_back({&spec, kind});
}

}  // namespace

std::vector<ContainerRef> init_containers(const Json& pod) {
  std::vector<ContainerRef> out;
  for (const Json& spec : api::list(pod, "spec.initContainers")) {
    const bool sidecar = api::str(spec, "restartPolicy") == "Always";
    out.push_back({&spec, sidecar ? ContainerKind::kSidecar : ContainerKind::kInit});
  }
  return out;
}

std::vector<ContainerRef> regular_containers(const Json& pod) {
  std::vector<ContainerRef> out;
  append(out, api::list(pod, "spec.containers"), ContainerKind::kRegular);
  return out;
}

std::vector<ContainerRef> all_containers(const Json& pod) {
  auto out = init_containers(pod);
  append(out, api::list(pod, "spec.containers"), ContainerKind::kRegular);
  append(out, api::list(pod, "spec.ephemeralContainers"), ContainerKind::kEphemeral);
  return out;
}

const Json* find_container_spec(const Json& pod, std::string_view name) {
  for (const auto& container : all_containers(pod))
    if (container.name() == name) return container.spec;
  return nullptr;
}

bool is_sidecar(const Json& pod, std::string_view name) {
  for (const auto& container : init_containers(pod))
    if (container.name() == name) return container.kind == ContainerKind::kSidecar;
  return false;
}

const Json* reported_status(const Json& pod, std::string_view name) {
  for (const char* list :
       {"status.initContainerStatuses", "status.containerStatuses", "status.ephemeralContainerStatuses"})
    for (const Json& status : api::list(pod, list))
      if (api::str(status, "name") == name) return &status;
  return nullptr;
}

bool restarts_after(const Json& pod, const ContainerRef& container, int exit_code) {
  if (container.kind == ContainerKind::kEphemeral) return false;
  if (container.kind == ContainerKind::kSidecar) return true;
  if (container.kind == ContainerKind::kInit && exit_code == 0)
    return !api::restart_rule(*container.spec, exit_code).empty();
  return api::restarts_after(pod, *container.spec, exit_code);
}

bool wants_recursive_read_only(const Json& mount) {
  const auto wish = api::str(mount, "recursiveReadOnly");
  return wish == "Enabled" || wish == "IfPossible";
}

bool terminal_phase(const Json& pod) {
  const auto phase = api::str(pod, "status.phase");
  return phase == "Succeeded" || phase == "Failed";
}

bool host_network(const Json& pod) {
  return api::flag(pod, "spec.hostNetwork");
}

std::chrono::seconds grace_period(const Json& pod) {
  const auto wanted = api::num(pod, "spec.terminationGracePeriodSeconds", 30);
  return bounded_seconds(api::num(pod, "metadata.deletionGracePeriodSeconds", wanted));
}

std::chrono::seconds bounded_seconds(std::int64_t seconds) {
  return std::chrono::seconds(std::clamp<std::int64_t>(seconds, 0, INT32_MAX));
}

std::string pod_key(const Json& pod) {
  return fmt::format("{}/{}", api::str(pod, "metadata.namespace"), api::str(pod, "metadata.name"));
}

std::string full_name(const Json& pod) {
  return fmt::format("{}_{}({})", api::str(pod, "metadata.name"), api::str(pod, "metadata.namespace"),
                     api::str(pod, "metadata.uid"));
}

Json text(std::string_view value) {
  return Json(boost::json::string(value));
}

std::string text_of(const Json* value) {
  if (value == nullptr || value->is_null()) return {};
  if (value->is_string()) return std::string(value->get_string());
  return api::to_json(*value);
}

}  // namespace mk::kubelet
