#include <fmt/core.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <map>

#include "admin.h"
#include "backup_job.h"
#include "json_output.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/cmd/verbs.h"
#include "usage.h"

namespace mk::cmd {
namespace {

const Usage kVolumeUsage{
    "volume",
    "usage: mk volume list [-o json]        lists the local volumes with their node, usage and last backup\n"
    "       mk volume move NS/CLAIM NODE    moves a local-path volume to another node\n\n"
    "A move deletes the claim's pods, and their controllers create them again on the new node. It needs "
    "restic\n"
    "on the server and on both nodes, and room on the server for a compressed copy.\n",
    {"data-dir", "kubeconfig", "config"}};

using UsedBytes = std::map<std::string, std::int64_t>;  // by "namespace/claim"

// A kubelet measures the volumes that its pods have mounted.
UsedBytes used_bytes_on(const std::string& kubeconfig, const std::string& node) {
  UsedBytes out;
  const auto summary =
      ask_server(kubeconfig, Question{"GET", "/api/v1/nodes/" + node + "/proxy/stats/summary", "", 10});
  if (!summary.ok()) return out;
  for (const api::Json& pod : api::list(*summary, "pods"))
    for (const api::Json& volume : api::list(pod, "volume"))
      if (const api::Json* claim = api::find(volume, "pvcRef"))
        out[fmt::format("{}/{}", api::str(*claim, "namespace"), api::str(*claim, "name"))] =
            api::num(volume, "usedBytes");
  return out;
}

std::string_view volume_state(const api::Object& volume) {
  using namespace api::volume;
  if (!volume.annotation(kMoveTo).empty()) return "Moving";
  if (!volume.annotation(kRestore).empty()) return "Restoring";
  if (volume.annotation(kLocalPathData) == kDataMissing) return "DataMissing";
  return api::corev1::PersistentVolume(volume).status().phase().text();
}

int list_volumes(const std::string& kubeconfig, bool is_json) {
  const auto listed = ask_server(kubeconfig, Question{"GET", "/api/v1/persistentvolumes"});
  if (!listed.ok()) return fail("volume", listed.error());
  std::map<std::string, UsedBytes> by_node;
  api::JsonArray items;
  static constexpr char kRow[] = "{:<32} {:<16} {:<11} {:>8}  {:<20}  {}\n";
  if (!is_json) fmt::print(kRow, "CLAIM", "NODE", "STATE", "USED", "LAST BACKUP", "VOLUME");
  for (const api::Json& each : api::list(*listed, "items")) {
    const api::Object volume(each);
    const std::string node(api::volume::data_node(volume)), claim = api::volume::reserved_for(volume);
    if (node.empty()) continue;
    if (!by_node.contains(node)) by_node[node] = used_bytes_on(kubeconfig, node);
    const auto used = by_node[node].find(claim);
    const bool is_measured = used != by_node[node].end();
    const std::string backup(volume.annotation(api::volume::kLastBackup));
    if (is_json)
      items.push_back(api::JsonObject{{"claim", claim},
                                      {"node", node},
                                      {"state", api::text(volume_state(volume))},
                                      {"usedBytes", is_measured ? api::Json(used->second) : api::Json()},
                                      {"lastBackup", backup},
                                      {"volume", api::text(volume.name())}});
    else
      fmt::print(kRow, terminal_text(claim), node, volume_state(volume),
                 is_measured ? size_text(used->second) : "-", backup.empty() ? "none" : terminal_text(backup),
                 volume.name());
  }
  if (is_json) print_json_items(std::move(items));
  return 0;
}

int move_volume(const std::string& kubeconfig, const api::Key& claim, const std::string& node) {
  const auto moved =
      run_backup_job(kubeconfig, "move", {{"namespace", claim.ns}, {"claim", claim.name}, {"node", node}});
  if (!moved.ok()) return fail("volume", moved.error());
  fmt::print("claim {} is now on node {}\n", claim.str(), node);
  return 0;
}

}  // namespace

int volumes(std::vector<std::string> arguments) {
  AdminFlags flags;
  const bool is_json = take_json_flag(arguments);
  const auto read = flags.read(std::move(arguments));
  const auto& words = flags.positional();
  if (read.ok() && !flags.wants_help() && !words.empty()) {
    if ((words[0] == "list" || words[0] == "ls") && words.size() == 1)
      return list_volumes(flags.kubeconfig(), is_json);
    if (words[0] == "move" && words.size() == 3 && !is_json)
      return move_volume(flags.kubeconfig(), claim_key(words[1]), words[2]);
  }
  return show_usage(kVolumeUsage, flags, read);
}

}  // namespace mk::cmd
