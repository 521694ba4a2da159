#include "operations/trash_search.h"

#include <fmt/core.h>

#include "contents/selection.h"
#include "mk/api/node_ready.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/volumes/placement.h"
#include "mk/volumes/trash.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

constexpr auto kTrashPatience = std::chrono::seconds(60);
// The garbage collector needs a moment to delete the pods of a workload that has just been deleted.
constexpr int kDeletionAttempts = 90, kAttemptsWhileInUse = 10, kTrashPagesMax = 20;
constexpr std::size_t kTrashBytesMax = 16 << 20, kEntryTextMax = 253, kTrashNotesMax = 50;

// What the API says of the claims that an undelete asks for.
struct PresentVolumes {
  std::map<std::string, api::Object> retained;  // by claim
  std::vector<volumes::Undeleted> undeleted;
  std::set<std::string> bound;  // the names of their volumes
  std::vector<std::string> notes;
  std::string underway;  // what is still being deleted
  std::string user;      // a pod that holds up that deletion, and is not being deleted itself
};

rt::Task<Result<std::string>> remaining_user(const Run& run, api::Key claim) {
  MK_CO_ASSIGN(const auto pods, co_await run.list(api::resources::kPods, claim.ns));
  for (const api::Object& pod : pods)
    for (const auto volume : corev1::Pod(pod).spec().volumes())
      if (!pod.deleting() && volume.persistent_volume_claim().claim_name() == claim.name)
        co_return std::string(pod.name());
  co_return std::string();
}

rt::Task<Result<PresentVolumes>> present_volumes(const Run& run, volumes::OperationSpec spec) {
  PresentVolumes out;
  if (spec.ns.empty()) co_return out;
  MK_CO_ASSIGN(const api::Object space,
               co_await run.find(api::resources::kNamespaces, api::Key("", spec.ns)));
  if (space && space.deleting() && spec.to_ns.empty()) out.underway = "namespace " + spec.ns;
  MK_CO_ASSIGN(const auto all, co_await run.list(kVolumes));
  for (const api::Object& volume : all) {
    const Entry of = entry_of(volume);
    const auto mark =
        api::record::parse<volumes::Undeleted>(volume.annotation(volumes::kUndeleted), own_data());
    const bool has_mark = mark.ok() && mark->claim.starts_with(spec.ns + "/");
    if (of.node.empty() || (of.ns != spec.ns && !has_mark)) continue;
    MK_CO_ASSIGN(const api::Object claim, co_await run.find(kClaims, api::Key(of.ns, of.claim)));
    const bool is_bound = claim && refers_to(volume, claim) && !claim.deleting();
    if (is_bound) out.bound.emplace(volume.name());
    if (is_bound && has_mark) {
      out.undeleted.push_back(*mark);
      if (mark->claim != claim.key().str())
        out.notes.push_back(fmt::format("the data of claim {} from {} has left the trash as claim {}",
                                        mark->claim, mark->time, claim.key().str()));
    }
    if (is_bound || of.ns != spec.ns || (!spec.claim.empty() && of.claim != spec.claim)) continue;
    if (corev1::PersistentVolume(volume).spec().persistent_volume_reclaim_policy() ==
        corev1::PersistentVolumeReclaimPolicy::kDelete) {
      if (!out.user.empty()) continue;
      out.underway = of.subject();
      if (!claim || !refers_to(volume, claim)) continue;
      MK_CO_ASSIGN(out.user, co_await remaining_user(run, claim.key()));
    } else {
      out.retained[of.claim] = volume;
    }
  }
  co_return out;
}

// The data of a claim that has just been deleted reaches the trash before its volume disappears. A restore
// only mentions the trash, and does not wait for that.
rt::Task<Result<PresentVolumes>> await_deletions(const Run& run, volumes::OperationSpec spec) {
  for (int attempt = 0;; ++attempt) {
    MK_CO_ASSIGN(PresentVolumes out, co_await present_volumes(run, spec));
    const int limit = out.user.empty() ? kDeletionAttempts : kAttemptsWhileInUse;
    if (out.underway.empty() || attempt >= limit || spec.type == volumes::OperationType::kRestore)
      co_return out;
    run.show("waiting for the deletion of " + out.underway);
    co_await run.server.process.clock->sleep_for(std::chrono::milliseconds(500));
  }
}

rt::Task<Result<std::vector<volumes::TrashEntry>>> read_trash(const Run& run, api::Object node,
                                                              volumes::TrashQuery query) {
  if (!api::is_ready_node(node)) co_return Error(Reason::kServiceUnavailable, "it is not Ready");
  std::vector<volumes::TrashEntry> out;
  std::size_t bytes = 0;
  for (int page = 0; page < kTrashPagesMax && bytes < kTrashBytesMax; ++page) {
    MK_CO_ASSIGN(net::HttpClient * kubelet, run.server.api.kubelet_of(std::string(node.name())));
    auto answer = co_await rt::with_timeout(*run.server.process.clock, kTrashPatience,
                                            kubelet->request(net::Request("GET", query.target())));
    if (!answer || !answer->ok() || (*answer)->status != 200)
      co_return Error(Reason::kServiceUnavailable, "it does not answer");
    bytes += (*answer)->body.size();
    MK_CO_ASSIGN(
        const api::Json json,
        api::parse_json((*answer)->body, {limits::kNodeResponse, "node " + std::string(node.name())}));
    for (const api::Json& each : api::list(json, "items")) {
      MK_CO_ASSIGN(auto entry, api::record::decode<volumes::TrashEntry>(each));
      // These texts become lines of a plan, which is the owner's defence against a node.
      for (std::string* text : {&entry.volume, &entry.ns, &entry.claim, &entry.time})
        *text = replace_all(terminal_text(text->substr(0, kEntryTextMax)), "\n", " ");
      if (query.matches(entry)) out.push_back(std::move(entry));
    }
    query.after = api::str(json, "continue").substr(0, volumes::kTrashIdSize);
    if (query.after.empty()) co_return out;
  }
  co_return Error(Reason::kRequestEntityTooLarge, "too many of its entries match");
}

// Adds the matching entries of the nodes to `all`. A node that fails is named, and is not asked again.
rt::Task<> search_nodes(const Run& run, std::vector<api::Object>& nodes, volumes::TrashQuery query,
                        std::vector<volumes::Trashed>& all, TrashSearch& out) {
  const std::string known = all.empty() ? "" : all.front().entry.id;
  for (const api::Object& node : std::exchange(nodes, {})) {
    run.show(fmt::format("the trash of node {}", node.name()));
    auto entries = co_await read_trash(run, node, query);
    if (!entries.ok()) {
      const bool may_have_more = (query.id + known).empty();
      (may_have_more ? out.doubts : out.notes)
          .push_back(fmt::format("the trash of node {} was not searched: {}", node.name(),
                                 entries.error().message()));
      continue;
    }
    nodes.push_back(node);
    for (volumes::TrashEntry& entry : *entries)
      if (entry.id != known) all.push_back({std::string(node.name()), std::move(entry)});
  }
}

// Gives a brief entry its objects.
rt::Task<Result<void>> complete_entry(const Run& run, volumes::Trashed& chosen) {
  if (!chosen.entry.volume_object.is_null()) co_return ok();
  MK_CO_ASSIGN(const api::Object node, co_await run.find_node(chosen.node));
  const auto whole = co_await read_trash(run, node, {.id = chosen.entry.id});
  if (!whole.ok() || whole->empty())
    co_return Error(Reason::kNotFound,
                    "node " + chosen.node + " no longer lists the entry " + chosen.entry.id);
  chosen.entry.volume_object = whole->front().volume_object;
  chosen.entry.claim_object = whole->front().claim_object;
  co_return ok();
}

}  // namespace

// A claim that is deleted while its node is not Ready is set aside, outside the trash. The name of a
// directory from a pathPattern may not tell its claim. For a moment, a node also reports the directories of
// volumes that have moved away.
void look_at_leftovers(const api::Object& node, const volumes::OperationSpec& spec,
                       const std::vector<volumes::Trashed>& all, const std::set<std::string>& bound,
                       TrashSearch& out) {
  std::set<std::string> moved;
  for (const auto& [of, entry] : all)
    if (of == node.name() && entry.reason == volumes::TrashReason::kMoved && bound.contains(entry.volume))
      moved.insert(entry.volume);
  for (const std::string_view path : split(node.annotation(kLocalPathLeftovers).substr(0, 10000), '\n')) {
    if (path.empty() || spec.ns.empty()) continue;
    const auto has = [path](const std::string& part) { return path.find(part) != std::string_view::npos; };
    if (std::ranges::any_of(moved, has)) continue;
    const bool fits = (has("_" + spec.ns + "_") || has("/" + spec.ns + "/")) &&
                      (spec.claim.empty() || path.ends_with("_" + spec.claim) ||
                       path.ends_with("/" + spec.claim) || has("/" + spec.claim + "/"));
    (fits ? out.doubts : out.notes)
        .push_back(fmt::format("node {} keeps {} outside the trash, which may be newer; see "
                               "docs/recovery.md#a-directory-has-lost-its-volume",
                               node.name(), terminal_text(path)));
  }
}

rt::Task<Result<TrashSearch>> search_trash(const Run& run, volumes::OperationSpec spec) {
  TrashSearch out;
  MK_CO_ASSIGN(const PresentVolumes present, co_await await_deletions(run, spec));
  out.notes = present.notes;
  if (!present.underway.empty())
    out.doubts.push_back(present.underway + " is still being deleted; delete the pods that use it" +
                         (present.user.empty() ? "" : ", such as " + present.user + ", and their workloads") +
                         ", and repeat the command");
  MK_CO_ASSIGN(const auto nodes, co_await run.list(api::resources::kNodes));
  std::vector<volumes::Trashed> all;
  std::vector<api::Object> answering = nodes;
  volumes::TrashQuery query{.ns = spec.ns, .claim = spec.claim, .is_brief = true};
  if (!spec.trash_entry.empty()) co_await search_nodes(run, answering, {.id = spec.trash_entry}, all, out);
  if (!all.empty()) std::tie(query.ns, query.claim) = std::tie(all.front().entry.ns, all.front().entry.claim);
  if (spec.in_place) query.claim.clear();  // Volumes that were replaced together return together.
  if (!query.ns.empty()) co_await search_nodes(run, answering, query, all, out);
  const auto chosen = volumes::choose_trashed(spec, all, present.undeleted, out.notes);
  if (out.notes.size() > kTrashNotesMax) {
    out.notes.resize(kTrashNotesMax);
    out.notes.emplace_back("`mk volume list --deleted` shows further entries");
  }
  if (chosen.ok()) out.chosen = *chosen;
  for (volumes::Trashed& each : out.chosen) MK_CO_TRY(co_await complete_entry(run, each));
  if (chosen.ok() && spec.ns.empty())
    std::tie(spec.ns, spec.claim) = std::tie(chosen->front().entry.ns, chosen->front().entry.claim);
  for (const api::Object& node : nodes) look_at_leftovers(node, spec, all, present.bound, out);
  for (const auto& [claim, volume] : present.retained) {
    const bool competes =
        std::ranges::count(out.chosen, claim, [](const auto& each) { return each.entry.claim; }) > 0;
    (competes ? out.doubts : out.notes)
        .push_back(fmt::format("the data of {} is retained in {} on node {}, outside the trash",
                               entry_of(volume).subject(), volumes::directory_of(volume),
                               entry_of(volume).node));
  }
  if (!chosen.ok()) {
    const bool is_awaited = !present.underway.empty() && chosen.error().is(Reason::kNotFound);
    if (!is_awaited) out.doubts.insert(out.doubts.begin(), chosen.error().message());
    out.doubts.insert(out.doubts.end(), out.notes.begin(), out.notes.end());
    co_return Error(Reason::kNotFound, join(out.doubts, "; "));
  }
  for (const auto& [node, entry] : out.chosen) {
    if (entry.reason == volumes::TrashReason::kDeleted && entry.together > 1)
      out.doubts.push_back("claim " + entry.claim +
                           " was deleted during a restore of several claims, so they may be of two times");
    else if (spec.in_place && entry.together > std::ssize(out.chosen))
      out.doubts.push_back(
          fmt::format("the trash has the former data of only {} of an operation's {} claims, so they would "
                      "be of two times, "
                      "unless that operation was ended before it exchanged the others",
                      out.chosen.size(), entry.together));
  }
  co_return out;
}

void show_newer_trash(const instance::Options& options, const Manifest& manifest) {
  std::map<std::string, volumes::TrashEntry> newest;
  for (const auto& each : volumes::Trash({options.paths().agent(), options.storage_path()}).list())
    newest[each.ns + "/" + each.claim] = each;
  for (const Entry& entry : manifest.entries) {
    const auto found = newest.find(entry.ns + "/" + entry.claim);
    if (entry.claim.empty() || found == newest.end() || found->second.time <= entry.time) continue;
    fmt::print(
        "note: the backup of {} is of {}, and the trash of this machine has data of {} (after the restore, "
        "`mk volume undelete --in-place --id {}`){}\n",
        entry.subject(), entry.time, found->second.time, found->second.id,
        found->second.reason == volumes::TrashReason::kMoved
            ? ". The volume then moved to another node, which may have later data; `mk doctor` names that "
              "directory"
            : "");
  }
}

}  // namespace mk::backup
