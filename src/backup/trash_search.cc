#include "trash_search.h"

#include <fmt/core.h>

#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/volumes/placement.h"
#include "save.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

constexpr auto kTrashPatience = std::chrono::seconds(60);
constexpr int kDeletionAttempts = 90;

// The volumes of the claims that an undelete asks for, by the claim's name.
struct PresentVolumes {
  std::map<std::string, api::Object> bound, retained;
  std::string underway;  // what is still being deleted
};

rt::Task<Result<PresentVolumes>> present_volumes(const Run& run, volumes::OperationSpec spec) {
  PresentVolumes out;
  if (spec.ns.empty()) co_return out;
  MK_CO_ASSIGN(const api::Object space,
               co_await run.find(api::resources::kNamespaces, api::Key("", spec.ns)));
  if (space && space.deleting() && spec.to_ns.empty()) out.underway = "namespace " + spec.ns;
  MK_CO_ASSIGN(const auto all, co_await run.list(kVolumes));
  for (const api::Object& volume : all) {
    const Entry of = entry_of(volume);
    if (of.node.empty() || of.ns != spec.ns || (!spec.claim.empty() && of.claim != spec.claim)) continue;
    MK_CO_ASSIGN(const api::Object claim, co_await run.find(kClaims, api::Key(of.ns, of.claim)));
    if (claim && refers_to(volume, claim) && !claim.deleting())
      out.bound[of.claim] = volume;
    else if (corev1::PersistentVolume(volume).spec().persistent_volume_reclaim_policy() ==
             corev1::PersistentVolumeReclaimPolicy::kDelete)
      out.underway = of.subject();
    else
      out.retained[of.claim] = volume;
  }
  co_return out;
}

// The data of a claim that has just been deleted reaches the trash before its volume disappears.
rt::Task<Result<PresentVolumes>> await_deletions(const Run& run, volumes::OperationSpec spec) {
  for (int attempt = 0;; ++attempt) {
    MK_CO_ASSIGN(PresentVolumes out, co_await present_volumes(run, spec));
    if (out.underway.empty() || attempt == kDeletionAttempts) co_return out;
    run.show("waiting for the deletion of " + out.underway);
    co_await run.server.process.clock->sleep_for(std::chrono::milliseconds(500));
  }
}

rt::Task<Result<std::vector<volumes::TrashEntry>>> read_trash(const Run& run, api::Object node) {
  if (!is_ready_node(node)) co_return Error(Reason::kServiceUnavailable, "it is not Ready");
  if (!has_capability(node, capability::kVolumeTrash))
    co_return Error(Reason::kInvalid, "its release of mk has none");
  MK_CO_ASSIGN(net::HttpClient * kubelet, run.server.api.kubelet_of(std::string(node.name())));
  auto answer = co_await rt::with_timeout(*run.server.process.clock, kTrashPatience,
                                          kubelet->request(net::Request("GET", volumes::kTrashPath)));
  if (!answer || !answer->ok() || (*answer)->status != 200)
    co_return Error(Reason::kServiceUnavailable, "it does not answer");
  MK_CO_ASSIGN(const api::Json json, api::parse_json((*answer)->body, 32));
  co_return api::record::decode<std::vector<volumes::TrashEntry>>(api::list(json, "items"));
}

// A claim that is deleted while its node is not Ready is set aside, outside the trash. The name of a
// directory from a pathPattern may not tell its claim.
void look_at_leftovers(const api::Object& node, const volumes::OperationSpec& spec, TrashSearch& out) {
  for (const std::string_view path : split(node.annotation(kLocalPathLeftovers).substr(0, 10000), '\n')) {
    if (path.empty() || spec.ns.empty()) continue;
    const auto has = [path](const std::string& part) { return path.find(part) != std::string_view::npos; };
    const bool fits = (has("_" + spec.ns + "_") || has("/" + spec.ns + "/")) && has(spec.claim);
    (fits ? out.doubts : out.notes)
        .push_back(fmt::format("node {} keeps {} outside the trash, which may be newer; see "
                               "docs/recovery.md#a-directory-has-lost-its-volume",
                               node.name(), terminal_text(path)));
  }
}

}  // namespace

rt::Task<Result<TrashSearch>> search_trash(const Run& run, volumes::OperationSpec spec) {
  TrashSearch out;
  MK_CO_ASSIGN(const PresentVolumes present, co_await await_deletions(run, spec));
  if (!present.underway.empty())
    out.doubts.push_back(present.underway +
                         " is still being deleted; delete the pods that use it, and repeat the command");
  MK_CO_ASSIGN(const auto nodes, co_await run.list(api::resources::kNodes));
  std::vector<volumes::Trashed> all;
  for (const api::Object& node : nodes) {
    run.show(fmt::format("the trash of node {}", node.name()));
    look_at_leftovers(node, spec, out);
    const auto entries = co_await read_trash(run, node);
    if (!entries.ok()) {
      const bool may_have_more = spec.trash_entry.empty() && has_capability(node, capability::kVolumeTrash);
      (may_have_more ? out.doubts : out.notes)
          .push_back(fmt::format("the trash of node {} was not searched: {}", node.name(),
                                 entries.error().message()));
      continue;
    }
    for (const volumes::TrashEntry& entry : *entries) {
      const auto bound = present.bound.find(entry.claim);
      if (volumes::is_trash_id(entry.id))
        all.push_back(
            {std::string(node.name()), entry,
             bound == present.bound.end() ? "" : std::string(bound->second.annotation(volumes::kUndeleted))});
    }
  }
  const auto chosen = volumes::choose_trashed(spec, std::move(all), out.notes);
  if (chosen.ok()) out.chosen = *chosen;
  for (const auto& [claim, volume] : present.retained) {
    const bool competes =
        std::ranges::count(out.chosen, claim, [](const auto& each) { return each.entry.claim; }) > 0;
    (competes ? out.doubts : out.notes)
        .push_back(fmt::format("the data of {} is retained in {} on node {}, outside the trash",
                               entry_of(volume).subject(), volumes::directory_of(volume),
                               entry_of(volume).node));
  }
  if (!chosen.ok()) {
    out.doubts.insert(out.doubts.begin(), chosen.error().message());
    out.doubts.insert(out.doubts.end(), out.notes.begin(), out.notes.end());
    co_return Error(Reason::kNotFound, join(out.doubts, "; "));
  }
  if (const int together = out.chosen.front().entry.together;
      spec.in_place && together > std::ssize(out.chosen))
    out.doubts.push_back(fmt::format(
        "one operation has changed {} claims, and the trash has the former data of only {}, so they "
        "would be of two times",
        together, out.chosen.size()));
  co_return out;
}

}  // namespace mk::backup
