#include "names.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"
#include "mk/registry/workloads.h"

namespace mk::registry {
namespace {

std::string some_of(const std::vector<std::string>& nodes) {
  return nodes.size() == 1 ? "node " + nodes.front()
                           : fmt::format("node {} and {} more", nodes.front(), nodes.size() - 1);
}

// Returns the workloads' references to versions of the repository.
rt::Task<Result<std::vector<runtime::Reference>>> versions_in_use(client::Client& admin,
                                                                  runtime::PushedImage image) {
  std::vector<runtime::Reference> out;
  for (const WorkloadKind& kind : workload_kinds()) {
    MK_CO_ASSIGN(auto workloads, co_await admin.list(kind.resource, "", client::ListOptions()));
    for (api::Object& each : workloads.items) {
      MK_CO_ASSIGN(auto named, images_of(kind, each));
      // A pod that has only the name keeps running the version that it has started with.
      if (kind.resource == api::resources::kPods && !named.empty())
        for (const auto status : api::corev1::Pod(each).status().container_statuses())
          if (auto running = runtime::parse_reference(status.image_id()); running.ok())
            named.push_back(*running);
      each = {};
      for (const runtime::Reference& reference : named)
        if (runtime::is_pushed_as(image, reference)) out.push_back(reference);
    }
  }
  co_return out;
}

}  // namespace

rt::Task<Result<std::vector<runtime::PushedImage>>> list_names(client::Client& admin) {
  MK_CO_ASSIGN(const auto listed, co_await admin.list(runtime::kPushedImages, "", client::ListOptions()));
  std::vector<runtime::PushedImage> out;
  for (const api::Object& each : listed.items) {
    auto image = runtime::read_pushed_image(each);
    if (!image.ok()) co_return std::move(image).error().wrap(fmt::format("the PushedImage {}", each.name()));
    std::ranges::move(runtime::with_earlier_versions(*image), std::back_inserter(out));
  }
  co_return out;
}

std::vector<runtime::PushedVersion> versions_to_keep(const runtime::PushedImage& old,
                                                     const runtime::PushedVersion& next,
                                                     const std::vector<runtime::Reference>& in_use) {
  std::vector<runtime::PushedVersion> out;
  for (const runtime::PushedVersion& version : runtime::with_earlier_versions(old)) {
    if (version.manifests.front() == next.manifests.front()) continue;
    const auto names_it = [&version](const runtime::Reference& each) {
      return std::ranges::count(version.manifests, each.digest) > 0;
    };
    if (out.size() < kSpareVersions || std::ranges::any_of(in_use, names_it)) out.push_back(version);
  }
  return out;
}

rt::Task<Result<void>> write_name(client::Client& admin, runtime::PushedImage image, bool is_revert) {
  const std::string name = runtime::pushed_object_name(image.image);
  MK_CO_ASSIGN(const auto listed, co_await admin.list(runtime::kPushedImages, "", client::ListOptions()));
  const auto stored = std::ranges::find(listed.items, name, &api::Object::name);
  api::JsonObject metadata{{"name", name}};
  if (stored != listed.items.end()) {
    metadata["resourceVersion"] = api::text(stored->resource_version());
    // A malformed object has no version to keep, and the push repairs it.
    runtime::PushedImage old = runtime::read_pushed_image(*stored).value_or(image);
    old.is_reverted = is_revert;
    MK_CO_ASSIGN(const auto in_use, co_await versions_in_use(admin, old));
    image.earlier = versions_to_keep(old, image, in_use);
  } else if (listed.items.size() >= runtime::kPushedImagesMax) {
    co_return Error(Reason::kInvalid,
                    fmt::format("the cluster has {} pushed names, which is the limit; remove some with `mk "
                                "images remove`",
                                runtime::kPushedImagesMax));
  }
  if (image.earlier.size() > kEarlierVersionsMax)
    co_return Error(
        Reason::kInvalid,
        fmt::format("workloads and their histories name {} earlier versions of this name, which is "
                    "the limit; lower their revisionHistoryLimit, or push under another tag",
                    kEarlierVersionsMax));
  client::WriteOptions options;
  options.force = true;
  api::Json object = api::JsonObject{{"apiVersion", "images.mk.io/v1"},
                                     {"kind", "PushedImage"},
                                     {"metadata", std::move(metadata)},
                                     {"spec", api::record::encode(image)}};
  MK_CO_TRY(co_await admin.patch(runtime::kPushedImages, api::Key("", name), "", client::PatchType::kApply,
                                 std::move(object), options));
  co_return ok();
}

Result<std::vector<std::string>> check_nodes(const std::vector<api::Object>& nodes,
                                             const std::vector<std::string>& platforms) {
  std::vector<std::string> unable, out;
  std::set<std::string> needed;
  for (const api::Object& node : nodes) {
    const auto info = api::corev1::Node(node).status().node_info();
    const std::string architecture(info.architecture());
    if (architecture.empty() || runtime::runs_on(platforms, architecture)) continue;
    unable.emplace_back(node.name());
    needed.insert(runtime::platform_of_architecture(architecture));
  }
  if (!unable.empty() && unable.size() == nodes.size())
    return Error(
        Reason::kInvalid,
        fmt::format("the image is built for {}, which no node can run; build it with `--platform {}`",
                    join(platforms, " and "), *needed.begin()));
  if (!unable.empty())
    out.push_back(fmt::format("{} cannot run the image, which lacks the platform {}", some_of(unable),
                              join({needed.begin(), needed.end()}, " and ")));
  return out;
}

}  // namespace mk::registry
