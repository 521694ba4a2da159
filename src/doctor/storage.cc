#include <fmt/format.h>

#include <algorithm>

#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/compat/longhorn.h"
#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

// The unfinished VolumeOperation that works on the volume. There is none if the kind is not served.
const Json* operation_on(const Cluster& cluster, std::string_view volume) {
  for (const Json& operation : items(cluster, "operations")) {
    const auto phase = api::str(operation, "status.phase");
    if (phase == "Succeeded" || phase == "Failed" || phase == "Cancelled") continue;
    for (const Json& item : api::list(operation, "status.volumes"))
      if (api::str(item, "volume") == volume && api::str(item, "stage") != "Done") return &operation;
  }
  return nullptr;
}

Finding restoring_finding(const Cluster& cluster, const Json& volume, std::string subject, bool is_move) {
  Finding out{std::move(subject), "VolumeRestoring",
              fmt::format("its data is being {}, and new pods wait for it", is_move ? "moved" : "restored"),
              inspect("mk volume list")};
  const Json* operation = operation_on(cluster, name_of(volume));
  if (operation == nullptr) return out;
  const auto message = api::str(*operation, "status.message");
  out.what += fmt::format(". The VolumeOperation {} is {}{}{}", name_of(*operation),
                          excerpt(api::str(*operation, "status.phase", "Pending")),
                          message.empty() ? "" : ": ", excerpt(message));
  out.advice = inspect(kubectl("describe", "volumeoperation", *operation));
  return out;
}

Advice missing_data_advice(const Json& volume, std::string_view node) {
  using namespace api::volume;
  const auto backup = entry(volume, "metadata.annotations", kLastBackup);
  if (backup.empty())
    return decide(AdviceStep::on_cluster("mk kubectl annotate --overwrite pv {} {}={}",
                                         {name_of(volume), kLocalPathData, kDataStartEmpty}),
                  "only if the data is lost for good");
  const bool is_new_machine = is_withheld(api::Object(volume), node);
  return Advice::decision(
      {AdviceStep::on_cluster("mk backup restore --node {}", {node})},
      fmt::format("if that disk is lost{}; the backup is from {}",
                  is_new_machine ? ", and you have installed the machine that now has this name" : "",
                  excerpt(backup)));
}

// A node's text never becomes part of a command.
void examine_leftovers(const Cluster& cluster, const Json& node, Findings& out) {
  constexpr std::size_t kPathsMax = 2000;
  const auto all = entry(node, "metadata.annotations", api::volume::kLocalPathLeftovers).substr(0, kPathsMax);
  std::vector<std::string> orphans, copies;
  for (const std::string_view path : split(all, '\n')) {
    if (path.empty()) continue;
    // After a restore of the cluster's state, a volume's newest data may be on the node that it had moved to.
    const auto is_of_it = [name = path.substr(path.rfind('/') + 1)](const Json& volume) {
      return name.starts_with(fmt::format("{}_", name_of(volume)));
    };
    (std::ranges::any_of(items(cluster, "volumes"), is_of_it) ? copies : orphans).emplace_back(path);
  }
  if (!copies.empty())
    out.push_back(
        {about("node", node), "VolumeLeftOver",
         "it keeps another copy of volumes that exist, which may be newer than their data: " +
             excerpt(join(copies, " "), kPathsMax),
         inspect("mk volume list",
                 "compare the files first; `mk volume adopt` gives such a copy a claim of its own")});
  if (!orphans.empty())
    out.push_back(
        {about("node", node), "VolumeLeftOver",
         "it keeps the data of volumes that no longer exist: " + excerpt(join(orphans, " "), kPathsMax),
         inspect("mk kubectl get pv",
                 "keep a directory with `mk volume adopt`, or delete it on that machine")});
}

void examine_local_volumes(const Cluster& cluster, Findings& out) {
  using namespace api::volume;
  std::map<std::string_view, bool> is_ready;
  for (const Json& node : items(cluster, "nodes")) {
    is_ready[api::str(node, "metadata.name")] = api::condition_holds(node, "Ready");
    examine_leftovers(cluster, node, out);
  }
  for (const Json& volume : items(cluster, "volumes")) {
    const auto node = entry(volume, "metadata.labels", kLocalPathNode);
    if (api::str(volume, "status.phase") != "Bound") continue;
    const auto ns = api::str(volume, "spec.claimRef.namespace"),
               claim = api::str(volume, "spec.claimRef.name");
    const std::string subject = fmt::format("volume claim {}/{}", ns, claim);
    const auto found = is_ready.find(node);
    const auto backup = entry(volume, "metadata.annotations", kLastBackup);
    if (const auto mode = hold_of(api::Object(volume)).mode; mode != HoldMode::kNone) {
      out.push_back(restoring_finding(cluster, volume, subject, mode == HoldMode::kMove));
      continue;
    }
    if (node.empty()) continue;
    if (cluster.has("nodes") && (found == is_ready.end() || !found->second)) {
      out.push_back(
          {subject, "VolumeNodeUnavailable",
           fmt::format(
               "its only copy is on node {}, which is {}. A local volume does not move by itself, so "
               "its pods wait. "
               "If the machine is lost, {}",
               node, found == is_ready.end() ? "not in the cluster" : "not Ready",
               backup.empty()
                   ? "delete the claim and its pods to start empty elsewhere"
                   : fmt::format("run `mk node remove {0} --lost` and `mk backup restore --node {0}`", node)),
           inspect(AdviceStep::start_mk()).on(std::string(node))});
    } else if (entry(volume, "metadata.annotations", kLocalPathData) == kDataMissing) {
      const auto local = api::str(volume, "spec.local.path");
      out.push_back(
          {subject, "VolumeDataMissing",
           fmt::format(
               "its directory {} is missing on node {}, so its pods wait. Mount the disk that has it, or "
               "copy the data there from the former disk or a backup. If `mk volume list --deleted` has it "
               "as Deleted, run `mk volume undelete --in-place --id ID` before it expires",
               excerpt(local.empty() ? api::str(volume, "spec.hostPath.path") : local), node),
           missing_data_advice(volume, node)});
    }
  }
}

void examine_withheld_volumes(const Cluster& cluster, Findings& out) {
  using namespace api::volume;
  for (const Json& each : items(cluster, "volumes")) {
    for (const auto& annotation : api::object(each, "metadata.annotations")) {
      const std::string_view key = annotation.key();
      if (!key.starts_with(kWithheldFrom)) continue;
      const api::Object volume(each);
      const std::string_view node = key.substr(kWithheldFrom.size());
      if (!is_assigned_to(volume, node)) continue;
      out.push_back(
          {about("volume", each), "VolumeWithheld",
           fmt::format("another machine has taken the name {}, and does not back up, restore or mirror this "
                       "volume. Its path is {}",
                       node,
                       excerpt(api::str(each, "spec.local.path", api::str(each, "spec.hostPath.path")))),
           decide(AdviceStep::on_cluster("mk kubectl annotate pv {} {}-", {volume.name(), key}),
                  "only if you have installed that machine, and expect this path")});
    }
  }
}

}  // namespace

Findings examine_storage(const Cluster& cluster) {
  Findings out = examine_mirrors(cluster);
  examine_local_volumes(cluster, out);
  examine_withheld_volumes(cluster, out);
  for (const Json& each : items(cluster, "deployments")) {
    const api::Object deployment(each);
    if (compat::lacks_longhorn_kubelet_directory(deployment))
      out.push_back({about("deployment", each), "LonghornMisconfigured",
                     std::string(compat::kLonghornKubeletProblem),
                     Advice::next_step(compat::longhorn_kubelet_cure(deployment.ns(), deployment.name()))});
  }
  return out;
}

}  // namespace mk::doctor
