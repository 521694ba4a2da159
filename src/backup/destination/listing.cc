#include "destination/listing.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "destination/ledger.h"
#include "destination/own_line.h"
#include "destination/password.h"
#include "destination/password_epochs.h"
#include "destination/spare_files.h"
#include "mk/base/strings.h"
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
  std::vector<Located> shown = all.backups;
  std::set<std::string> foreign;
  for (const Located& each : all.foreign) {
    foreign.insert(each.backup.snapshot);
    const auto is_older = [&each](const Located& other) {
      return other.backup.order() < each.backup.order();
    };
    shown.insert(std::ranges::find_if(shown, is_older), each);
  }
  api::JsonArray items;
  for (auto each = shown.rbegin(); each != shown.rend(); ++each) {
    api::JsonObject item = describe_backup(*each);
    if (records != nullptr) {
      const std::string damage = known_damage(*each, *records);
      item["state"] = !damage.empty() ? "Damaged" : each->backup.problems > 0 ? "Incomplete" : "Good";
      if (foreign.contains(each->backup.snapshot)) item["state"] = "Foreign";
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
      if (known.presence == Presence::kPresent && !known.is_foreign && known.number > newest &&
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

// An own backup of that number goes first.
void admit_named_backup(AllBackups& all, std::int64_t number) {
  const auto number_of = [](const Located& each) { return each.backup.number; };
  const auto named = std::ranges::find(all.foreign, number, number_of);
  if (named == all.foreign.end() || std::ranges::count(all.backups, number, number_of) > 0) return;
  all.notes.push_back(
      fmt::format("backup {} is not this cluster's: a former server or a restored copy has made it on {}",
                  number, named->backup.server));
  all.backups.push_back(*named);
}

}  // namespace

std::vector<Listed> AllBackups::of_site(const std::string& site) const {
  std::vector<Listed> out;
  for (const Located& each : backups)
    if (each.backup.site == site) out.push_back(each.backup);
  return out;
}

void AllBackups::keep_line(const std::string& site, const Line& line) {
  std::map<std::string, std::vector<Listed>> by_address;
  for (const auto& [catalog, backup] : backups)
    if (backup.site == site) by_address[catalog.destination().text()].push_back(backup);
  std::map<std::string, Ancestry> ancestries;
  for (const auto& [address, listed] : by_address) ancestries[address] = line.in(listed);
  for (Located& each : std::exchange(backups, {})) {
    const bool is_foreign =
        each.backup.site == site && !belongs_to(each.backup, ancestries[each.catalog.destination().text()]);
    (is_foreign ? foreign : backups).push_back(std::move(each));
  }
}

std::vector<std::string> AllBackups::notes_for_restore() const {
  std::vector<std::string> out = notes;
  if (!foreign.empty() && (backups.empty() || foreign.front().backup.time > backups.front().backup.time))
    out.push_back(fmt::format("backup {} of {} is newer, but another line of this site has made it on {}",
                              foreign.front().backup.number, foreign.front().backup.time,
                              foreign.front().backup.server));
  return out;
}

std::string describe_divergence(std::span<const Listed> backups) {
  std::vector<std::string> ends;
  for (const Listed& each : ends_of_lines(backups))
    ends.push_back(fmt::format("backup {}, made {} on {} (--line {})", each.number, each.time, each.server,
                               each.cluster.substr(0, 8)));
  if (ends.size() < 2) return "";
  return "after a restore, several servers have continued this site with different data. Their newest are " +
         join(ends, ", and ");
}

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

rt::Task<Result<AllBackups>> find_backups(const Run& run, std::int64_t number) {
  run.show("the list of backups");
  MK_CO_TRY(co_await fetch_shared_password(run));
  MK_CO_ASSIGN(const std::string site, co_await site_id(run));
  MK_CO_ASSIGN(const auto records, co_await read_records(run, false));
  MK_CO_ASSIGN(const Line line, co_await own_line(run));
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
  out.keep_line(site, line);
  // The numbers of another site's backups say nothing about their age.
  const auto others = std::ranges::stable_partition(
      out.backups, [&site](const Located& each) { return each.backup.site == site; });
  settle_order({out.backups.begin(), others.begin()}, run.now(), out.notes);
  note_absent_backups(out, records);
  admit_named_backup(out, number);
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
  MK_ASSIGN(AllBackups all, find_backups(options, scratch.path(), "", std::make_shared<restic::Control>()));
  if (!all.backups.empty())
    if (std::string why = describe_divergence(all.of_site(all.backups.front().backup.site)); !why.empty())
      all.notes.push_back(std::move(why));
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
