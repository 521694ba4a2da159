#include "destination/record.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/host/mount_table.h"

namespace mk::backup {
namespace {

// A record must fit into a ConfigMap.
constexpr std::size_t kKnownBackupsMax = 5000, kCauseMax = 300, kNamedBackupsMax = 10;

bool is_listed(const KnownBackup& backup, const Listing& listing) {
  return std::ranges::count(listing.backups, backup.snapshot, &Listed::snapshot) > 0 ||
         std::ranges::count(listing.foreign, backup.snapshot, &Listed::snapshot) > 0 ||
         std::ranges::count(listing.unreadable, backup.snapshot, &Listed::snapshot) > 0;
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

void DestinationRecord::add_unfinished(const std::string& repository) {
  if (std::ranges::count(unfinished, repository) == 0) unfinished.push_back(repository);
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

bool DestinationRecord::has_new_damage() const {
  return std::ranges::any_of(damage,
                             [](const Damage& each) { return !each.is_retired && !each.is_postponed; });
}

void DestinationRecord::compare(const Listing& listing) {
  std::map<std::string, KnownBackup> all;
  for (const KnownBackup& each : backups)
    if (each.presence != Presence::kAccepted && !each.is_foreign)
      all[each.snapshot] = {each.snapshot, each.number, Presence::kMissing};
  for (const Listed& each : listing.backups) all[each.snapshot] = {each.snapshot, each.number};
  for (const Listed& each : listing.foreign)
    all[each.snapshot] = {each.snapshot, each.number, Presence::kPresent, true, each.server};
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
  if (has_lost_backups()) runs.clear();  // One of them may have made a backup that is lost.
  std::erase_if(backups, [](const KnownBackup& each) { return each.presence == Presence::kMissing; });
  for (KnownBackup& each : backups)
    if (each.is_lost()) each.presence = Presence::kAccepted;
  for (Damage& each : damage) each.is_accepted = each.is_retired;
}

Result<DestinationRecord> identify(const std::vector<DestinationRecord>& known, const DestinationRecord& seen,
                                   const Listing& listing, const std::vector<std::string>& addresses) {
  const auto is_here = [&seen](const DestinationRecord& each) {
    return each.address == seen.address && each.server == seen.server;
  };
  // The same repositories in another place are either moved or shared, and then have the newest backup, or
  // else they are a copy.
  const auto is_same = [&](const DestinationRecord& each) {
    if (each.address != seen.address && std::ranges::count(addresses, each.address) > 0) return false;
    return is_here(each) || each.cluster != seen.cluster || each.backups.empty() ||
           is_listed(each.backups.back(), listing);
  };
  DestinationRecord out = seen;
  auto found = known.end();
  for (auto each = known.begin(); each != known.end(); ++each) {
    const auto is_there = [&listing](const KnownBackup& backup) { return is_listed(backup, listing); };
    if ((seen.identity.empty() || each->identity != seen.identity) &&
        std::ranges::none_of(each->backups, is_there))
      continue;
    out.damage = each->damage;  // A copy has the damage of its original.
    if (is_same(*each) && (found == known.end() || each->last_number > found->last_number)) found = each;
  }
  if (listing.repositories.empty()) {
    for (const DestinationRecord& each : known) {
      // v1.37.3+mk.4 has stored the mount point with the escapes of the mount table.
      const bool is_other_disk = host::unescape_mount_field(each.mount_point) == seen.mount_point &&
                                 each.file_system != seen.file_system;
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
  if (found == known.end()) return out;
  out.name = found->name;
  out.last_number = found->last_number;
  out.damage = found->damage;
  out.unfinished = found->unfinished;
  // The repositories of the volumes may have outlived those of the site.
  if (listing.repositories.empty()) {
    std::erase_if(out.damage,
                  [](const Damage& each) { return first_generation(each.repository) == kSiteRepository; });
    return out;
  }
  // A restored store knows nothing of what was made and deleted after its snapshot. Retention deletes no
  // backup without a later one.
  if (found->cluster != seen.cluster) {
    const std::int64_t newest = listing.backups.empty() ? 0 : listing.backups.back().number;
    std::ranges::copy_if(found->backups, std::back_inserter(out.backups), [&](const KnownBackup& each) {
      return each.presence != Presence::kPresent || each.number > newest;
    });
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

std::string describe_foreign(const DestinationRecord& record) {
  const auto newest = std::find_if(record.backups.rbegin(), record.backups.rend(),
                                   [](const KnownBackup& each) { return each.is_foreign; });
  if (newest == record.backups.rend()) return "";
  return fmt::format(
      "{} also has the backups of a former server or a restored copy of this site, up to backup {}, made on "
      "{}. "
      "A restore takes them only with --number, and that of the whole site needs --line",
      record.address, newest->number, newest->foreign_server);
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
