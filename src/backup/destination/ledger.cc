#include "destination/ledger.h"

#include <fmt/core.h>

#include <algorithm>

#include "destination/own_line.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/resource.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "mk/snapshots/places.h"

namespace mk::backup {
namespace {

using api::resources::kConfigMaps;

constexpr char kRecordNamespace[] = "kube-system", kRecordLabel[] = "mk.io/backup-record",
               kRecordKey[] = "record";

constexpr char kDamageFile[] = "site/damage";

// A directory is a destination of one server.
bool is_own_record(const Run& run, const DestinationRecord& record) {
  const instance::Options& options = run.server.options;
  return std::ranges::count(options.backup_destinations, record.address) > 0 &&
         (record.server.empty() || record.server == snapshots::node_name_of(options));
}

constexpr char kContinuedFile[] = "site/continued";

void load_manifests(Ledger& ledger, std::map<std::string, std::string>& errors) {
  for (Listed& each : std::exchange(ledger.listing.backups, {})) {
    const auto manifest = ledger.catalog.load(each);
    if (!manifest.ok()) {
      errors[each.snapshot] = manifest.error().message();
      ledger.listing.unreadable.push_back(std::move(each));
      continue;
    }
    const bool is_own = belongs_to(each, ledger.ancestry);
    (is_own ? ledger.manifests : ledger.foreign_manifests).push_back(manifest->summary());
    (is_own ? ledger.listing.backups : ledger.listing.foreign).push_back(std::move(each));
  }
}

Result<Ledger> compare_destination(Ledger out, const std::vector<DestinationRecord>& known,
                                   const std::string& site, const Line& line,
                                   const std::vector<std::string>& addresses) {
  const Destination& destination = out.catalog.destination();
  auto listing = out.catalog.survey();
  if (listing.ok() && listing->has_later_password) listing = later_password_error(destination.text());
  if (listing.ok() ? !listing->backups.empty() && listing->backups.back().site != site
                   : listing.error().is(Reason::kUnauthorized))
    return Error(Reason::kConflict,
                 destination.text() +
                     " holds the backups of another cluster, or with another password. mk adds none to them. "
                     "Restore them with `mk backup restore --site`, or choose another --backup-destination");
  MK_ASSIGN(out.listing, std::move(listing));
  if (out.listing.repositories.empty()) MK_TRY(destination.check_mounted());
  if (!out.listing.repositories.empty())
    out.record.identity = identity_of(out.catalog, out.listing.repositories.back());
  std::tie(out.record.mount_point, out.record.file_system) = destination.disk();
  MK_ASSIGN(out.record, identify(known, out.record, out.listing, addresses));
  std::map<std::string, std::string> errors;
  out.ancestry = line.in(out.listing.backups);
  out.continued = parse_ancestry(out.catalog.store().read(kContinuedFile).value_or(""));
  load_manifests(out, errors);
  out.record.compare(out.listing);
  // A restored store lacks the damage that was found after its snapshot.
  if (!out.manifests.empty() && out.manifests.back().cluster != out.record.cluster)
    read_marked_damage(out.catalog, out.record);
  for (const Listed& each : out.listing.unreadable) {
    const auto found = std::ranges::find(out.record.backups, each.snapshot, &KnownBackup::snapshot);
    if (found == out.record.backups.end() || !found->is_lost()) continue;
    out.record.add_damage(each.repository, errors.contains(each.snapshot)
                                               ? errors[each.snapshot]
                                               : "snapshot " + each.snapshot + " cannot be read");
  }
  out.last_number = out.record.last_number;
  for (const DestinationRecord& each : known) out.last_number = std::max(out.last_number, each.last_number);
  if (!out.listing.unreadable.empty()) MK_TRY(out.check_still_there());
  return out;
}

}  // namespace

std::set<std::string> Ledger::shared_backups() const {
  std::vector<Listed> all = listing.backups;
  all.insert(all.end(), listing.foreign.begin(), listing.foreign.end());
  std::set<std::string> out, clusters;
  for (const Listed& each : listing.backups)
    if (continued.contains(each.cluster) && continued.at(each.cluster) == each.number)
      out.insert(each.snapshot);
  for (auto other = listing.foreign.rbegin(); other != listing.foreign.rend(); ++other) {
    if (!clusters.insert(other->cluster).second) continue;
    const Ancestry theirs = ancestry_of(*other, all);
    for (const Listed& each : listing.backups)
      if (belongs_to(each, theirs)) out.insert(each.snapshot);
  }
  return out;
}

Result<void> mark_continued(const Catalog& catalog, const Listed& backup) {
  return catalog.store().write(kContinuedFile, ancestry_text({{backup.cluster, backup.number}}));
}

Result<void> unmark_continued(const Catalog& catalog) {
  return catalog.store().remove(kContinuedFile);
}

std::size_t Ledger::take_foreign(std::int64_t number) {
  const std::size_t before = manifests.size();
  for (auto i = std::ssize(listing.foreign); i-- > 0;) {
    const auto backup = listing.foreign.begin() + i;
    const auto manifest = foreign_manifests.begin() + i;
    if (backup->number != number) continue;
    listing.backups.insert(listing.backups.begin(), std::move(*backup));
    manifests.insert(manifests.begin(), std::move(*manifest));
    listing.foreign.erase(backup);
    foreign_manifests.erase(manifest);
  }
  return manifests.size() - before;
}

std::map<std::string, std::set<std::string>> Ledger::named_snapshots() const {
  std::map<std::string, std::set<std::string>> out;
  for (const auto* list : {&manifests, &foreign_manifests})
    for (const Manifest& manifest : *list)
      for (const Entry* entry : manifest.copies()) out[entry->repository].insert(entry->snapshot);
  return out;
}

std::string Ledger::site_repository() const {
  const std::string last = listing.repositories.empty() ? kSiteRepository : listing.repositories.back();
  return record.successor_of(in_epoch(last, catalog.destination().epoch()));
}

Result<void> Ledger::check_still_there() const {
  const Destination& destination = catalog.destination();
  if (catalog.is_stopped()) return Error(Reason::kTimeout, "the job was stopped");
  if (listing.repositories.empty()) return destination.check_mounted();
  const std::string& site = listing.repositories.back();
  MK_ASSIGN(const auto files, catalog.snapshot_files(site));
  const std::string identity = identity_of(catalog, site);
  const auto has_any = [&files](const std::vector<Listed>& list) {
    return std::ranges::any_of(list, [&files](const Listed& each) { return files.contains(each.snapshot); });
  };
  if ((!identity.empty() && identity == record.identity) || has_any(listing.backups) ||
      has_any(listing.unreadable))
    return ok();
  return Error(Reason::kServiceUnavailable, destination.text() + " was removed or exchanged during the job");
}

std::string identity_of(const Catalog& catalog, const std::string& repository) {
  const auto config = catalog.store().read(repository + "/config");
  return config.ok() ? pki::sha256_hex(*config) : "";
}

rt::Task<Result<std::string>> site_id(const Run& run) {
  MK_CO_ASSIGN(const api::Object system,
               co_await run.server.admin.get(api::resources::kNamespaces, api::Key("", "kube-system")));
  co_return std::string(system.uid());
}

// A record that was edited by hand counts as absent, which deletes nothing.
rt::Task<Result<std::vector<DestinationRecord>>> read_records(const Run& run, bool only_own) {
  client::ListOptions labelled;
  labelled.label_selector = kRecordLabel;
  MK_CO_ASSIGN(const client::ObjectList listed,
               co_await run.server.admin.list(kConfigMaps, kRecordNamespace, labelled));
  std::vector<DestinationRecord> out;
  for (const api::Object& each : listed.items) {
    auto record =
        api::record::parse<DestinationRecord>(api::corev1::ConfigMap(each).data()[kRecordKey], own_data());
    if (!record.ok() || (only_own && !is_own_record(run, *record))) continue;
    record->name = each.name();
    out.push_back(std::move(*record));
  }
  co_return out;
}

rt::Task<Result<void>> save_record(const Run& run, DestinationRecord& record) {
  if (record.name.empty()) record.name = "mk-backup-" + random_token(10);
  MK_CO_ASSIGN(const api::Object present,
               co_await run.find(kConfigMaps, api::Key(kRecordNamespace, record.name)));
  const std::string text = api::to_json(api::record::encode(record));
  if (present && api::corev1::ConfigMap(present).data()[kRecordKey] == text) co_return ok();
  api::Draft<api::corev1::ConfigMap> map;
  map.set_kind();
  map.metadata().ns().set(kRecordNamespace);
  map.metadata().name().set(record.name);
  map.metadata().labels()[kRecordLabel].set("true");
  map.data()[kRecordKey].set(text);
  auto written = present ? co_await run.update(kConfigMaps, map.finish())
                         : co_await run.create(kConfigMaps, kRecordNamespace, map.finish());
  if (!written.ok()) co_return std::move(written).error().wrap("write the record of " + record.address);
  co_return ok();
}

// The file is not encrypted, so it has only the names of the repositories.
rt::Task<> mark_damage(const Run& run, Ledger ledger) {
  if (run.server.options.is_copy || ledger.listing.repositories.empty()) co_return;
  // A failing disk may refuse the file, and the record has the damage anyway.
  (void)co_await run.blocking([ledger]() -> Result<void> {
    std::string text;
    for (const Damage& each : ledger.record.damage) text += each.repository + "\n";
    if (ledger.catalog.store().read(kDamageFile).value_or("") == text) return ok();
    MK_TRY(ledger.check_still_there());
    return ledger.catalog.store().write(kDamageFile, text);
  });
}

void read_marked_damage(const Catalog& catalog, DestinationRecord& record) {
  constexpr std::size_t kTextMax = 64 << 10;  // The record must fit into a ConfigMap.
  const std::string text = catalog.store().read(kDamageFile).value_or("").substr(0, kTextMax);
  for (const std::string_view name : split(text, '\n'))
    if (is_data_repository(name)) record.add_damage(std::string(name), "an earlier check has failed");
}

rt::Task<Result<Ledger>> open_ledger(const Run& run, std::string address) {
  run.show("the list of backups");
  MK_CO_ASSIGN(const Catalog catalog, co_await run.open_catalog(address));
  MK_CO_ASSIGN(const auto known, co_await read_records(run, false));
  MK_CO_ASSIGN(const std::string site, co_await site_id(run));
  MK_CO_ASSIGN(const Line line, co_await own_line(run));
  Ledger seen{catalog, {.address = address, .cluster = run.server.files.cluster_id}};
  if (catalog.destination().is_directory()) seen.record.server = snapshots::node_name_of(run.server.options);
  co_return co_await run.blocking(
      [seen, known, site, line, addresses = run.server.options.backup_destinations] {
        return compare_destination(seen, known, site, line, addresses);
      });
}

rt::Task<Result<std::vector<std::string>>> accept_loss(const Run& run, std::string address) {
  auto ledger = co_await open_ledger(run, address);
  if (ledger.ok() && !ledger->listing.repositories.empty())
    MK_CO_TRY(co_await save_record(run, ledger->record));
  if (!ledger.ok() && !ledger.error().is(Reason::kNotFound)) co_return ledger.error();
  if (!ledger.ok()) {
    MK_CO_ASSIGN(const Catalog catalog, co_await run.open_catalog(address));
    MK_CO_TRY(co_await run.blocking([catalog] { return catalog.destination().check_mounted(); }));
  }
  MK_CO_ASSIGN(auto records, co_await read_records(run, true));
  std::vector<std::string> out;
  for (DestinationRecord& record : records) {
    if (record.address != address) continue;
    if (!ledger.ok()) record.compare({});
    // Nothing can repair a disk that is not here.
    for (Damage& each : record.damage)
      each.is_retired = each.is_retired || !ledger.ok() || ledger->record.name != record.name;
    if (record.has_lost_backups()) out.push_back(describe_lost(record));
    for (const Damage& each : record.damage)
      if (each.is_retired && !each.is_accepted)
        out.push_back(fmt::format("{}: {}", address, describe_damage(each)));
    record.accept_loss();
    MK_CO_TRY(co_await save_record(run, record));
  }
  co_return out;
}

}  // namespace mk::backup
