#include "operations/planning.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "contents/selection.h"
#include "destination/ledger.h"
#include "mk/api/mirror.h"
#include "mk/api/node_ready.h"
#include "mk/api/pod_placement.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/disk_space.h"
#include "mk/base/ids.h"
#include "mk/base/real_path.h"
#include "mk/base/release.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/base/version.h"
#include "mk/volumes/mirrored.h"
#include "operations/operation_steps.h"
#include "operations/operations.h"
#include "operations/placement.h"
#include "operations/restore.h"
#include "operations/trash_search.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;
using volumes::OperationType;

Error refuse_claim(const api::Key& claim, std::string_view why) {
  return Error(Reason::kConflict, fmt::format("claim {} {}", claim.str(), why));
}

// A node or a backup has given the object, so it may be of any kind.
api::Object saved_object(api::Json json, const char* kind) {
  api::set(json, "kind", kind);
  return api::Object(std::move(json));
}

class Planner {
 public:
  Planner(const Run& run, volumes::OperationSpec spec, const ChosenBackup* chosen)
      : run_(run), admin_(run.server.admin), spec_(std::move(spec)), chosen_(chosen) {}

  rt::Task<Result<volumes::Plan>> plan() {
    MK_CO_TRY(spec_.check());
    MK_CO_ASSIGN(auto lists, co_await run_.list_site());
    site_ = api::places::Site(std::move(lists));
    MK_CO_TRY(co_await (spec_.is_move()                         ? plan_move()
                        : spec_.type == OperationType::kRestore ? plan_restore()
                                                                : plan_undelete()));
    if (!spec_.is_move()) MK_CO_TRY(co_await check_times());
    for (const auto& [node, needs] : needs_) MK_CO_TRY(co_await check_room(node, needs));
    const std::vector<std::string> objections(objections_.begin(), objections_.end());
    if (!objections.empty() && !spec_.skips_checks)
      co_return Error(Reason::kConflict, join(objections, "; and ") +
                                             ". Nothing was changed. --skip-checks goes on regardless, "
                                             "and gives up the replaced data if a disk runs short");
    for (const std::string& each : objections) note(each);
    co_return std::move(plan_);
  }

 private:
  // A check that rests on an estimate, or whose cause the administrator may be about to remove.
  // A refusal lists all of them, because --skip-checks waives all.
  void object(const std::string& why) { objections_.insert(why); }

  void note(const std::string& text) {
    if (std::ranges::count(plan_.notes, text) == 0) plan_.notes.push_back(text);
  }

  rt::Task<Result<std::vector<api::Object>>> present_and_future_pods(std::string ns) {
    MK_CO_ASSIGN(auto out, co_await run_.list(api::resources::kPods, ns));
    for (const api::places::Workload& each : site_.workloads())
      if (each.object.ns() == ns) out.insert(out.end(), each.stand_ins.begin(), each.stand_ins.end());
    co_return out;
  }

  // The answer is empty if the node cannot be asked.
  rt::Task<Result<std::vector<restic::Outcome>>> examine(std::string name,
                                                         std::vector<restic::JobItem> items) {
    MK_CO_ASSIGN(const api::Object node, co_await run_.find_node(name));
    run_.show("examining node " + name);
    // A much earlier release has no trash, and can lose data in a move.
    const std::string_view version = node ? node.text_at("status.nodeInfo.kubeletVersion") : "";
    if (skips_release(version, kVersion)) co_return skipped_release_error("node " + name, version, kVersion);
    if (api::is_ready_node(node)) {
      auto outcomes = co_await run_.examine(name, std::move(items));
      if (outcomes.ok()) co_return outcomes;
    }
    note("node " + name + " does not answer, so its room is not checked");
    co_return std::vector<restic::Outcome>();
  }

  rt::Task<Result<void>> check_room(std::string node, std::vector<restic::JobItem> needs) {
    MK_CO_ASSIGN(const auto outcomes, co_await examine(node, std::move(needs)));
    for (const restic::Outcome& outcome : outcomes) {
      if (!outcome.error.empty()) object("node " + node + ": " + outcome.error);
      if (!outcome.mounts.empty() && !spec_.is_move())
        object(
            fmt::format("the file systems that are mounted inside volume {} at {} would go to the trash with "
                        "it; unmount them first",
                        outcome.volume, join(outcome.mounts, ", ")));
      if (outcome.has_no_trash)
        note("volume " + outcome.volume + " has the retention 0, so its present data is deleted at once");
    }
    co_return ok();
  }

  // A new mirrored volume takes its whole size in the node's folder.
  void need_room(const volumes::Item& item, const api::Object& placed, const api::Object& new_node) {
    restic::JobItem need{.volume = item.volume,
                         .trash_entry = item.trash_entry,
                         .bytes = item.is_sparse ? 0 : item.bytes,
                         .directory = volumes::directory_of(placed)};
    if (item.is_sparse) note(item.subject() + " has sparse files, so the room that it needs is not known");
    if (new_node && placed.label(kLocalPathNode).empty()) {
      if (spec_.is_move() && need.bytes > api::mirror::device_bytes(placed))
        object(item.subject() + " has more data than it requests, and a mirrored volume has only that size");
      need = {.volume = item.volume,
              .bytes = api::mirror::device_bytes(placed),
              .directory = fmt::format("{}/{}", new_node.annotation(kLocalPathFolder), item.volume)};
    }
    needs_[item.node].push_back(std::move(need));
  }

  // Another pod that uses the directory would continue to write to it in the trash.
  rt::Task<Result<void>> check_exclusive(api::Object volume) {
    MK_CO_ASSIGN(const api::Object node, co_await run_.find_node(data_node(volume)));
    if (!node) co_return ok();
    MK_CO_ASSIGN(const std::string enclosed, co_await enclosed_directory(run_, volume, node));
    const std::string other = enclosed.empty()
                                  ? volumes::other_user_of(volume, node, site_.all("persistentvolumes"),
                                                           site_.host_path_users(node))
                                  : "mk in " + enclosed;
    if (other.empty()) co_return ok();
    co_return Error(
        Reason::kConflict,
        fmt::format("the directory of {} also holds the files of {}, so it can be neither replaced nor "
                    "moved; restore the claim with --as, and copy what you need",
                    entry_of(volume).subject(), other));
  }

  rt::Task<Result<void>> plan_move() {
    const api::Key key(spec_.ns, spec_.claim);
    const bool mirrors = spec_.type == OperationType::kConvert;
    MK_CO_ASSIGN(const api::Object claim, co_await admin_.get(kClaims, key));
    if (!fully_bound(claim)) co_return refuse_claim(key, "has no volume yet");
    const std::string name(corev1::PersistentVolumeClaim(claim).spec().volume_name());
    MK_CO_ASSIGN(const api::Object volume, co_await admin_.get(kVolumes, api::Key("", name)));
    MK_CO_ASSIGN(const api::Object target,
                 co_await admin_.get(api::resources::kNodes, api::Key("", spec_.node)));
    const std::string from(volume.label(kLocalPathNode));
    if (from.empty() || !refers_to(volume, claim)) co_return refuse_claim(key, "has no local-path volume");
    if (from == spec_.node)
      co_return refuse_claim(
          key, "is on node " + from + (mirrors ? "; name the other node of the pair" : " already"));
    if (!api::is_ready_node(target))
      co_return Error(Reason::kServiceUnavailable, "node " + spec_.node + " is not Ready");
    if (mirrors) MK_CO_TRY(volumes::check_can_mirror(target));
    MK_CO_TRY(co_await run_.blocking([] { return restic::installed_version(); }));
    MK_CO_ASSIGN(auto bound, co_await run_.list(kVolumes));
    std::erase_if(bound, [](corev1::PersistentVolume each) {
      return each.status().phase() != corev1::PersistentVolumePhase::kBound;
    });
    MK_CO_ASSIGN(auto pods, co_await present_and_future_pods(spec_.ns));
    // A mirrored volume gets a copy on the old node too, so the others can stay there.
    const auto moved = mirrors ? std::vector{volume} : volumes::sharing_a_pod(volume, bound, pods);
    for (const api::Object& each : moved) MK_CO_TRY(co_await add_moved(each, target));
    std::erase_if(pods, [&moved](const api::Object& pod) {
      return api::has_ended(pod) || pod.deleting() ||
             std::ranges::none_of(moved, [&pod](const api::Object& each) { return uses_volume(pod, each); });
    });
    if (pods.empty()) note("no workload uses the claim, so mk moves no other claim, and checks no pod");
    MK_CO_TRY(co_await check_host_paths(moved, from));
    if (mirrors) check_copy_usable(pods, target);
    if (!mirrors) MK_CO_TRY(co_await check_pods_follow(pods, bound, target));
    MK_CO_TRY(co_await check_images(pods, from));
    check_server_room();
    co_return ok();
  }

  rt::Task<Result<void>> add_moved(api::Object volume, api::Object target) {
    volumes::Item item = item_of(entry_of(volume), HoldMode::kMove);
    item.from = std::exchange(item.node, spec_.node);
    const api::Key key(item.ns, item.claim);
    const bool mirrors = spec_.type == OperationType::kConvert;
    MK_CO_TRY(co_await check_free(run_, spec_, volume));
    if (!volume.annotation(api::mirror::kRecord).empty())
      co_return refuse_claim(key, "still has the copies of a failed move; repeat the command");
    MK_CO_TRY(check_not_withheld(volume, item.from));
    MK_CO_TRY(check_not_withheld(volume, item.node));
    MK_CO_ASSIGN(const api::Object placed, co_await restored_on(run_, volume, target));
    if (!mirrors && placed.annotation(kLocalPathFolder) != volume.annotation(kLocalPathFolder))
      co_return refuse_claim(key,
                             "has a base directory that is neither the nodePath of its class nor the "
                             "default-local-storage-path of node " +
                                 item.node);
    MK_CO_TRY(co_await check_exclusive(volume));
    MK_CO_TRY(co_await replaceable_users(run_, volume, item.from));
    const restic::JobItem question{.volume = item.volume};
    MK_CO_ASSIGN(const auto measured, co_await examine(item.from, {question}));
    if (!measured.empty())
      item.bytes = std::clamp<std::int64_t>(measured.front().bytes, 0, std::int64_t{1} << 50);
    if (!measured.empty() && !measured.front().mounts.empty())
      object(fmt::format("{} would lose the file systems that are mounted inside it at {}", item.subject(),
                         join(measured.front().mounts, ", ")));
    if (api::places::is_adopted(volume))
      note(fmt::format("the directory {} stays on node {}, and claim {} no longer uses it",
                       volumes::directory_of(volume), item.from, key.str()));
    need_room(item, mirrors ? api::mirror::as_mirrored(volume) : placed, target);
    plan_.items.push_back(std::move(item));
    co_return ok();
  }

  // A hostPath that is only read may be on both nodes.
  rt::Task<Result<void>> check_host_paths(std::vector<api::Object> moved, std::string from) {
    constexpr std::size_t kPlacesMax = 50;
    std::vector<api::places::Gap> left = site_.left_behind(moved);
    if (left.size() > kPlacesMax) {
      object(fmt::format("its workloads have {} hostPath volumes, which do not move", left.size()));
      co_return ok();
    }
    for (const auto& [workload, place, nodes] : left) {
      if (!place->is_written && place->kind == api::places::Place::Kind::kHostPath) {
        const restic::JobItem question{.path = place->name};
        MK_CO_ASSIGN(const auto source, co_await examine(from, {question}));
        MK_CO_ASSIGN(const auto target, co_await examine(spec_.node, {question}));
        if (source.empty() || target.empty() || !source.front().has_files || target.front().has_files)
          continue;
      }
      object(fmt::format(
          "{} would lose its {}, whose files stay on node {}; replace it with a claim from `mk volume adopt`",
          workload->subject(), terminal_text(place->text()), from));
    }
    co_return ok();
  }

  void check_copy_usable(const std::vector<api::Object>& pods, const api::Object& target) {
    const std::string why = volumes::mirrored::why_unsuitable(target, pods, api::StateTaints::kIgnore);
    if (!why.empty()) object(why);
  }

  // A pod that already waits for the new node shows that its workload has been changed for the move.
  rt::Task<Result<void>> check_pods_follow(std::vector<api::Object> pods, std::vector<api::Object> bound,
                                           api::Object target) {
    const auto node_of = [](corev1::Pod pod) { return std::string(pod.spec().node_name()); };
    MK_CO_ASSIGN(auto neighbours, co_await run_.list(api::resources::kPods));
    std::erase_if(neighbours,
                  [&](const api::Object& pod) { return api::has_ended(pod) || node_of(pod) != spec_.node; });
    const bool is_prepared = std::ranges::any_of(pods, [&](const api::Object& pod) {
      return node_of(pod).empty() && !pod.uid().empty() &&
             volumes::why_unfit(pod, target, neighbours).empty();
    });
    for (const api::Object& pod : pods) {
      std::string why = is_prepared ? "" : volumes::why_unfit(pod, target, neighbours);
      for (const api::Object& other : bound)
        if (uses_volume(pod, other) &&
            std::ranges::count(plan_.items, other.name(), &volumes::Item::volume) == 0 &&
            !api::is_usable_on(other, target))
          why = "its claim " + reserved_for(other) + " cannot be used there";
      if (!why.empty())
        object(fmt::format("pod {} could not run on node {}: {}", pod.key().str(), spec_.node, why));
      neighbours.push_back(pod);
    }
    co_return ok();
  }

  rt::Task<Result<void>> check_images(std::vector<api::Object> pods, std::string from) {
    std::map<std::string, bool> is_never_pulled;
    for (const api::Object& pod : pods)
      for (const auto containers :
           {corev1::Pod(pod).spec().init_containers(), corev1::Pod(pod).spec().containers()})
        for (const auto each : containers)
          is_never_pulled[std::string(each.image())] |=
              each.image_pull_policy() == corev1::PullPolicy::kNever;
    restic::JobItem question;
    for (const auto& [image, never] : is_never_pulled) question.images.push_back(image);
    MK_CO_ASSIGN(const auto source, co_await examine(from, {question}));
    MK_CO_ASSIGN(const auto target, co_await examine(spec_.node, {question}));
    for (const auto& [image, never] : is_never_pulled) {
      if (target.empty() || std::ranges::count(target.front().missing_images, image) == 0) continue;
      const std::string why = fmt::format("node {} lacks the image {}", spec_.node, terminal_text(image));
      if (never)
        object(why + ", which is never pulled; run `mk images import` there");
      else if (!source.empty() && std::ranges::count(source.front().imported_images, image) > 0)
        object(why + ", which was imported and may be in no registry; import or pull it there");
    }
    co_return ok();
  }

  void check_server_room() {
    const instance::Options& options = run_.server.options;
    std::int64_t bytes = 0;
    for (const volumes::Item& item : plan_.items) bytes += item.bytes;
    if (!options.disable_agent) {
      needs_[snapshots::node_name_of(options)].push_back(
          {.volume = "temporary-copy", .bytes = bytes, .directory = moves_directory(options) + "/."});
      return;
    }
    if (const auto fits =
            room_at(options.data_dir, Reserve::kStore).check("the server's temporary copy", bytes);
        !fits.ok())
      object(fits.error().message());
  }

  rt::Task<Result<void>> plan_restore() {
    ChosenBackup chosen = chosen_ != nullptr ? *chosen_ : ChosenBackup();
    if (chosen_ == nullptr) {
      MK_CO_ASSIGN(chosen, co_await choose_backup(run_, spec_));
    }
    plan_.notes = chosen.notes;
    for (const std::string& doubt : chosen.doubts) object(doubt);
    for (const Entry& entry : chosen.missing) {
      plan_.missing.emplace_back(item_of(entry, HoldMode::kIfMissing)).error = entry.error;
      note(entry.subject() + " cannot be restored, because " + entry.error);
    }
    for (const Entry& entry : chosen.manifest.entries) {
      MK_CO_TRY(co_await add_restored(entry));
      if (!entry.inconsistency.empty() && plan_.items.back().mode == HoldMode::kReplace && spec_.number == 0)
        object(
            fmt::format("{} has no consistent backup ({}); --as restores it beside the present data, and "
                        "--number chooses a backup",
                        entry.subject(), entry.inconsistency));
    }
    co_return ok();
  }

  rt::Task<Result<void>> plan_undelete() {
    MK_CO_ASSIGN(const TrashSearch found, co_await search_trash(run_, spec_));
    plan_.notes = found.notes;
    for (const std::string& each : co_await note_newer_backups(run_, found.chosen)) note(each);
    for (const std::string& doubt : found.doubts) object(doubt);
    for (const volumes::Trashed& each : found.chosen) {
      const api::Object claim = volumes::claim_of(each.entry);
      const Entry entry{.ns = each.entry.ns,
                        .claim = each.entry.claim,
                        .node = each.node,
                        .time = rt::format_time(rt::parse_time(each.entry.time).value_or(rt::WallTime())),
                        .bytes = each.entry.bytes,
                        .trash_entry = each.entry.id,
                        .volume_object = each.entry.volume_object,
                        .claim_object = claim.json()};
      MK_CO_TRY(co_await add_restored(entry));
    }
    co_return ok();
  }

  // Finds the claim that gets the data of an entry. The claim and its volume may not exist yet.
  rt::Task<Result<void>> add_restored(Entry entry) {
    const api::Key key(spec_.to_ns.empty() ? entry.ns : spec_.to_ns,
                       spec_.to_claim.empty() ? entry.claim : spec_.to_claim);
    if (key.ns.empty() || key.name.empty())
      co_return Error(Reason::kInvalid, "the volume had no claim; name one with --as and --to-namespace");
    volumes::Item item = item_of(entry, HoldMode::kIfMissing);
    item.ns = key.ns;
    item.claim = key.name;
    item.former_claim = entry.ns + "/" + entry.claim;
    MK_CO_ASSIGN(const api::Object claim, co_await run_.find(kClaims, key));
    item.volume = claim ? corev1::PersistentVolumeClaim(claim).spec().volume_name() : "";
    if (claim && claim.deleting())
      co_return refuse_claim(key, "is being deleted; repeat the command when it is gone");
    if (claim && item.volume.empty() && !claim.annotation(kSelectedNode).empty())
      co_return refuse_claim(key, "is being provisioned; repeat the command when it is bound");
    if (item.volume.empty()) item.volume = "pvc-" + new_uid();
    MK_CO_ASSIGN(const api::Object volume, co_await run_.find(kVolumes, api::Key("", item.volume)));
    MK_CO_TRY(co_await (volume ? plan_replacement(item, claim, volume) : plan_creation(item, claim, entry)));
    plan_.items.push_back(std::move(item));
    co_return ok();
  }

  rt::Task<Result<void>> plan_replacement(volumes::Item& item, api::Object claim, api::Object volume) {
    const api::Key key = claim.key();
    if (!spec_.to_ns.empty() || !spec_.to_claim.empty())
      co_return refuse_claim(key, "exists already; choose another name");
    if (!spec_.in_place)
      co_return refuse_claim(
          key, "exists; --in-place replaces its data, and --as or --to-namespace restores beside it");
    const std::string node(data_node(volume));
    if (!refers_to(volume, claim) || node.empty())
      co_return refuse_claim(key, "has no local volume; restore it under another name");
    MK_CO_ASSIGN(const api::Object holder, co_await run_.find_node(node));
    if (!item.trash_entry.empty() && node != item.node)
      co_return refuse_claim(
          key, fmt::format("is on node {}, and its deleted data on node {}; use --as, or first {}", node,
                           item.node,
                           api::is_ready_node(holder)
                               ? fmt::format("run `mk volume move {} {}`", key.str(), item.node)
                               : "delete the claim and its pods"));
    // The files at the path wait for this choice, but without the volume's name they may be another claim's.
    const Hold hold = hold_of(volume);
    item.is_given_up = hold.is_on_new_machine && !spec_.claim.empty() &&
                       !volume.label(kLocalPathNode).empty() &&
                       volumes::directory_of(volume).find(volume.name()) != std::string::npos;
    if (hold.is_on_new_machine && hold.mode == HoldMode::kIfMissing && !item.is_given_up)
      co_return refuse_claim(key, "already waits for a restore on another machine; see `mk doctor`");
    if (!holder) {
      item.is_given_up = true;
      note(fmt::format("node {} is deleted, so claim {} is restored on another node, without any newer data",
                       node, key.str()));
    }
    MK_CO_TRY(co_await check_free(run_, spec_, volume));
    MK_CO_TRY(check_not_withheld(volume, node));
    MK_CO_TRY(co_await check_exclusive(volume));
    MK_CO_TRY(co_await replaceable_users(run_, volume, node));
    item.uid = volume.uid();
    item.node = node;
    item.mode = HoldMode::kReplace;
    need_room(item, volume, {});
    co_return ok();
  }

  rt::Task<Result<void>> plan_creation(volumes::Item& item, api::Object claim, Entry entry) {
    const api::Key key(item.ns, item.claim);
    if (claim && !claim.annotation(kBindCompleted).empty())
      co_return refuse_claim(key, "has lost its PersistentVolume; delete the claim, and repeat the command");
    MK_CO_ASSIGN(const Machine machine, co_await run_.machine(entry.node));
    api::Object node = machine.node;
    if (!node || (item.trash_entry.empty() &&
                  (!api::is_ready_node(node) || (!machine.is_server && !machine.has_saved(entry))))) {
      MK_CO_ASSIGN(node, co_await default_node(run_));
      if (machine.node && !api::is_ready_node(machine.node) && node.name() != entry.node)
        note(
            fmt::format("node {} is not Ready, so the claim {} goes to node {}. A pod that must run on the "
                        "former needs `mk volume move` afterwards",
                        entry.node, key.str(), node.name()));
    }
    const api::Object wanted = volumes::restored_claim(
        claim ? claim : saved_object(entry.claim_object, "PersistentVolumeClaim"), key, item.volume);
    if (!claim) {
      client::WriteOptions trial;
      trial.dry_run = true;
      const auto created = co_await admin_.create(kClaims, key.ns, wanted, trial);
      if (!created.ok() && !created.error().is(Reason::kNotFound)) co_return created.error();
      if (!created.ok()) note(new_namespace_note(key.ns));
    }
    const api::Object saved = saved_object(entry.volume_object, "PersistentVolume");
    MK_CO_ASSIGN(const api::Object placed,
                 co_await restored_on(run_, volumes::restored_volume(saved, wanted, node.name()), node));
    item.uid.clear();
    item.node = node.name();
    item.claim_object = wanted.json();
    item.volume_object = placed.json();
    need_room(item, placed, node);
    co_return ok();
  }

  // A pod may keep one database in several claims.
  rt::Task<Result<void>> check_times() {
    std::map<std::string, std::string> time_of;
    for (const volumes::Item& item : plan_.items)
      time_of[item.claim] = item.trash_entry.empty() ? item.time : "";
    MK_CO_ASSIGN(const auto pods, co_await present_and_future_pods(plan_.items.front().ns));
    for (const api::Object& pod : pods) {
      std::set<std::string> times;
      std::string kept;
      for (const auto each : corev1::Pod(pod).spec().volumes()) {
        const std::string claim = claim_of_volume(pod.name(), each);
        if (time_of.contains(claim)) times.insert(time_of[claim]);
        if (!claim.empty() && !time_of.contains(claim)) kept = claim;
      }
      if (times.empty() || api::has_ended(pod)) continue;
      if (!kept.empty())
        note(fmt::format("pod {} also uses the claim {}, which keeps its present data", pod.key().str(),
                         kept));
      if (times.size() > 1)
        object(fmt::format("pod {} would get claims of two times, {} and {}; --number chooses another backup",
                           pod.key().str(), *times.begin(), *times.rbegin()));
    }
    co_return ok();
  }

  const Run& run_;
  client::Client& admin_;
  const volumes::OperationSpec spec_;
  const ChosenBackup* const chosen_;
  api::places::Site site_;
  volumes::Plan plan_;
  std::set<std::string> objections_;
  std::map<std::string, std::vector<restic::JobItem>> needs_;  // by node
};

}  // namespace

rt::Task<Result<volumes::Plan>> make_plan(const Run& run, volumes::OperationSpec spec,
                                          const ChosenBackup* chosen) {
  co_return co_await Planner(run, std::move(spec), chosen).plan();
}

std::string new_namespace_note(const std::string& ns) {
  return "the namespace " + ns +
         " is created without labels, so add those of Pod Security again, or restore it with --with-objects";
}

rt::Task<Result<std::string>> enclosed_directory(const Run& run, api::Object volume, api::Object node) {
  const instance::Options& options = run.server.options;
  const bool is_here = node.name() == snapshots::node_name_of(options);
  std::vector<std::string> paths;
  if (is_here) {
    paths = options.backup_destinations;
    for (const std::string& each : options.backup_destinations)
      paths.insert(paths.end(), {each + "/site", each + "/volumes", each + "/images"});
    paths.insert(paths.end(), {options.data_dir, options.snapshot_dir, options.paths().agent(),
                               options.paths().store(), options.paths().tls()});
  }
  paths.emplace_back(node.annotation(kLocalPathFolder));
  MK_CO_ASSIGN(const auto records, co_await read_records(run, false));
  for (const DestinationRecord& each : records)
    if (!is_here && each.server == node.name()) paths.push_back(each.address);
  // A destination may hang, so links are followed only for the rare volumes that are likely to hold one.
  const bool resolves = is_here && (volume.label(kLocalPathNode).empty() || api::places::is_adopted(volume) ||
                                    !volume.annotation(kHoldsBackups).empty());
  co_return co_await run.blocking([paths, resolves, own = volumes::directory_of(volume)] {
    const auto normal = [resolves](const std::string& path) {
      return (std::filesystem::path(resolves ? real_path(path) : path) / "").lexically_normal().string();
    };
    for (const std::string& path : paths)
      if (path.starts_with('/') && !own.empty() && normal(path).starts_with(normal(own))) return path;
    return std::string();
  });
}

rt::Task<Result<void>> check_free(const Run& run, volumes::OperationSpec spec, api::Object volume) {
  const Hold hold = hold_of(volume);
  if (hold.uid.empty()) co_return ok();
  MK_CO_ASSIGN(const auto holder, co_await find_operation(run, hold.operation, hold.uid));
  if (!holder || volumes::may_supersede(spec, *holder, run.server.files.cluster_id)) co_return ok();
  co_return Error(Reason::kConflict,
                  fmt::format("{} is being {}. {}", entry_of(volume).subject(),
                              holder->spec.is_move() ? "moved" : "restored", way_out(*holder)));
}

}  // namespace mk::backup
