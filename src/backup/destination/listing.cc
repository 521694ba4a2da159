#include "destination/listing.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "destination/ledger.h"
#include "destination/password.h"
#include "destination/password_epochs.h"
#include "destination/spare_files.h"
#include "mk/base/temp_dir.h"

namespace mk::backup {
namespace {

api::JsonObject describe_backup(const Located& each) {
  const Listed& backup = each.backup;
  return {{"number", backup.number},     {"time", backup.time},
          {"server", backup.server},     {"volumes", backup.volumes},
          {"bytes", backup.bytes},       {"problems", backup.problems},
          {"snapshot", backup.snapshot}, {"destination", each.catalog.destination().text()}};
}

// A record counts wherever its disk is now.
std::string known_damage(const Located& each, const std::vector<DestinationRecord>& records) {
  for (const DestinationRecord& record : records) {
    if (record.damage.empty() ||
        std::ranges::count(record.backups, each.backup.snapshot, &KnownBackup::snapshot) == 0)
      continue;
    if (const Damage* own = record.damage_of(each.backup.repository)) return describe_damage(*own);
    const auto manifest = each.catalog.load(each.backup);
    if (!manifest.ok()) return manifest.error().message();
    for (const Entry* entry : manifest->copies())
      if (const Damage* found = record.damage_of(entry->repository))
        return entry->subject() + ": " + describe_damage(*found);
  }
  return "";
}

api::Json describe_all(const AllBackups& all, const std::vector<DestinationRecord>* records) {
  api::JsonArray items;
  for (auto each = all.backups.rbegin(); each != all.backups.rend(); ++each) {
    api::JsonObject item = describe_backup(*each);
    if (records != nullptr) {
      const std::string damage = known_damage(*each, *records);
      item["state"] = !damage.empty() ? "Damaged" : each->backup.problems > 0 ? "Incomplete" : "Good";
      if (!damage.empty()) {
        item["damage"] = api::text(damage);
        item["problems"] = each->backup.problems + 1;
      }
    }
    items.push_back(std::move(item));
  }
  return api::JsonObject{{"items", std::move(items)}, {"notes", api::texts(all.notes)}};
}

// Numbers give the order within a destination, and times that between destinations, because a restored store
// may have used a number again. `added` has the oldest first, and the others the newest.
std::vector<Located> interleave(const std::vector<Located>& others, const Catalog& catalog,
                                const std::vector<Listed>& added) {
  std::vector<Located> out;
  auto other = others.begin();
  for (auto each = added.rbegin(); each != added.rend(); ++each) {
    for (; other != others.end() &&
           std::tie(other->backup.time, other->backup.number) > std::tie(each->time, each->number);
         ++other)
      out.push_back(*other);
    out.push_back({catalog, *each});
  }
  out.insert(out.end(), other, others.end());
  return out;
}

// A destination that hangs must not keep a restore from the others. Its thread ends with its own timeout.
rt::Task<Result<void>> check_answers(const Run& run, std::string address) {
  constexpr auto kPatience = std::chrono::seconds(25);
  const instance::Options& options = run.server.options;
  if (options.backup_destinations.size() > 1 && !run.silent.contains(address)) {
    const auto probe = [options, address] {
      const auto destination = Destination::open(options, address, options.paths().backup() + "/transit");
      return destination.ok() && destination->has(kSiteRepository).ok();
    };
    if (!co_await rt::with_timeout(*run.server.process.clock, kPatience, run.blocking(probe)))
      run.silent.insert(address);
  }
  if (!run.silent.contains(address)) co_return ok();
  co_return Error(Reason::kTimeout, address + " has not answered in 25 seconds");
}

// If the times and the numbers of two destinations disagree, a clock was wrong or a restored store has used a
// number again. A time in the future shows that it was the clock.
void settle_order(std::span<Located> own, const std::string& now, std::vector<std::string>& notes) {
  const auto number = [](const Located& each) { return each.backup.number; };
  if (own.empty()) return;
  if (own.front().backup.time > now) std::ranges::stable_sort(own, std::greater(), number);
  if (const Listed& highest = std::ranges::max_element(own, {}, number)->backup;
      highest.number > number(own.front()))
    notes.push_back(
        fmt::format("backup {0} of {1} is older than backup {2} by its time, but newer by its number. If a "
                    "clock was wrong, --number {0} selects it",
                    highest.number, highest.time, number(own.front())));
}

// The newest backup may be on a disk that is unplugged, or that belongs to another server.
void note_absent_backups(AllBackups& all, const std::vector<DestinationRecord>& records) {
  const std::int64_t newest = all.backups.empty() ? 0 : all.backups.front().backup.number;
  for (const DestinationRecord& record : records) {
    std::int64_t number = 0;
    for (const KnownBackup& known : record.backups) {
      const auto is_it = [&known](const Located& each) { return each.backup.snapshot == known.snapshot; };
      if (known.presence == Presence::kPresent && known.number > newest &&
          std::ranges::none_of(all.backups, is_it))
        number = std::max(number, known.number);
    }
    if (number > 0)
      all.notes.push_back(fmt::format(
          "backup {} is newer, but this server does not find it. It was made in {}{}", number, record.address,
          record.server.empty() ? ""
                                : " on server " + record.server + "; mount its disk, and ask that server"));
  }
}

}  // namespace

std::span<const Located> AllBackups::before(const Manifest& manifest) const {
  const auto found = std::ranges::find_if(backups, [&manifest](const Located& each) {
    return each.backup.order() == std::tie(manifest.number, manifest.time);
  });
  return {found == backups.end() ? found : found + 1, backups.end()};
}

Result<AllBackups> find_backups(const instance::Options& options, const std::string& scratch,
                                const std::string& cache, const std::shared_ptr<restic::Control>& control) {
  MK_TRY(check_backups_on(options));
  AllBackups out;
  std::vector<Error> errors;
  for (const std::string& address : options.backup_destinations) {
    const auto catalog = open_with_password(options, address, scratch, cache, control);
    auto listing = catalog.ok() ? catalog->survey() : catalog.error();
    if (listing.ok() && listing->repositories.empty())
      if (const auto mounted = catalog->destination().check_mounted(); !mounted.ok())
        listing = mounted.error();
    if (!listing.ok()) {
      errors.push_back(listing.error());
      out.notes.push_back(address + " could not be read: " + listing.error().message());
      continue;
    }
    if (listing->has_later_password) {
      out.has_later_password = true;
      out.notes.push_back(later_password_error(address).message());
    }
    out.backups = interleave(out.backups, *catalog, listing->backups);
    for (const Listed& each : listing->unreadable)
      out.notes.push_back(
          fmt::format("the backup with the snapshot {} in {} could not be read", each.snapshot, address));
  }
  if (errors.size() == options.backup_destinations.size()) return errors.front();
  return out;
}

rt::Task<Result<AllBackups>> find_backups(const Run& run) {
  run.show("the list of backups");
  MK_CO_TRY(co_await fetch_shared_password(run));
  MK_CO_ASSIGN(const std::string site, co_await site_id(run));
  MK_CO_ASSIGN(const auto records, co_await read_records(run, false));
  instance::Options options = run.server.options;
  std::vector<std::string> notes;
  for (const std::string& address : run.server.options.backup_destinations) {
    const auto answered = co_await check_answers(run, address);
    if (answered.ok()) continue;
    std::erase(options.backup_destinations, address);
    if (options.backup_destinations.empty()) co_return answered.error();
    notes.push_back(answered.error().message());
  }
  MK_CO_ASSIGN(AllBackups out, co_await run.blocking([options, control = run.control.get()] {
    const std::string root = options.paths().backup();
    return find_backups(options, root + "/transit", root + "/cache", control);
  }));
  out.notes.insert(out.notes.end(), notes.begin(), notes.end());
  // The numbers of another site's backups say nothing about their age.
  const auto foreign = std::ranges::stable_partition(
      out.backups, [&site](const Located& each) { return each.backup.site == site; });
  settle_order({out.backups.begin(), foreign.begin()}, run.now(), out.notes);
  note_absent_backups(out, records);
  co_return out;
}

// Each destination is saved on its own, so a volume may have failed in one and succeeded in another.
Result<Manifest> load_freshest(const AllBackups& all, const Located& chosen) {
  MK_ASSIGN(Manifest out, chosen.catalog.load(chosen.backup));
  std::set<std::string> seen{chosen.catalog.destination().text()};
  for (const auto& [catalog, backup] : all.before(out)) {
    if (backup.site != out.site || !seen.insert(catalog.destination().text()).second) continue;
    std::map<std::string, Entry> copies;
    const Manifest manifest = catalog.load(backup).value_or(Manifest());
    for (const Entry& entry : manifest.entries)
      if (!entry.snapshot.empty()) copies[first_generation(entry.repository)] = entry;
    for (Entry& entry : out.entries) {
      const auto other = copies.find(first_generation(entry.repository));
      if (!entry.error.empty() && other != copies.end() && other->second.time > entry.time)
        entry = other->second;
    }
  }
  return out;
}

rt::Task<Result<Catalog>> open_catalog_with(const Run& run, Entry entry) {
  MK_CO_TRY(check_backups_on(run.server.options));
  Error failure(Reason::kNotFound,
                fmt::format("no destination has the snapshot {} of repository {}; is its disk mounted?",
                            entry.snapshot, entry.repository));
  // A destination that began as a copy of another one may have the same snapshot.
  MK_CO_ASSIGN(const auto records, co_await read_records(run, true));
  std::vector<std::string> addresses = run.server.options.backup_destinations;
  std::ranges::stable_partition(addresses, [&](const std::string& address) {
    return std::ranges::none_of(records, [&](const DestinationRecord& each) {
      return each.address == address && each.damage_of(entry.repository) != nullptr;
    });
  });
  for (const std::string& address : addresses) {
    const auto answered = co_await check_answers(run, address);
    auto catalog = answered.ok() ? co_await run.open_catalog(address) : Result<Catalog>(answered.error());
    Result<bool> has_it = catalog.ok() ? Result<bool>(false) : catalog.error();
    if (catalog.ok())
      has_it = co_await run.blocking([catalog = *catalog, entry]() -> Result<bool> {
        MK_ASSIGN(const auto files, catalog.snapshot_files(entry.repository));
        // The destination may be read-only, and restic reports what is then still wrong.
        if (files.contains(entry.snapshot)) (void)restore_spare_files(catalog.store(), entry.repository);
        return files.contains(entry.snapshot);
      });
    if (has_it.value_or(false)) co_return catalog;
    if (!has_it.ok()) failure = has_it.error();
  }
  co_return failure;
}

Result<api::Json> list_backups(const instance::Options& options) {
  const TempDir scratch;
  MK_TRY(scratch.created());
  MK_ASSIGN(const AllBackups all,
            find_backups(options, scratch.path(), "", std::make_shared<restic::Control>()));
  return describe_all(all, nullptr);
}

rt::Task<Result<api::Json>> describe_backups(const Run& run) {
  MK_CO_ASSIGN(AllBackups all, co_await find_backups(run));
  MK_CO_ASSIGN(const auto records, co_await read_records(run, false));
  MK_CO_ASSIGN(const auto own, co_await read_records(run, true));
  for (const DestinationRecord& record : own)
    if (record.has_lost_backups()) all.notes.push_back(describe_lost(record));
  api::Json out = co_await run.blocking([all, records] { return describe_all(all, &records); });
  api::set(out, "destinations", api::texts(run.server.options.backup_destinations));
  co_return out;
}

}  // namespace mk::backup
