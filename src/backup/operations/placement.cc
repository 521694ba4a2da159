#include "operations/placement.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "mk/api/node_ready.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/views/storagev1.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/volumes/location.h"

namespace mk::backup {

using namespace api::volume;
namespace corev1 = api::corev1;

rt::Task<Result<api::Object>> restored_on(const Run& run, api::Object volume, api::Object node) {
  const auto base = volume.annotation(kLocalPathFolder), own = node.annotation(kLocalPathFolder);
  // The base itself is not normalized, because ".." after a link leads elsewhere than its text says.
  const auto is_base = [base](std::string_view trusted) {
    return trusted == base ||
           (std::filesystem::path(trusted) / "").lexically_normal().string() == fmt::format("{}/", base);
  };
  bool is_trusted = base.empty() || is_base(own);
  if (const std::string name = class_of(volume); !is_trusted && !name.empty()) {
    MK_CO_ASSIGN(const api::Object storage_class, co_await run.find(kClasses, api::Key("", name)));
    is_trusted =
        storage_class && is_base(api::storagev1::StorageClass(storage_class).parameters()["nodePath"]);
    if (!is_trusted) {
      using namespace volumes::localpath;
      MK_CO_ASSIGN(const api::Object config,
                   co_await run.find(api::resources::kConfigMaps, api::Key("kube-system", kConfigName)));
      is_trusted = std::ranges::any_of(
          configured_paths(config, name, node.name()).value_or(std::vector<std::string>()), is_base);
    }
  }
  co_return volumes::placed_on(is_trusted ? volume : with_base(volume, own), node);
}

rt::Task<Result<api::Object>> default_node(const Run& run) {
  MK_CO_ASSIGN(auto nodes, co_await run.list(api::resources::kNodes));
  // A joining machine chooses its name, but not its age.
  std::ranges::stable_sort(
      nodes, {}, [](const api::Object& node) { return corev1::Node(node).metadata().creation_timestamp(); });
  const instance::Options& options = run.server.options;
  const auto found = std::ranges::find_if(nodes, [&options](const api::Object& node) {
    return api::is_ready_node(node) &&
           (options.disable_agent || node.name() == snapshots::node_name_of(options));
  });
  if (found == nodes.end()) co_return Error(Reason::kServiceUnavailable, "no node is Ready for the data yet");
  co_return *found;
}

rt::Task<Result<std::vector<api::Object>>> replaceable_users(const Run& run, api::Object volume,
                                                             std::string node) {
  const std::string ns(corev1::PersistentVolume(volume).spec().claim_ref().ns());
  std::vector<api::Object> out;
  if (ns.empty()) co_return out;
  MK_CO_ASSIGN(const auto pods, co_await run.list(api::resources::kPods, ns));
  for (const api::Object& each : pods) {
    const corev1::Pod pod = each;
    const auto phase = pod.status().phase();
    if (pod.spec().node_name() != node || !uses_volume(pod, volume) ||
        phase == corev1::PodPhase::kSucceeded || phase == corev1::PodPhase::kFailed)
      continue;
    if (!each.deleting() && !api::controller_of(pod.metadata()))
      co_return Error(
          Reason::kConflict,
          fmt::format("pod {} uses the volume, and no controller would create it again; delete it first",
                      each.key().str()));
    out.push_back(each);
  }
  co_return out;
}

rt::Task<Result<std::size_t>> stop_users(const Run& run, api::Object volume, std::string node,
                                         std::vector<std::string> uids) {
  MK_CO_ASSIGN(auto pods, co_await replaceable_users(run, volume, node));
  std::erase_if(pods, [&uids](const api::Object& pod) {
    return !uids.empty() && std::ranges::count(uids, pod.uid()) == 0;
  });
  for (const api::Object& pod : pods) {
    run.show("waiting for pod " + pod.key().str() + " to end");
    if (pod.deleting()) continue;
    client::DeleteOptions options;
    options.uid = pod.uid();
    auto gone = co_await run.server.admin.remove(api::resources::kPods, pod.key(), std::move(options));
    if (!gone.ok() && !gone.error().is(Reason::kNotFound) && !gone.error().is(Reason::kConflict))
      co_return std::move(gone).error();
  }
  co_return pods.size();
}

}  // namespace mk::backup
