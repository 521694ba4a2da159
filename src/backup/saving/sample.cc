#include "saving/sample.h"

#include <algorithm>

#include "mk/api/node_ready.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"

namespace mk::backup {

rt::Task<Result<void>> check_sample(const Run& run, Ledger& ledger, std::int64_t round) {
  constexpr std::size_t kVolumesMax = 3;
  DestinationRecord& record = ledger.record;
  std::vector<Entry> entries = ledger.manifests.back().entries;
  // In a snapshot that is not of one instant, a file's times do not tell which content was saved.
  std::erase_if(entries, [&record](const Entry& each) {
    const Damage* damage = record.damage_of(each.repository);
    return (damage != nullptr && !damage->is_from_trial) || each.volume.empty() || each.snapshot.empty() ||
           !each.error.empty() || !each.inconsistency.empty();
  });
  std::ranges::sort(entries, {}, &Entry::repository);
  std::vector<std::string> defects;
  for (std::size_t i = 0; i < std::min(kVolumesMax, entries.size()); ++i) {
    const Entry& entry = entries[(static_cast<std::size_t>(round) * kVolumesMax + i) % entries.size()];
    MK_CO_ASSIGN(const api::Object volume,
                 co_await run.find(api::volume::kVolumes, api::Key("", entry.volume)));
    if (!volume || volume.uid() != entry.uid) continue;
    const std::string name(api::volume::data_node(volume));
    if (name.empty()) continue;
    MK_CO_ASSIGN(const api::Object node, co_await run.find_node(name));
    if (!api::is_ready_node(node)) continue;
    run.show("restoring a sample of " + entry.subject());
    const restic::NodeJob job{restic::NodeJob::Action::kSample};
    const auto outcome = (co_await run.on_node(name, job, {entry}, ledger.catalog.destination())).front();
    if (!outcome.error.empty()) {
      Log("node").info("a check has taken no sample", "of", entry.subject(), "why", outcome.error);
    } else if (outcome.defect.empty()) {
      record.clear_damage(entry.repository);
    } else {
      defects.push_back(entry.subject() + ": " + outcome.defect);
      record.add_damage(entry.repository, "a trial restore has failed: " + outcome.defect);
      std::ranges::find(record.damage, entry.repository, &Damage::repository)->is_from_trial = true;
    }
  }
  MK_CO_TRY(co_await save_record(run, record));
  if (defects.empty()) co_return ok();
  co_return Error(Reason::kInternalError, "a trial restore of backup " +
                                              std::to_string(ledger.manifests.back().number) +
                                              " has failed: " + join(defects, "; "));
}

}  // namespace mk::backup
