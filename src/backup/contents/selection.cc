#include "contents/selection.h"

#include <fmt/core.h>

#include <algorithm>

#include "contents/stored_objects.h"
#include "contents/unsaved_places.h"
#include "mk/api/mirror.h"
#include "mk/api/pod_placement.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/advice_steps.h"
#include "mk/base/strings.h"
#include "mk/volumes/placement.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;
using api::places::Site;

// A manifest has the objects of each claim, and must stay readable whatever one tenant creates.
constexpr std::size_t kNamespaceClaimsMax = 2000;

Omission omission_of(const Entry& entry, Omission::Kind kind, std::string reason, std::string command = "") {
  return {kind, entry.volume, entry.uid, entry.ns, entry.claim, std::move(reason), std::move(command)};
}

std::string host_directory_of(const api::Object& volume) {
  return api::places::normal_path(volumes::directory_of(volume));
}

// By "NAMESPACE/CLAIM": the nodes of the running pods that use it.
using ClaimNodes = std::map<std::string, std::set<std::string>>;

ClaimNodes nodes_of_claims(const std::vector<api::Object>& pods) {
  ClaimNodes out;
  for (const api::Object& each : pods) {
    const corev1::Pod pod = each;
    if (pod.status().phase() != corev1::PodPhase::kRunning || each.deleting()) continue;
    for (const auto volume : pod.spec().volumes())
      if (const std::string claim = claim_of_volume(each.name(), volume); !claim.empty())
        out[fmt::format("{}/{}", each.ns(), claim)].emplace(pod.spec().node_name());
  }
  return out;
}

// The nodes besides that of the entry on which pods have written to a directory of the volume.
std::vector<std::string> other_holders(const Site& site, const api::Object& volume, const Entry& entry,
                                       std::set<std::string> users) {
  const auto writes = [&](corev1::Pod pod, std::string_view node) {
    return pod.spec().node_name() == node && pod.metadata().ns() == entry.ns &&
           std::ranges::any_of(pod.spec().volumes(), [&](corev1::Volume each) {
             return claim_of_volume(pod.metadata().name(), each) == entry.claim &&
                    !each.persistent_volume_claim().read_only();
           });
  };
  std::erase_if(users, [&](const std::string& node) {
    return node == entry.node ||
           std::ranges::none_of(site.all("pods"), [&](const api::Object& pod) { return writes(pod, node); });
  });
  for (const api::Object& node : site.all("nodes"))
    if (api::is_usable_on(volume, node) &&
        api::places::recorded_paths(node).contains(host_directory_of(volume)))
      users.emplace(node.name());
  users.erase(entry.node);
  return {users.begin(), users.end()};
}

bool is_file_or_device(const api::Object& volume) {
  const auto spec = corev1::PersistentVolume(volume).spec();
  return spec.host_path().type().text().starts_with("File") ||
         (spec.local() && api::places::lies_within(host_directory_of(volume), "/dev"));
}

// Another volume, or a written hostPath, whose pods could replace a parent of the directory with a link.
bool is_nested(const Site& site, const api::Object& volume) {
  const auto encloses = [own = host_directory_of(volume)](const std::string& outer) {
    return outer != own && api::places::lies_within(own, outer) && !api::places::is_system_path(outer);
  };
  return std::ranges::any_of(site.all("nodes"), [&](const api::Object& node) {
    const auto is_outer = [&](const api::Object& other) {
      return encloses(host_directory_of(other)) && api::is_usable_on(other, node);
    };
    return api::is_usable_on(volume, node) &&
           (std::ranges::any_of(api::places::recorded_paths(node), encloses) ||
            std::ranges::any_of(site.all("persistentvolumes"), is_outer));
  });
}

// The administrator's ways to settle a volume that mk does not save by default.
Omission not_included(const Site& site, const Entry& entry, const api::Object& volume,
                      const std::set<std::string>& users) {
  const auto annotate = [&entry](std::string_view value) {
    return fmt::format("mk kubectl annotate --overwrite pv {} {}={}", entry.volume, kBackup, value);
  };
  const auto omission = [&entry](std::string reason, std::string command) {
    return omission_of(entry, Omission::Kind::kNotIncluded, std::move(reason), std::move(command));
  };
  if (is_file_or_device(volume))
    return omission("mk saves directories, and no file or device", annotate("false"));
  if (is_host_directory(volume))
    return omission(
        fmt::format("{}, so its PersistentVolume needs the label {}, or the annotation {}=false",
                    is_nested(site, volume) ? "the pods of an outer volume or hostPath can redirect its path"
                                            : "several nodes may have its directory",
                    kBackupNode, kBackup),
        fmt::format("mk kubectl label pv {} {}={}", entry.volume, kBackupNode,
                    users.size() == 1 ? *users.begin() : "NODE"));
  if (is_external(volume))
    return omission(
        fmt::format("its PersistentVolume or its class needs the annotation {}=true, or =false", kBackup),
        annotate("true"));
  return omission("mk saves no raw block device, and no volume of this type", annotate("false"));
}

// What the annotation mk.io/backup says.
enum class BackupWish { kUnset, kInclude, kOptOut, kInvalid };

BackupWish choice_of(const api::Object& object) {
  const std::string value = object ? to_lower(object.annotation(kBackup)) : "";
  if (value.empty()) return BackupWish::kUnset;
  if (value == "true" || value.starts_with("except ")) return BackupWish::kInclude;
  return value == "false" ? BackupWish::kOptOut : BackupWish::kInvalid;
}

// The choice of the volume, or else of its class. A tenant can write neither.
rt::Task<Result<BackupWish>> choice_of_administrator(const Run& run, api::Object volume) {
  const std::string name = class_of(volume);
  if (choice_of(volume) != BackupWish::kUnset || name.empty()) co_return choice_of(volume);
  MK_CO_ASSIGN(const api::Object storage_class, co_await run.find(kClasses, api::Key("", name)));
  co_return choice_of(storage_class);
}

// A namespace can only opt out, and its claims and their volumes can overrule it.
BackupWish choice_for(const Site& site, const api::Object& volume, const api::Object& claim,
                      BackupWish of_administrator) {
  if (choice_of(claim) != BackupWish::kUnset) return choice_of(claim);
  const api::Object space =
      site.find("namespaces", "", corev1::PersistentVolume(volume).spec().claim_ref().ns());
  return choice_of(volume) == BackupWish::kUnset && api::places::opts_out(space) ? BackupWish::kOptOut
                                                                                 : of_administrator;
}

api::Object claim_of(const Site& site, const api::Object& volume) {
  const auto reference = corev1::PersistentVolume(volume).spec().claim_ref();
  const api::Object out = site.find("persistentvolumeclaims", reference.ns(), reference.name());
  return out && refers_to(volume, out) ? out : api::Object();
}

bool belongs_to_system(const api::Object& volume) {
  const auto source = corev1::PersistentVolume(volume).spec().host_path();
  return source && !api::places::may_hold_data(source);
}

rt::Task<Result<void>> select_volume(const Run& run, const Site& site, api::Object volume,
                                     ClaimNodes& claim_nodes, Manifest& manifest) {
  Entry entry = entry_of(volume);
  const api::Object claim = claim_of(site, volume);
  MK_CO_ASSIGN(const BackupWish of_administrator, co_await choice_of_administrator(run, volume));
  const BackupWish choice = choice_for(site, volume, claim, of_administrator);
  const bool is_mirrored = !volume.annotation(api::mirror::kRecord).empty();
  // A backup without such a volume is incomplete, unless the volume has opted out.
  const bool is_expected = !entry.node.empty() || choice == BackupWish::kInclude || is_mirrored ||
                           !volume.label(kBackupNode).empty();
  if (!claim && (!is_expected || is_external(volume))) co_return ok();
  const std::set<std::string> users =
      claim ? claim_nodes[entry.ns + "/" + entry.claim] : std::set<std::string>();
  if (choice == BackupWish::kOptOut) {
    if (is_expected) manifest.excluded.push_back(entry.uid);
    // Without its claim, which may have opted in, the volume counts as deleted.
    if (claim)
      manifest.omitted.push_back(omission_of(entry, Omission::Kind::kOptedOut, std::string(kOptedOut)));
    co_return ok();
  }
  entry.is_external = of_administrator == BackupWish::kInclude && is_external(volume);
  if (!is_expected && !entry.is_external) {
    manifest.omitted.push_back(belongs_to_system(volume) ? omission_of(entry, Omission::Kind::kEmpty,
                                                                       "it shows files of the node's system")
                                                         : not_included(site, entry, volume, users));
    co_return ok();
  }
  entry.volume_object = stored_volume(volume);
  if (claim) entry.claim_object = stored_claim(claim);
  if (entry.is_external) {
    entry.node = users.empty() ? snapshots::node_name_of(run.server.options) : *users.begin();
    if (users.empty()) entry.error = "no running pod mounts it";
  } else if (entry.node.empty()) {
    entry.error = is_mirrored ? "this release cannot read the record of its replicas"
                              : not_included(site, entry, volume, users).reason;
  } else if (hold_of(volume).mode != HoldMode::kNone) {
    entry.error = "it is being restored or moved";
  } else if (const auto others = volume.label(kBackupNode).empty()
                                     ? std::vector<std::string>()
                                     : other_holders(site, volume, entry, users);
             !others.empty()) {
    // Each node has its own directory at a hostPath.
    manifest.unsaved.push_back(
        {entry.subject(),
         fmt::format("its directory on other nodes than {}, where pods have used it too: {}", entry.node,
                     join(others, ", ")),
         AdviceStep::on_cluster("mk kubectl get pods -o wide -n {}", {entry.ns}).command,
         "then keep its pods and files on one node, and remove the path's annotation host-path.mk.io from "
         "the other Nodes",
         "", entry.ns, entry.claim});
  }
  manifest.entries.push_back(std::move(entry));
  co_return ok();
}

}  // namespace

// The uid keeps a later machine of this name from reading the images of this one. An agent cannot give itself
// the label.
Entry images_of(const api::Object& node) {
  return {.node = std::string(node.name()),
          .repository = fmt::format("images/{}_{}", node.name().substr(0, 200), node.uid()),
          .is_from_server = node.find_label("node-role.kubernetes.io/control-plane").has_value()};
}

Entry entry_of(const api::Object& volume) {
  const auto claim = corev1::PersistentVolume(volume).spec().claim_ref();
  Entry out{std::string(volume.name()), std::string(volume.uid()), std::string(claim.ns()),
            std::string(claim.name()), std::string(data_node(volume))};
  // The API does not validate a claimRef.
  std::string label = (out.claim.empty() ? out.volume : out.ns + "_" + out.claim).substr(0, 160);
  std::ranges::replace_if(
      label, [](char c) { return c == '.' || snapshots::kNameCharacters.find(c) == std::string_view::npos; },
      '-');
  out.repository = "volumes/" + label + "_" + out.uid;
  return out;
}

rt::Task<Result<void>> assign_host_directories(const Run& run) {
  MK_CO_ASSIGN(auto lists, co_await run.list_site());
  const Site site(std::move(lists));
  ClaimNodes claim_nodes = nodes_of_claims(site.all("pods"));
  for (const api::Object& volume : site.all("persistentvolumes")) {
    const api::Object claim = claim_of(site, volume);
    if (!claim || !is_host_directory(volume) || !data_node(volume).empty() || belongs_to_system(volume) ||
        !volume.annotation(api::mirror::kRecord).empty() || is_file_or_device(volume) ||
        is_nested(site, volume))
      continue;
    MK_CO_ASSIGN(const auto of_administrator, co_await choice_of_administrator(run, volume));
    // Without an affinity, the directory is wherever its pods run.
    std::set<std::string> nodes;
    for (const api::Object& node : site.all("nodes"))
      if (api::is_usable_on(volume, node)) nodes.emplace(node.name());
    if (nodes.size() > 1) nodes = claim_nodes[claim.key().str()];
    if (nodes.size() != 1 || choice_for(site, volume, claim, of_administrator) == BackupWish::kOptOut)
      continue;
    api::Draft<corev1::PersistentVolume> change;
    change.metadata().uid().set(volume.uid());
    change.metadata().labels()[kBackupNode].set(*nodes.begin());
    (void)co_await run.merge(kVolumes, volume.key(),
                             change.patch());  // Otherwise the backup names the volume.
  }
  co_return ok();
}

rt::Task<Result<Manifest>> select_entries(const Run& run) {
  Manifest out;
  MK_CO_ASSIGN(auto lists, co_await run.list_site());
  const Site site(std::move(lists));
  for (const api::Object& node : site.all("nodes")) out.entries.push_back(images_of(node));
  ClaimNodes claim_nodes = nodes_of_claims(site.all("pods"));
  std::map<std::string, std::size_t> counts;
  for (const api::Object& volume : site.all("persistentvolumes")) {
    const std::size_t before = out.entries.size();
    MK_CO_TRY(co_await select_volume(run, site, volume, claim_nodes, out));
    if (out.entries.size() == before || ++counts[out.entries.back().ns] <= kNamespaceClaimsMax) continue;
    Entry& surplus = out.entries.back();
    surplus.error = fmt::format("a backup saves at most {} claims of a namespace", kNamespaceClaimsMax);
    surplus.volume_object = api::JsonObject();
    if (!surplus.claim_object.is_null()) surplus.claim_object = api::JsonObject();
  }
  add_unsaved_places(site, out);
  out.inventory = holdings_of(site);
  co_return out;
}

void omit_empty_entries(Manifest& manifest) {
  const auto is_empty = [](const Entry& each) { return each.snapshot.empty() && each.error.empty(); };
  for (const Entry& entry : manifest.entries)
    if (is_empty(entry) && !entry.volume.empty())
      manifest.omitted.push_back(
          omission_of(entry, Omission::Kind::kEmpty, "no pod has used it yet, so it has no data"));
  std::erase_if(manifest.entries, is_empty);
}

rt::Task<> annotate_volumes(const Run& run, const Manifest& manifest) {
  std::map<std::string, std::map<std::string_view, std::string>, std::less<>> by_uid;
  for (const Omission& each : manifest.omitted) by_uid[each.uid][kNotSaved] = each.reason;
  for (const Entry& entry : manifest.entries) {
    // The cause may have the output of a hook, so only the finding gives it.
    const bool is_torn = entry.error.empty() && !entry.inconsistency.empty();
    by_uid[entry.uid][kNotSaved] = is_torn ? "its backup is not consistent; see `mk doctor`" : entry.error;
    for (const UnsavedPlace& each : manifest.unsaved)
      if (entry.error.empty() && !is_torn && each.subject == entry.subject())
        by_uid[entry.uid][kNotSaved] = "its backup lacks " + each.reason;
    if (entry.error.empty()) by_uid[entry.uid][kLastBackup] = entry.time;
  }
  const auto volumes = (co_await run.list(kVolumes)).value_or(std::vector<api::Object>());
  for (const api::Object& volume : volumes) {
    auto& values = by_uid[std::string(volume.uid())];
    std::erase_if(values,
                  [&volume](const auto& each) { return volume.annotation(each.first) == each.second; });
    if (!values.empty()) (void)co_await run.annotate(volume, values);
  }
}

std::string why_not_in_place(const Entry& entry) {
  return fmt::format(
      "mk writes to no NFS or CSI volume; if its data is lost, `mk backup restore --claim {0}/{1} --as "
      "{1}-restored` puts it into a new local claim",
      entry.ns, entry.claim);
}

}  // namespace mk::backup
