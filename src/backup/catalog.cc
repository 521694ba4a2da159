#include "catalog.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <map>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"

namespace mk::backup {
namespace {

// The record is in the destination, so that it holds for every server and for the right one of two disks.
constexpr char kDamagedFile[] = "damaged";

using SnapshotsByRepository = std::map<std::string, std::set<std::string>>;

void add_snapshots(SnapshotsByRepository& into, const std::vector<Entry>& entries) {
  for (const Entry& entry : entries)
    if (!entry.snapshot.empty()) into[entry.repository].insert(entry.snapshot);
}

}  // namespace

Catalog::Catalog(Destination destination, std::string cache, std::shared_ptr<restic::Control> control,
                 int kib_per_second)
    : destination_(std::move(destination)),
      cache_(std::move(cache)),
      control_(std::move(control)),
      kib_per_second_(kib_per_second) {}

restic::Restic Catalog::program(const std::string& repository) const {
  restic::Repository opened = destination_.repository(repository);
  if (kib_per_second_ > 0)
    opened.flags.insert(opened.flags.end(), {fmt::format("--limit-upload={}", kib_per_second_),
                                             fmt::format("--limit-download={}", kib_per_second_)});
  return {std::move(opened), cache_.empty() ? "" : cache_ + "/restic", control_};
}

Result<std::vector<Listed>> Catalog::list() const {
  std::vector<Listed> out;
  MK_ASSIGN(const bool exists, destination_.has(kSiteRepository));
  if (!exists) return out;
  const auto snapshots = program(kSiteRepository).snapshots();
  if (!snapshots.ok() && snapshots.error().is(Reason::kUnauthorized))
    return Error(Reason::kUnauthorized, destination_.text() + " holds backups with another password");
  if (!snapshots.ok()) return snapshots.error();
  for (const restic::Snapshot& each : *snapshots) {
    const auto number = [&each](std::string_view name) { return parse_int(each.tag(name)).value_or(0); };
    if (number("number") > 0)
      out.push_back({each.id, number("number"), each.tag("time"), each.tag("site"), each.tag("server"),
                     number("volumes"), number("bytes"), number("problems")});
  }
  // Numbers keep the order when a clock is wrong.
  std::ranges::sort(out, {}, [](const Listed& each) { return std::tie(each.number, each.time); });
  return out;
}

Result<Manifest> Catalog::load(const Listed& backup) const {
  const std::string cached = cache_ + "/manifests/" + backup.snapshot;
  auto json = api::parse_json(cache_.empty() ? "" : read_file(cached).value_or(""));
  if (!json.ok()) {
    MK_ASSIGN(const std::string text,
              program(kSiteRepository).read(backup.snapshot, std::string("/") + kManifestFile));
    json = api::parse_json(text);
    if (!json.ok())
      return std::move(json).error().wrap(fmt::format("the manifest of backup {}", backup.number));
    if (!cache_.empty() && make_dirs(cache_ + "/manifests", 0700).ok()) (void)write_file(cached, text, 0600);
  }
  return Manifest::from_json(*json);
}

Result<std::vector<Manifest>> Catalog::load_all(const std::vector<Listed>& listed) const {
  std::vector<Manifest> out;
  for (const Listed& each : listed) {
    MK_ASSIGN(const Manifest manifest, load(each));
    out.push_back(manifest.summary());
  }
  return out;
}

Result<void> Catalog::save(const Manifest& manifest, const std::string& directory, bool is_damaged) const {
  const std::string text = api::to_pretty_json(manifest.to_json());
  MK_TRY(write_file(directory + "/" + kManifestFile, text, 0600));
  std::int64_t volumes = 0, bytes = 0, problems = is_damaged ? 1 : 0;
  for (const Entry& entry : manifest.entries) {
    volumes += !entry.volume.empty() && !entry.snapshot.empty() ? 1 : 0;
    bytes += std::clamp<std::int64_t>(entry.bytes, 0, std::int64_t{1} << 48);
    problems += entry.error.empty() && entry.inconsistency.empty() ? 0 : 1;
  }
  const restic::BackupRequest request{
      directory,
      names_in(directory),
      manifest.server,
      {fmt::format("number={}", manifest.number), "time=" + manifest.time, "site=" + manifest.site,
       "cluster=" + manifest.cluster, "server=" + manifest.server, fmt::format("volumes={}", volumes),
       fmt::format("bytes={}", bytes), fmt::format("problems={}", problems)}};
  MK_ASSIGN(const restic::Saved saved, program(kSiteRepository).backup(request));
  if (saved.unread.empty()) return ok();
  MK_TRY(program(kSiteRepository).forget({saved.snapshot}));
  return Error(Reason::kInternalError, saved.unread);
}

Result<std::set<std::string>> Catalog::damaged() const {
  std::set<std::string> out;
  const auto text = destination_.store()->read(kDamagedFile);
  if (!text.ok() && text.error().is(Reason::kNotFound)) return out;
  if (!text.ok()) return text.error();
  for (const auto line : split(*text, '\n'))
    if (!line.empty()) out.emplace(line);
  return out;
}

Result<void> Catalog::record_damaged(const std::set<std::string>& repositories) const {
  if (repositories.empty()) return destination_.store()->remove(kDamagedFile);
  std::string text;
  for (const std::string& repository : repositories) text += repository + "\n";
  return destination_.store()->write(kDamagedFile, text);
}

// A backup that cannot be read may name the same snapshots as one that is deleted.
Result<void> Catalog::check_all_listed(const std::vector<Listed>& listed) const {
  const std::string directory = std::string(kSiteRepository) + "/snapshots";
  MK_ASSIGN(auto files, destination_.store()->list(directory));
  std::erase_if(files, [&listed](const FileStore::File& file) {
    return file.name.size() != 64 ||
           std::ranges::count(listed, file.name.substr(0, 8), &Listed::snapshot) > 0;
  });
  if (files.empty()) return ok();
  MK_ASSIGN(const auto snapshots, program(kSiteRepository).snapshots());
  for (const FileStore::File& file : files) {
    const auto found = std::ranges::find(snapshots, file.name.substr(0, 8), &restic::Snapshot::id);
    if (found == snapshots.end() || !found->tag("number").empty())
      return Error(Reason::kInternalError,
                   fmt::format("the backup in the file {}/{} could not be read", directory, file.name));
  }
  return ok();
}

Result<void> Catalog::prune_repository(const std::string& repository, const SnapshotUses& uses,
                                       const std::set<std::string>& own_clusters) const {
  // Listing the files is much quicker than opening the repository.
  MK_ASSIGN(const auto files, destination_.store()->list(repository + "/snapshots"));
  if (std::ranges::all_of(
          files, [&uses](const FileStore::File& file) { return uses.kept.contains(file.name.substr(0, 8)); }))
    return ok();
  MK_ASSIGN(const auto snapshots, program(repository).snapshots());
  const auto unused = unused_snapshots(snapshots, uses, own_clusters);
  return unused.empty() ? ok() : program(repository).forget(unused);
}

// The backups go before their data, so an interruption leaves no backup that cannot be restored.
Result<void> Catalog::prune(const Pruning& pruning) const {
  MK_ASSIGN(const auto listed, list());
  MK_ASSIGN(const auto manifests, load_all(listed));
  const std::set<std::size_t> expired = expired_backups(manifests, pruning.own_clusters, pruning.keep);
  std::map<std::string, SnapshotUses> repositories;
  std::vector<std::string> backups;
  for (std::size_t i = 0; i < listed.size(); ++i) {
    const bool goes = expired.contains(i) || listed[i].number == pruning.number;
    if (goes) backups.push_back(listed[i].snapshot);
    for (const Entry& entry : manifests[i].entries) {
      SnapshotUses& uses = repositories[entry.repository];
      (goes ? uses.dropped : uses.kept).insert(entry.snapshot);
      uses.bases.insert(entry.base);
      if (!goes && i + 1 == listed.size()) uses.kept.insert(entry.base);
      if (expired.contains(i) && !entry.snapshot.empty() && entry.inconsistency.empty()) uses.expires = true;
    }
  }
  if (pruning.number != 0 && backups.empty())
    return Error(Reason::kNotFound,
                 fmt::format("there is no backup {}; `mk backup list` shows them", pruning.number));
  if (pruning.number == 0) {
    MK_ASSIGN(const auto spared, damaged());
    for (const std::string& repository : spared)
      if ((repositories.erase(repository) > 0 || repository == kSiteRepository) && !backups.empty())
        return Error(
            Reason::kInternalError,
            "repository " + repository + " is damaged, so they may be the only ones that can be restored");
  }
  for (const Entry& entry : pruning.in_use)
    if (repositories.contains(entry.repository)) repositories[entry.repository].kept.insert(entry.snapshot);
  if (!backups.empty()) {
    MK_TRY(check_all_listed(listed));
    MK_TRY(program(kSiteRepository).forget(backups));
  }
  for (const std::string& snapshot : backups)
    MK_TRY(cache_.empty() ? ok() : remove_tree(cache_ + "/manifests/" + snapshot));
  Result<void> first_error;
  for (const auto& [repository, uses] : repositories)
    if (auto pruned = prune_repository(repository, uses, pruning.own_clusters);
        !pruned.ok() && first_error.ok())
      first_error = std::move(pruned).error().wrap("repository " + repository);
  return first_error;
}

Result<void> Catalog::check(const std::string& part) const {
  MK_ASSIGN(const auto listed, list());
  if (listed.empty()) return Error(Reason::kNotFound, destination_.text() + " holds no backup");
  MK_ASSIGN(auto known, damaged());
  SnapshotsByRepository named{{kSiteRepository, {}}};
  std::map<std::string, Error> unreadable;  // by repository
  for (const Listed& each : listed) {
    if (const auto manifest = load(each); manifest.ok())
      add_snapshots(named, manifest->entries);
    else
      unreadable.try_emplace(kSiteRepository, manifest.error());
  }
  std::vector<std::string> problems;
  for (auto& [repository, snapshots] : named) {
    MK_ASSIGN(const auto files, destination_.store()->list(repository + "/snapshots"));
    for (const FileStore::File& file : files) snapshots.erase(file.name.substr(0, 8));
    if (!snapshots.empty())
      unreadable.try_emplace(repository, Reason::kNotFound, "snapshot " + *snapshots.begin() + " is missing");
    auto checked = program(repository).check(known.contains(repository) ? kAllData : part);
    const bool is_news = checked.ok()
                             ? known.erase(repository) > 0
                             : checked.error().is(Reason::kInvalid) && known.insert(repository).second;
    if (auto recorded = is_news ? record_damaged(known) : ok(); !recorded.ok())
      return std::move(recorded).error().wrap(
          fmt::format("record that repository {} is {}", repository, checked.ok() ? "repaired" : "damaged"));
    if (checked.ok() && unreadable.contains(repository)) checked = unreadable.at(repository);
    if (!checked.ok()) problems.push_back("repository " + repository + ": " + checked.error().message());
  }
  if (problems.empty()) return ok();
  return Error(
      Reason::kInternalError,
      problems.front() +
          (problems.size() > 1 ? fmt::format(", and {} more repositories fail", problems.size() - 1) : ""));
}

Result<api::JsonArray> list_backups(const instance::Options& options) {
  const TempDir scratch;
  MK_TRY(scratch.created());
  MK_ASSIGN(const Destination destination,
            Destination::open(options, read_password(options).value_or(""), scratch.path()));
  MK_TRY(read_password(options));
  MK_ASSIGN(const auto listed, Catalog(destination, "", std::make_shared<restic::Control>()).list());
  if (listed.empty()) MK_TRY(destination.check_writable());
  api::JsonArray out;
  for (const Listed& each : listed)
    out.push_back(api::JsonObject{{"number", each.number},
                                  {"time", each.time},
                                  {"server", each.server},
                                  {"volumes", each.volumes},
                                  {"bytes", each.bytes},
                                  {"problems", each.problems},
                                  {"snapshot", each.snapshot}});
  return out;
}

}  // namespace mk::backup
