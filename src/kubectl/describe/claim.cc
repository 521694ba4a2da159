#include <fmt/format.h>

#include <algorithm>

#include "describe/describe.h"
#include "mk/base/strings.h"

namespace mk::kubectl {

using api::Json;

namespace {

bool uses_claim(const Json& pod, const Json& claim) {
  const auto mounts = [&claim](const Json& volume) {
    return api::str(volume, "persistentVolumeClaim.claimName") == api::str(claim, "metadata.name");
  };
  const auto is_pod = [&pod](const Json& owner) {
    return api::str(owner, "uid") == api::str(pod, "metadata.uid");
  };
  return std::ranges::any_of(api::list(pod, "spec.volumes"), mounts) ||
         std::ranges::any_of(api::list(claim, "metadata.ownerReferences"), is_pod);
}

std::string short_access_modes(const Json& claim) {
  constexpr std::pair<const char*, const char*> kModes[] = {{"ReadWriteOnce", "RWO"},
                                                            {"ReadOnlyMany", "ROX"},
                                                            {"ReadWriteMany", "RWX"},
                                                            {"ReadWriteOncePod", "RWOP"}};
  const auto modes = api::strings(claim, "status.accessModes");
  std::vector<std::string> out;
  for (const auto& [mode, abbreviation] : kModes)
    if (std::ranges::count(modes, mode) > 0) out.emplace_back(abbreviation);
  return join(out, ",");
}

}  // namespace

void describe_claim(Page& page, const Json& claim, const Json& pods) {
  const auto row = [&page](std::string_view name, std::string_view value) {
    page.line(0, fmt::format("{}:\t{}", name, value));
  };
  row("Name", api::str(claim, "metadata.name"));
  row("Namespace", api::str(claim, "metadata.namespace"));
  row("StorageClass", api::str(claim, "spec.storageClassName"));
  const auto deleted = api::str(claim, "metadata.deletionTimestamp");
  row("Status", deleted.empty() ? std::string(api::str(claim, "status.phase"))
                                : fmt::format("Terminating (lasts {})", page.age(deleted)));
  row("Volume", api::str(claim, "spec.volumeName"));
  page.map(0, "Labels", api::object(claim, "metadata.labels"));
  page.map(0, "Annotations", api::object(claim, "metadata.annotations"));
  row("Finalizers", "[" + join(api::strings(claim, "metadata.finalizers"), " ") + "]");
  const Json* capacity = api::object(claim, "status.capacity").if_contains("storage");
  row("Capacity", capacity != nullptr && capacity->is_string() ? std::string(capacity->get_string()) : "");
  row("Access Modes", short_access_modes(claim));
  row("VolumeMode", api::str(claim, "spec.volumeMode"));
  if (const Json* source = api::find(claim, "spec.dataSource")) {
    page.line(0, "DataSource:");
    if (api::find(*source, "apiGroup") != nullptr) page.field(1, "APIGroup", api::str(*source, "apiGroup"));
    page.field(1, "Kind", api::str(*source, "kind"));
    page.field(1, "Name", api::str(*source, "name"));
  }
  std::vector<std::string> users;
  for (const Json& pod : api::list(pods, "items"))
    if (uses_claim(pod, claim)) users.emplace_back(api::str(pod, "metadata.name"));
  if (!pods.is_null()) page.lines(0, "Used By", users);
  page.conditions_with_messages(claim);
}

}  // namespace mk::kubectl
