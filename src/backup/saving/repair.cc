#include "saving/repair.h"

#include <fmt/core.h>

#include <algorithm>

#include "destination/spare_files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "mk/restic/format.h"
#include "saving/pruning.h"

namespace mk::backup {
namespace {

// These failures, and a stopped program, say nothing about the repository.
bool is_passing(const Error& error) {
  using enum ErrorCause;
  return error.is(Reason::kConflict) || error.is(Reason::kTimeout) ||
         std::ranges::count(std::array{kNoSpace, kLocked, kNotInstalled, kNodeUnavailable, kOutOfTime},
                            restic::cause_of(error)) > 0;
}

// restic fails in many ways on a disk that has become read-only, and none of them is damage.
Result<void> check_takes_writes(const Catalog& catalog) {
  if (auto written = catalog.store().write(kProbeFile, "probe"); !written.ok())
    return Error(Reason::kServiceUnavailable,
                 "the destination cannot be written: " + written.error().message());
  return catalog.store().remove(kProbeFile);
}

// Adds the paths of the files whose content does not fit their names. A file is read twice before it counts
// as bad, because a connection may fail once.
Result<void> find_bad_files(const Catalog& catalog, const std::string& directory,
                            std::vector<std::string>& out) {
  MK_ASSIGN(const auto files, catalog.store().list(directory));
  for (const FileStore::File& file : files) {
    if (catalog.is_stopped()) return Error(Reason::kTimeout, "the job was stopped");
    const std::string path = directory + "/" + file.name;
    const auto is_intact = [&] {
      const auto bytes = catalog.store().read(path);
      return bytes.ok() ? pki::sha256_hex(*bytes) == file.name : bytes.error().is(Reason::kNotFound);
    };
    if (restic::is_file_id(file.name) && !is_intact() && !is_intact()) out.push_back(path);
  }
  return ok();
}

// Replaces the files that hold no data. A new index would omit the intact start of a shortened pack, so a
// repository with a bad pack keeps its index, unless restic cannot load that.
Result<void> rebuild_derived_files(const Ledger& ledger, const std::string& repository) {
  const Catalog& catalog = ledger.catalog;
  MK_TRY(restore_spare_files(catalog.store(), repository));
  std::vector<std::string> derived, packs;
  MK_TRY(find_bad_files(catalog, repository + "/locks", derived));
  const std::size_t locks = derived.size();
  MK_TRY(find_bad_files(catalog, repository + "/index", derived));
  for (int prefix = 0; prefix < 256; ++prefix)
    MK_TRY(find_bad_files(catalog, fmt::format("{}/data/{:02x}", repository, prefix), packs));
  MK_TRY(ledger.check_still_there());
  for (const std::string& path : derived) MK_TRY(catalog.store().remove(path));
  if (packs.empty() || derived.size() > locks) MK_TRY(catalog.program(repository).rebuild_index());
  return packs.empty() ? ok() : Error(Reason::kInvalid, packs.front() + " is altered or unreadable");
}

rt::Task<Result<void>> repair_files(const Run& run, const Ledger& ledger, std::string repository) {
  run.show("repairing repository " + repository);
  return run.blocking([ledger, repository] { return rebuild_derived_files(ledger, repository); });
}

// The next backup may name the snapshot of `newest` again without a run of restic, so that file is read too.
Result<void> check_snapshots(const Catalog& catalog, const std::string& repository,
                             const std::set<std::string>& named, const Entry* newest = nullptr) {
  MK_ASSIGN(const auto files, catalog.snapshot_files(repository));
  for (const std::string& id : named) {
    if (!files.contains(id)) return Error(Reason::kInvalid, "snapshot " + id + " is missing");
    if (newest != nullptr && id == newest->snapshot &&
        !files.at(id).ends_with("/" + pki::sha256_hex(catalog.store().read(files.at(id)).value_or(""))))
      return Error(Reason::kInvalid, "snapshot " + id + " cannot be read");
  }
  return ok();
}

}  // namespace

rt::Task<Result<void>> check_repository(const Run& run, Ledger& ledger, std::string repository,
                                        std::string part) {
  run.show("reading repository " + repository);
  const auto damage = co_await run.blocking([ledger, repository, part]() -> Result<std::string> {
    const Catalog& catalog = ledger.catalog;
    auto checked = catalog.program(repository).check(part);
    if (!checked.ok() && restore_spare_files(catalog.store(), repository).value_or(false))
      checked = catalog.program(repository).check(part);
    if (checked.ok()) (void)keep_spare_files(catalog.store(), repository);  // The next check repeats it.
    if (checked.ok()) checked = check_snapshots(catalog, repository, ledger.named_snapshots()[repository]);
    MK_TRY(ledger.check_still_there());
    if (checked.ok()) return std::string();
    if (is_passing(checked.error())) return checked.error();
    if (!checked.error().is(Reason::kInvalid)) MK_TRY(check_takes_writes(catalog));
    return checked.error().message();
  });
  if (!damage.ok()) co_return Error(damage.error()).wrap("repository " + repository);
  if (!damage->empty()) {
    Log("node").warn("a backup repository is damaged", "repository", repository, "error", *damage);
    ledger.record.add_damage(repository, *damage);
  }
  // restic's check does not see what a trial restore has found.
  const Damage* known = ledger.record.damage_of(repository);
  if (damage->empty() && part == kAllData && known != nullptr && !known->is_from_trial)
    ledger.record.clear_damage(repository);
  co_return ok();
}

rt::Task<Result<void>> check_destination(const Run& run, Ledger& ledger, std::string part) {
  std::set<std::string> repositories(ledger.listing.repositories.begin(), ledger.listing.repositories.end());
  for (const auto& [repository, snapshots] : ledger.named_snapshots()) repositories.insert(repository);
  Result<void> first_error;
  for (const std::string& repository : repositories) {
    const Damage* known = ledger.record.damage_of(repository);
    if (known != nullptr && part != kAllData) continue;
    // A file that has come back is not in the index. The check tells whether this has helped.
    if (known != nullptr && known->is_retired && !run.server.options.is_copy)
      (void)co_await repair_files(run, ledger, repository);
    if (auto checked = co_await check_repository(run, ledger, repository, part); first_error.ok())
      first_error = std::move(checked);
    MK_CO_TRY(co_await save_record(run, ledger.record));
  }
  co_return first_error;
}

Result<std::string> index_digest(const Catalog& catalog, const std::string& repository) {
  MK_ASSIGN(const auto files, catalog.store().list(repository + "/index"));
  if (files.empty()) return Error(Reason::kInvalid, "it has no index");
  std::set<std::string> lines;
  for (const FileStore::File& file : files) lines.insert(fmt::format("{} {}", file.name, file.size));
  return pki::sha256_hex(join({lines.begin(), lines.end()}, "\n")).substr(0, 16);
}

Result<void> find_missing_files(Ledger& ledger, Manifest& newest) {
  const auto note = [&ledger](const std::string& repository, const auto& checked) {
    if (!checked.ok() && checked.error().is(Reason::kInvalid))
      ledger.record.add_damage(repository, checked.error().message());
  };
  const auto named = ledger.named_snapshots();
  for (const auto& [repository, snapshots] : named) {
    const auto found = std::ranges::find(newest.entries, repository, &Entry::repository);
    Entry* entry = found == newest.entries.end() ? nullptr : &*found;
    note(repository, check_snapshots(ledger.catalog, repository, snapshots, entry));
    if (entry == nullptr) continue;
    const auto digest = index_digest(ledger.catalog, repository);
    note(repository, digest);
    // Without a fingerprint, restic runs and stores again what a lost index has named.
    if (digest.value_or("none") != entry->index_digest) entry->fingerprint.clear();
  }
  // Retired repositories matter only while a backup uses them.
  for (Damage& each : ledger.record.damage)
    if (each.is_retired && !named.contains(each.repository) &&
        std::ranges::count(ledger.listing.backups, each.repository, &Listed::repository) == 0)
      each.is_accepted = true;
  return ledger.check_still_there();
}

rt::Task<Result<void>> repair_damage(const Run& run, Ledger& ledger) {
  for (const Damage& damage : std::vector(ledger.record.damage)) {
    if (damage.is_retired) continue;
    const std::string& repository = damage.repository;
    ledger.record.add_unfinished(repository);
    MK_CO_TRY(co_await save_record(run, ledger.record));
    auto done = co_await repair_files(run, ledger, repository);
    if (done.ok()) done = co_await check_repository(run, ledger, repository, kAllData);
    MK_CO_TRY(co_await run.blocking([ledger]() -> Result<void> {
      MK_TRY(ledger.check_still_there());
      return check_takes_writes(ledger.catalog);
    }));
    const auto left = std::ranges::find(ledger.record.damage, repository, &Damage::repository);
    if (left != ledger.record.damage.end()) {
      left->is_retired = done.ok() || !is_passing(done.error());
      left->is_postponed = !left->is_retired;
    }
    Log("node").info("the repair of a backup repository has ended", "repository", repository, "result",
                     left == ledger.record.damage.end() ? "repaired"
                     : left->is_retired                 ? "retired"
                                                        : "postponed",
                     "error", done.ok() ? "" : done.error().message());
    MK_CO_TRY(co_await save_record(run, ledger.record));
  }
  co_return ok();
}

}  // namespace mk::backup
