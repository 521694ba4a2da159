#include "contents/unsaved_places.h"

#include <fmt/core.h>

#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/advice_steps.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/base/utf8.h"
#include "mk/volumes/placement.h"

namespace mk::backup {
namespace {

using namespace api::places;

// A manifest must stay readable whatever one tenant creates.
constexpr std::size_t kNamespacePlacesMax = 20, kPlaceShownMax = 300;

std::string shown_place(std::string_view text) {
  return replace_all(terminal_text(utf8_head(text, kPlaceShownMax)), "\n", " ");
}

std::string opt_out_command(std::string_view kind, const api::Object& object, std::string_view place) {
  constexpr std::size_t kValueMax = 2000;
  const std::string value = fmt::format("{}={}", api::volume::kBackup, with_exception(object, place));
  if (value.size() > kValueMax)
    return AdviceStep::on_cluster("mk kubectl edit -n {} {} {}", {object.ns(), kind, object.name()}).command;
  return AdviceStep::on_cluster("mk kubectl annotate --overwrite -n {} {} {} {}",
                                {object.ns(), kind, object.name(), value})
      .command;
}

UnsavedPlace describe_gap(const Gap& gap) {
  const auto& [workload, place, nodes] = gap;
  const std::string opt_out = opt_out_command(workload->kind, workload->object, place->name);
  UnsavedPlace out{workload->subject(), "its " + shown_place(place->text()), opt_out,
                   "only if it needs no backup. To save it, put a claim in its place"};
  out.ns = workload->object.ns();
  // A template alone may name any path, so mk offers only a directory that a pod was allowed to use.
  if (nodes.empty() || is_system_path(place->name) || place->name.size() > kPlaceShownMax) return out;
  out.node = *nodes.begin();
  out.reason += " on node " + join({nodes.begin(), nodes.end()}, " or ");
  out.command = AdviceStep::on_cluster("mk volume adopt {}/{} {} {}",
                                       {workload->object.ns(), claim_name_for(*workload, *place),
                                        nodes.size() == 1 ? out.node : "NODE", place->name})
                    .command;
  out.condition = "if that namespace may keep the directory. Then put the claim in place of the hostPath";
  out.opt_out = opt_out;
  return out;
}

// The opt-out of a mount speaks only for the namespace of its volume.
bool has_other_users(const Site& site, const Entry& entry, const std::string& path) {
  return std::ranges::any_of(site.workloads(), [&](const Workload& workload) {
    return workload.object.ns() != entry.ns && std::ranges::any_of(workload.places, [&](const Place& place) {
             return place.is_written && !place.is_opted_out && lies_within(place.name, path) &&
                    site.nodes_with(workload, place).contains(entry.node);
           });
  });
}

}  // namespace

void add_unsaved_places(const Site& site, Manifest& manifest) {
  std::set<std::string, std::less<>> saved;
  for (const Entry& entry : manifest.entries) saved.insert(entry.uid);
  const auto is_saved = [&saved](const api::Object& volume) { return saved.contains(volume.uid()); };
  // The opt-out of a volume speaks only for its own namespace.
  const auto is_settled = [&](const Gap& gap) {
    const auto has_opted_out = [&](const api::Object& volume) {
      return std::ranges::count(manifest.excluded, volume.uid()) > 0 &&
             api::corev1::PersistentVolume(volume).spec().claim_ref().ns() == gap.workload->object.ns();
    };
    return !gap.nodes.empty() && std::ranges::count_if(site.volumes_of(*gap.workload, *gap.place),
                                                       has_opted_out) == std::ssize(gap.nodes);
  };
  std::map<std::string_view, std::size_t> counts;
  for (const Gap& gap : site.gaps(is_saved))
    if (!is_settled(gap) && ++counts[gap.workload->object.ns()] <= kNamespacePlacesMax)
      manifest.unsaved.push_back(describe_gap(gap));
  for (const auto& [ns, count] : counts)
    if (count > kNamespacePlacesMax)
      manifest.unsaved.push_back(
          {fmt::format("namespace {}", ns),
           fmt::format("{} further places of its workloads", count - kNamespacePlacesMax), "mk backup now",
           "after you have settled the others"});
}

rt::Task<Result<void>> add_unsaved_mounts(const Run& run, Manifest& manifest) {
  if (std::ranges::all_of(manifest.entries, [](const Entry& each) { return each.mounts.empty(); }))
    co_return ok();
  MK_CO_ASSIGN(auto lists, co_await run.list_site());
  const Site site(std::move(lists));
  const auto volume_of = [&site](const Entry& entry) {
    return site.find("persistentvolumes", "", entry.volume);
  };
  std::set<std::string> saved;  // the nodes' names, each followed by a directory
  for (const Entry& entry : manifest.entries)
    saved.insert(entry.node + normal_path(volumes::directory_of(volume_of(entry))));
  for (Entry& entry : manifest.entries) {
    const api::Object volume = volume_of(entry),
                      claim = site.find("persistentvolumeclaims", entry.ns, entry.claim);
    std::erase_if(entry.mounts, [&](const std::string& each) {
      const std::string path = normal_path(volumes::directory_of(volume) + "/" + each);
      return saved.contains(entry.node + path) ||
             ((excepts(claim, each) || excepts(volume, each)) && !has_other_users(site, entry, path));
    });
    if (entry.mounts.empty()) continue;
    manifest.unsaved.push_back(
        {entry.subject(),
         "the file systems that are mounted inside it at " + shown_place(join(entry.mounts, ", ")),
         opt_out_command(claim ? "pvc" : "pv", claim ? claim : volume, join(entry.mounts, ",")),
         "only if they need no backup. To save one, mount it elsewhere, and run `mk volume adopt` for it", "",
         entry.ns, entry.claim, entry.node});
  }
  co_return ok();
}

}  // namespace mk::backup
