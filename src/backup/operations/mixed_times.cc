#include "operations/mixed_times.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"
#include "mk/volumes/choice.h"

namespace mk::backup {
namespace {

bool may_be_partner(const api::Object& other, const api::Object& volume) {
  const auto ns_of = [](api::corev1::PersistentVolume each) { return each.spec().claim_ref().ns(); };
  return other.uid() != volume.uid() && !other.annotation(kOfferedBackup).empty() &&
         ns_of(other) == ns_of(volume);
}

rt::Task<Result<restic::Outcome>> ask_for_files(const Run& run, api::Object volume, bool dates_files) {
  const restic::JobItem question{
      .volume = std::string(volume.name()), .finds_files = true, .dates_files = dates_files};
  MK_CO_ASSIGN(const auto answers,
               co_await run.examine(std::string(api::volume::data_node(volume)), {question}));
  if (!answers.front().error.empty()) co_return Error(Reason::kServiceUnavailable, answers.front().error);
  co_return answers.front();
}

std::string in_place_command(const std::string& claim, std::string_view time) {
  return volumes::restore_command("--claim " + claim + " --in-place", std::string(time));
}

}  // namespace

std::vector<api::Object> unrestored_partners(const api::places::Site& site, const api::Object& volume) {
  using api::volume::uses_volume;
  std::vector<api::Object> users, out;
  for (const api::places::Workload& workload : site.workloads()) {
    if (workload.model && uses_volume(workload.model, volume)) users.push_back(workload.model);
    for (const auto* pods : {&workload.pods, &workload.stand_ins})
      for (const api::Object& pod : *pods)
        if (uses_volume(pod, volume)) users.push_back(pod);
  }
  for (const api::Object& other : site.all("persistentvolumes"))
    if (may_be_partner(other, volume) &&
        std::ranges::any_of(users, [&other](const api::Object& pod) { return uses_volume(pod, other); }))
      out.push_back(other);
  return out;
}

rt::Task<Result<void>> check_one_time(const Run& run, volumes::Item item, api::Object volume) {
  MK_CO_ASSIGN(const auto all, co_await run.list(api::volume::kVolumes));
  if (std::ranges::none_of(all, [&volume](const api::Object& each) { return may_be_partner(each, volume); }))
    co_return ok();
  MK_CO_ASSIGN(const restic::Outcome own, co_await ask_for_files(run, volume, false));
  if (own.has_files) co_return ok();
  MK_CO_ASSIGN(auto lists, co_await run.list_site());
  const auto partners = unrestored_partners(api::places::Site(std::move(lists)), volume);
  std::vector<std::string> kept, commands;
  for (const api::Object& other : partners) {
    MK_CO_ASSIGN(const restic::Outcome found, co_await ask_for_files(run, other, true));
    if (!found.has_files) continue;
    const std::string claim = api::volume::reserved_for(other);
    const auto changed = rt::parse_time(found.changed);  // A node's text is not repeated.
    kept.push_back(fmt::format("claim {} has kept its files{}", claim,
                               changed ? " of " + rt::format_time(*changed) : ""));
    commands.push_back(in_place_command(claim, other.annotation(kOfferedBackup)));
  }
  if (kept.empty()) co_return ok();
  const std::string last = in_place_command(item.ns + "/" + item.claim, item.time);
  co_return Error(
      Reason::kServiceUnavailable,
      fmt::format(
          "a pod would run on data of different times: this claim would get its backup of {}, and {}. "
          "To accept that, run {}. To take the backup for all, first run {}, which moves those files to the "
          "trash",
          item.time, join(kept, ", and "), last, join(commands, " and ")));
}

}  // namespace mk::backup
