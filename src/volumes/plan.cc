#include "mk/volumes/plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/object.hpp>
#include <filesystem>
#include <map>

#include "mk/api/pod_amounts.h"
#include "mk/api/pod_placement.h"
#include "mk/api/pods.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"
#include "mk/volumes/local_path.h"
#include "mk/volumes/placement.h"

namespace mk::volumes {
namespace {

namespace corev1 = api::corev1;

// The claims of a deleted namespace reach the trash as their pods end.
constexpr auto kOneDeletion = std::chrono::minutes(10);

api::ResourceList requests_of(const api::Object& pod) {
  return api::pod_requests(corev1::Pod(pod).spec());
}

bool is_of_one_event(const TrashEntry& newest, const TrashEntry& other) {
  const auto time = [](const TrashEntry& of) { return rt::parse_time(of.time).value_or(rt::WallTime()); };
  return other.ns == newest.ns && other.reason == newest.reason && other.operation == newest.operation &&
         (!newest.operation.empty() || std::chrono::abs(time(newest) - time(other)) <= kOneDeletion);
}

// An undelete has replaced the entry, or has brought back newer data of its claim or a later deletion of its
// namespace.
bool is_superseded(const OperationSpec& spec, const TrashEntry& entry, const Undeleted& by) {
  const auto age =
      rt::parse_time(by.time).value_or(rt::WallTime()) - rt::parse_time(entry.time).value_or(rt::WallTime());
  return entry.operation == by.operation || (entry.ns + "/" + entry.claim == by.claim && age.count() > 0) ||
         (spec.claim.empty() && age > kOneDeletion);
}

// The source of a move and an outdated copy lack later writes, so only their ids select them. A pod creates
// its ephemeral claims itself.
bool is_asked_for(const OperationSpec& spec, const TrashEntry& entry, const std::vector<Undeleted>& earlier) {
  if (!spec.trash_entry.empty()) return entry.id == spec.trash_entry;
  if (spec.type == OperationType::kRestore)
    return entry.ns == spec.ns && entry.claim == spec.claim && !entry.is_outdated;
  if (entry.ns != spec.ns || entry.reason == TrashReason::kMoved || entry.is_outdated ||
      ((spec.to_ns + spec.to_claim).empty() &&
       std::ranges::any_of(earlier, [&](const Undeleted& by) { return is_superseded(spec, entry, by); })))
    return false;
  if (!spec.claim.empty()) return entry.claim == spec.claim;
  const auto is_pod = [](const api::Json& owner) { return api::str(owner, "kind") == "Pod"; };
  return entry.reason == TrashReason::kDeleted &&
         std::ranges::none_of(api::list(entry.claim_object, "metadata.ownerReferences"), is_pod);
}

// The rivals of an entry are the deleted data of its claim on other nodes, and entries that repeat its id.
CopyChoice compare_nodes(const Trashed& chosen, const std::vector<Trashed>& all, bool is_named) {
  const TrashEntry& entry = chosen.entry;
  const auto wish = is_named ? DataCopy::Wish::kNamed : DataCopy::Wish::kAsked;
  std::map<std::string, DataCopy> by_node{{chosen.node, trashed_copy(chosen, wish)}};
  for (const Trashed& each : all) {
    const TrashEntry& other = each.entry;
    const bool is_mirror = other.is_image && entry.is_image && other.volume == entry.volume;
    if (!is_mirror &&
        (other.id == entry.id || (!is_named && other.ns == entry.ns && other.claim == entry.claim &&
                                  other.reason == TrashReason::kDeleted)))
      by_node.try_emplace(each.node, trashed_copy(each, wish));
  }
  std::vector<DataCopy> copies;
  copies.reserve(by_node.size());
  for (auto& [node, copy] : by_node) copies.push_back(std::move(copy));
  return choose_copy(copies);
}

// Either of two entries may be the one with the data, as after a controller has created an empty claim.
Result<void> check_single(const Trashed& chosen, const std::vector<Trashed>& asked) {
  constexpr std::size_t kShownMax = 10;
  std::vector<std::string> shown;
  for (const auto& [node, entry] : asked) {
    const bool is_replica = entry.is_image && entry.volume == chosen.entry.volume && node != chosen.node;
    if (entry.claim == chosen.entry.claim && !is_replica && shown.size() < kShownMax)
      shown.push_back(fmt::format("--id {} has {} KiB, and was {} at {}", entry.id, entry.bytes >> 10,
                                  entry.reason == TrashReason::kDeleted ? "deleted" : "replaced",
                                  rt::format_time(rt::parse_time(entry.time).value_or(rt::WallTime()))));
  }
  if (shown.size() < 2) return ok();
  return Error(Reason::kConflict, fmt::format("the trash has several entries of claim {}/{}: {}. Choose one, "
                                              "in place of the name of the claim or namespace, or "
                                              "delete the others with `mk volume purge ID`",
                                              chosen.entry.ns, chosen.entry.claim, join(shown, "; ")));
}

}  // namespace

std::vector<api::Object> sharing_a_pod(const api::Object& volume, const std::vector<api::Object>& volumes,
                                       const std::vector<api::Object>& pods) {
  using namespace api::volume;
  std::vector<api::Object> out{volume};
  for (std::size_t i = 0; i < out.size(); ++i) {
    for (const api::Object& pod : pods) {
      if (api::has_ended(pod) || !uses_volume(pod, out[i])) continue;
      for (const api::Object& other : volumes)
        if (other.label(kLocalPathNode) == volume.label(kLocalPathNode) && uses_volume(pod, other) &&
            std::ranges::count(out, other.uid(), &api::Object::uid) == 0)
          out.push_back(other);
    }
  }
  return out;
}

std::string why_unfit(const api::Object& pod, const api::Object& node,
                      const std::vector<api::Object>& neighbours) {
  if (std::string why = api::why_excluded(pod, node, api::StateTaints::kCount); !why.empty()) return why;
  api::ResourceList room = api::read_resources(corev1::Node(node).status().allocatable()), used;
  for (const api::Object& other : neighbours)
    for (const auto& [name, amount] : requests_of(other)) used[name] = used[name] + amount;
  for (const auto& [name, amount] : requests_of(pod))
    if (room[name] < used[name] + amount)
      return fmt::format("the node has too little {} for its request", name);
  return "";
}

std::string other_user_of(const api::Object& volume, const api::Object& node,
                          const std::vector<api::Object>& others, const std::vector<api::Object>& pods) {
  const auto normal = [](std::string_view path) {
    return (std::filesystem::path(path) / "").lexically_normal().string();
  };
  const std::string own = normal(directory_of(volume));
  if (const auto path = volume.annotation(kHoldsServerFiles); !path.empty())
    return fmt::format("mk in {}", path);
  if (const auto path = node.annotation(api::volume::kLocalPathFolder);
      normal(path).starts_with(own) && !path.empty())
    return fmt::format("mk in {}", path);
  for (const api::Object& other : others)
    if (other.name() != volume.name() && normal(directory_of(other)).starts_with(own) &&
        api::is_usable_on(other, node))
      return fmt::format("volume {}", other.name());
  for (const api::Object& pod : pods) {
    const auto spec = corev1::Pod(pod).spec();
    if (spec.node_name() != node.name() || api::has_ended(pod)) continue;
    for (const auto each : spec.volumes())
      if (normal(each.host_path().path()).starts_with(own)) return "a hostPath of pod " + pod.key().str();
  }
  return "";
}

api::Object claim_of(const TrashEntry& entry) {
  api::Json out = entry.claim_object;
  if (!out.is_object()) {
    const auto modes = api::strings(entry.volume_object, "spec.accessModes");
    api::set(out, "spec.accessModes", modes.empty() ? api::texts({"ReadWriteOnce"}) : api::texts(modes));
    api::set(out, "spec.storageClassName",
             api::text(api::str(entry.volume_object, "spec.storageClassName", localpath::kClassName)));
  }
  const std::string used = fmt::format("{}Gi", (entry.bytes >> 30) + 1);
  api::set(out, "spec.resources.requests.storage",
           api::text(api::str(entry.volume_object, "spec.capacity.storage", used)));
  return api::Object(std::move(out));
}

DataCopy trashed_copy(const Trashed& trashed, DataCopy::Wish wish) {
  return {DataCopy::Place::kTrash, wish,
          DataCopy::Flaw::kNone,   "the trash of node " + trashed.node,
          trashed.entry.time,      "`mk volume undelete --in-place --id " + trashed.entry.id + "`"};
}

Result<std::vector<Trashed>> choose_trashed(const OperationSpec& spec, std::vector<Trashed> all,
                                            const std::vector<Undeleted>& earlier,
                                            std::vector<std::string>& notes) {
  // An id begins with the time, and rises on its disk even if the clock goes back.
  std::ranges::stable_sort(all, {}, [](const Trashed& each) { return std::string_view(each.entry.id); });
  std::ranges::reverse(all);
  const bool has_id = !spec.trash_entry.empty();
  const auto is_asked = [&](const Trashed& each) { return is_asked_for(spec, each.entry, earlier); };
  const auto newest = std::ranges::find_if(all, is_asked);
  const auto outdated = std::ranges::find_if(all, [&](const Trashed& each) {
    return each.entry.is_outdated && each.entry.ns == spec.ns &&
           (spec.claim.empty() || each.entry.claim == spec.claim);
  });
  if (newest == all.end() && !has_id && outdated != all.end())
    return Error(
        Reason::kNotFound,
        fmt::format(
            "the trash has only an outdated replica of that mirrored volume, which --id {} selects. If "
            "the node of the current replica was off at the deletion, start it, and `mk doctor` names "
            "its files",
            outdated->entry.id));
  if (newest == all.end())
    return Error(
        Reason::kNotFound,
        "the trash has no such data, or it has been undeleted already. `mk volume list --deleted` shows the "
        "entries, and --id selects one. To undo a restore, name one of its claims");
  if (spec.type == OperationType::kRestore) return std::vector{*newest};
  // Volumes that were replaced or moved together return together.
  const bool is_undo = spec.in_place && !newest->entry.operation.empty();
  std::map<std::string, Trashed> by_claim{{newest->entry.claim, *newest}};
  for (const Trashed& each : all)
    if ((is_undo || is_asked(each)) && is_of_one_event(newest->entry, each.entry))
      by_claim.try_emplace(each.entry.claim, each);
  for (const Trashed& each : all) {
    const auto taken = by_claim.find(each.entry.claim);
    const bool is_taken =
        taken != by_claim.end() && (taken->second.entry.id == each.entry.id ||
                                    (each.entry.is_image && taken->second.entry.volume == each.entry.volume));
    if (is_asked(each) && !is_taken)
      notes.push_back(fmt::format("earlier data of claim {}/{}, from {}, stays in the trash with the id {}",
                                  each.entry.ns, each.entry.claim, each.entry.time, each.entry.id));
  }
  for (const Trashed& each : all)
    if (!has_id && spec.claim.empty() && each.entry.is_outdated && each.entry.ns == spec.ns &&
        !by_claim.contains(each.entry.claim))
      notes.push_back(fmt::format(
          "claim {}/{} is left out, and the trash has an outdated replica of it, which --id {} selects",
          each.entry.ns, each.entry.claim, each.entry.id));
  std::vector<Trashed> out, asked;
  std::ranges::copy_if(all, std::back_inserter(asked), is_asked);
  for (const auto& [claim, chosen] : by_claim) {
    if (const CopyChoice choice = compare_nodes(chosen, all, has_id); choice.is_open)
      return Error(Reason::kConflict, fmt::format("several nodes have data of claim {}/{}: {}",
                                                  chosen.entry.ns, claim, choice.shown));
    MK_TRY(check_single(chosen, asked));
    if (chosen.entry.is_outdated || chosen.entry.reason == TrashReason::kMoved)
      notes.push_back("the entry " + chosen.entry.id +
                      " may lack writes that the volume got on another node");
    out.push_back(chosen);
  }
  return out;
}

}  // namespace mk::volumes
