#include "record.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::backup {
namespace {

// A record must fit into a ConfigMap.
constexpr std::size_t kKnownBackupsMax = 5000, kCauseMax = 300, kNamedBackupsMax = 10;

bool shares_a_backup(const DestinationRecord& record, const Listing& listing) {
  return std::ranges::any_of(record.backups, [&listing](const KnownBackup& each) {
    return std::ranges::count(listing.backups, each.snapshot, &Listed::snapshot) +
               std::ranges::count(listing.unreadable, each.snapshot, &Listed::snapshot) >
           0;
  });
}

}  // namespace

const Damage* DestinationRecord::damage_of(const std::string& repository) const {
  const auto found = std::ranges::find(damage, repository, &Damage::repository);
  return found == damage.end() ? nullptr : &*found;
}

void DestinationRecord::add_damage(const std::string& repository, const std::string& why) {
  if (damage_of(repository) == nullptr)
    damage.push_back({repository, to_valid_utf8(utf8_head(why, kCauseMax))});
}

void DestinationRecord::clear_damage(const std::string& repository) {
  std::erase_if(damage, [&repository](const Damage& each) { return each.repository == repository; });
}

std::string DestinationRecord::successor_of(std::string repository) const {
  while (damage_of(repository) != nullptr && damage_of(repository)->is_retired)
    repository = next_generation(repository);
  return repository;
}

bool DestinationRecord::has_lost_backups() const {
  return std::ranges::any_of(backups, &KnownBackup::is_lost);
}

bool DestinationRecord::needs_repair() const {
  return !std::ranges::all_of(damage, &Damage::is_retired);
}

void DestinationRecord::compare(const Listing& listing) {
  std::map<std::string, KnownBackup> all;
  for (const KnownBackup& each : backups)
    if (each.presence != Presence::kAccepted)
      all[each.snapshot] = {each.snapshot, each.number, Presence::kMissing};
  for (const Listed& each : listing.backups) all[each.snapshot] = {each.snapshot, each.number};
  for (const Listed& each : listing.unreadable) {
    const auto known = std::ranges::find(backups, each.snapshot, &KnownBackup::snapshot);
    const KnownBackup before = known == backups.end() ? KnownBackup{each.snapshot, each.number} : *known;
    all[each.snapshot] = {
        each.snapshot, before.number,
        before.presence == Presence::kAccepted ? Presence::kAccepted : Presence::kUnreadable};
  }
  backups.clear();
  for (const auto& [snapshot, each] : all) {
    backups.push_back(each);
    last_number = std::max(last_number, each.number);
  }
  std::ranges::stable_sort(backups, {}, &KnownBackup::number);
  std::size_t excess = backups.size() - std::min(backups.size(), kKnownBackupsMax);
  std::erase_if(backups, [&excess](const KnownBackup& each) {
    return each.presence == Presence::kPresent && excess > 0 && excess-- > 0;
  });
}

void DestinationRecord::accept_loss() {
  std::erase_if(backups, [](const KnownBackup& each) { return each.presence == Presence::kMissing; });
  for (KnownBackup& each : backups)
    if (each.is_lost()) each.presence = Presence::kAccepted;
  for (Damage& each : damage) each.is_accepted = each.is_retired;
}

Result<DestinationRecord> identify(const std::vector<DestinationRecord>& known, const DestinationRecord& seen,
                                   const Listing& listing) {
  const auto is_here = [&seen](const DestinationRecord& each) {
    return each.address == seen.address && each.server == seen.server;
  };
  auto found = std::ranges::find_if(known, [&](const DestinationRecord& each) {
    return (!seen.identity.empty() && each.identity == seen.identity) || shares_a_backup(each, listing);
  });
  if (listing.repositories.empty()) {
    for (const DestinationRecord& each : known) {
      const bool is_other_disk = each.mount_point == seen.mount_point && each.file_system != seen.file_system;
      if (!is_here(each) || each.backups.empty() || is_other_disk) continue;
      return Error(
          Reason::kNotFound,
          fmt::format("{} is empty, but it had backups up to number {}. Mount its disk, or bring them back. "
                      "If this is a new disk, or if they are gone for good, run `{}`",
                      seen.address, each.last_number, kAcceptLossCommand));
    }
    found = std::ranges::find_if(
        known, [&](const DestinationRecord& each) { return is_here(each) && each.backups.empty(); });
  }
  DestinationRecord out = seen;
  if (found == known.end()) return out;
  out.name = found->name;
  out.last_number = found->last_number;
  if (listing.repositories.empty()) return out;
  out.damage = found->damage;
  out.unfinished = found->unfinished;
  // A restored store knows nothing of what was made and deleted after its snapshot.
  if (found->cluster != seen.cluster) {
    std::ranges::copy_if(found->backups, std::back_inserter(out.backups),
                         [](const KnownBackup& each) { return each.presence != Presence::kPresent; });
    return out;
  }
  out.backups = found->backups;
  out.runs = found->runs;
  out.expired = found->expired;
  return out;
}

std::string describe_lost(const DestinationRecord& record) {
  std::vector<std::string> names;
  for (const KnownBackup& each : record.backups)
    if (each.is_lost()) names.push_back(each.number > 0 ? std::to_string(each.number) : each.snapshot);
  if (names.empty()) return "";
  const std::size_t count = names.size();
  if (count > kNamedBackupsMax) {
    names.resize(kNamedBackupsMax);
    names.push_back(fmt::format("and {} more", count - kNamedBackupsMax));
  }
  return fmt::format("{} {} in {} {} missing or unreadable", count == 1 ? "backup" : "backups",
                     join(names, ", "), record.address, count == 1 ? "is" : "are");
}

std::string describe_damage(const Damage& damage) {
  return fmt::format("repository {} is damaged{}: {}", damage.repository,
                     damage.is_retired ? " beyond repair, so new backups go to its successor" : "",
                     damage.why);
}

std::string describe_problems(const DestinationRecord& record) {
  std::vector<std::string> all;
  if (record.has_lost_backups()) all.push_back(describe_lost(record));
  for (const Damage& each : record.damage)
    if (!each.is_accepted) all.push_back(describe_damage(each));
  if (all.size() > 1) return fmt::format("{}, and `mk doctor` shows {} more", all.front(), all.size() - 1);
  return all.empty() ? "" : all.front();
}

}  // namespace mk::backup
