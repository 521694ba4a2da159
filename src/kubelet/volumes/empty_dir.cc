#include "volumes/empty_dir.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <set>

#include "mk/api/quantity.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "view/resources.h"
#include "volumes/ownership.h"
#include "volumes/volume.h"

namespace mk::kubelet {
namespace {

constexpr std::string_view kHugePagesMedium = "HugePages";

std::int64_t size_limit(corev1::Pod pod, corev1::EmptyDirVolumeSource source) {
  std::int64_t limit = pod_resources(pod).memory_limit;
  if (const auto quantity = source.size_limit(); quantity && quantity->value() > 0)
    limit = limit == 0 ? quantity->value() : std::min(limit, quantity->value());
  return limit;
}

// The size that `medium` names, or the only one that the pod's containers ask for.
Result<std::string> page_of(corev1::Pod pod, std::string_view medium) {
  std::set<std::string> asked;
  for (const auto& container : all_containers(pod))
    for (const auto& [size, limit] : container_resources(pod, container.spec).huge_pages)
      if (limit > 0) asked.insert(size);
  if (asked.empty())
    return Error(Reason::kInvalid,
                 "hugePages storage requested, but there is no resource request for huge pages.");
  if (medium == kHugePagesMedium) {
    if (asked.size() == 1) return *asked.begin();
    return Error(Reason::kInvalid,
                 "medium \"HugePages\" cannot be used with requests for several sizes of huge pages; use "
                 "\"HugePages-<size>\"");
  }
  std::string size(medium.substr(kHugePagesMedium.size() + 1));
  if (asked.count(size) == 0)
    return Error(Reason::kInvalid,
                 fmt::format("medium \"{}\": no container requests huge pages of that size", medium));
  return size;
}

}  // namespace

Result<EmptyDir> plan_empty_dir(corev1::Pod pod, corev1::EmptyDirVolumeSource source) {
  EmptyDir out;
  const auto medium = source.medium().text();
  if (medium == kHugePagesMedium || medium.starts_with("HugePages-")) {
    MK_ASSIGN(out.page, page_of(pod, medium));
  } else if (medium == "Memory") {
    out.memory = true;
    out.size = size_limit(pod, source);
  } else if (!medium.empty()) {
    return Error(Reason::kInvalid, fmt::format("unknown storage medium \"{}\"", medium));
  }
  return out;
}

Result<void> make_empty_dir(Mounter& mounter, const EmptyDir& plan, const std::string& path,
                            std::optional<std::int64_t> gid) {
  MK_TRY(make_dirs(path, 0750));
  const unsigned mode = plan.memory ? 01777 : 0777;
  if (plan.memory) MK_TRY(mounter.tmpfs(path, plan.size, mode));
  if (!plan.page.empty()) MK_TRY(mounter.huge_pages(path, plan.page));
  sys::chmod(path, mode);  // whatever our umask is
  if (gid) return own_by_group(path, *gid);
  return ok();
}

rt::Task<SetUp> sync_empty_dir(PodSite& site, Volume& volume, VolumeSource source) {
  const corev1::Pod pod = source.pod;
  MK_CO_ASSIGN(EmptyDir plan, plan_empty_dir(pod, source.spec.empty_dir()));
  if (const auto most = site.context.allocatable.memory; plan.memory && most > 0)
    plan.size = plan.size == 0 ? most : std::min(plan.size, most);
  const std::string dir = site.paths.volume("kubernetes.io~empty-dir", source.spec.name());
  auto work = [dir, plan, root = site.paths.root, gid = fs_group(pod), &mounter = site.context.mounter] {
    // After a restart of the kubelet the directory keeps the mode that the pod has given it.
    const bool on_disk = !plan.memory && plan.page.empty();
    if (has_started(root) && (on_disk ? file_exists(dir) : is_mounted_at(dir))) return ok();
    return make_empty_dir(mounter, plan, dir, gid);
  };
  MK_CO_TRY(co_await site.context.pool.run(std::move(work)));
  volume.path = dir;
  volume.counted = true;
  volume.relabel = true;
  co_return ok();
}

}  // namespace mk::kubelet
