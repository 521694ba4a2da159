#include "image_workloads.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/registry/workloads.h"

namespace mk::cmd {
namespace {

struct NamedImage {
  std::string workload;  // "Deployment shop/web"
  runtime::Reference reference;
};

Result<std::vector<NamedImage>> images_of_workloads(const KubeconfigChoice& kubeconfig) {
  std::vector<NamedImage> out;
  for (const registry::WorkloadKind& kind : registry::workload_kinds()) {
    const api::Gvr& resource = kind.resource;
    MK_ASSIGN(const auto workloads,
              list_objects(kubeconfig, fmt::format("/{}/{}/{}", resource.group.empty() ? "api" : "apis",
                                                   resource.api_version(), resource.resource)));
    for (const api::Object& workload : workloads) {
      MK_ASSIGN(const auto images, registry::images_of(kind, workload));
      for (const runtime::Reference& each : images)
        out.push_back({fmt::format("{} {}", kind.name, workload.key().str()), each});
    }
  }
  return out;
}

}  // namespace

Result<void> check_no_workload_names(const KubeconfigChoice& kubeconfig, const runtime::PushedImage& image) {
  MK_ASSIGN(const auto named, images_of_workloads(kubeconfig));
  for (const NamedImage& each : named)
    if (runtime::is_pushed_as(image, each.reference))
      return Error(
          Reason::kConflict,
          fmt::format(
              "the {} names it, and would get a registry's image instead; change or delete that first",
              each.workload));
  return ok();
}

Result<std::int64_t> unused_pushed_bytes(const KubeconfigChoice& kubeconfig) {
  MK_ASSIGN(const auto pushed, list_objects(kubeconfig, "/apis/images.mk.io/v1/pushedimages"));
  std::int64_t out = 0;
  if (pushed.empty()) return out;
  MK_ASSIGN(const auto named, images_of_workloads(kubeconfig));
  for (const api::Object& each : pushed) {
    MK_ASSIGN(const runtime::PushedImage image, runtime::read_pushed_image(each));
    if (std::ranges::none_of(
            named, [&image](const NamedImage& one) { return runtime::is_pushed_as(image, one.reference); }))
      out += image.bytes;
  }
  return out;
}

}  // namespace mk::cmd
