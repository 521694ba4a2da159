#include "destination/catalog.h"

#include <fmt/core.h>

#include <algorithm>

#include "destination/spare_files.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/restic/format.h"

namespace mk::backup {
namespace {

// An owner may have removed the directories of damaged generations.
constexpr int kGenerationGapMax = 3;

}  // namespace

Error later_password_error(const std::string& address) {
  return Error(Reason::kUnauthorized, "the password of " + address +
                                          " was changed after this one, so its newer backups and its record "
                                          "of revoked credentials cannot be read");
}

Catalog Catalog::with_passwords(std::vector<std::string> passwords) const {
  Catalog out = *this;
  out.destination_.set_passwords(std::move(passwords));
  return out;
}

restic::Restic Catalog::program(const std::string& repository) const {
  restic::Repository opened = destination_.repository(repository);
  if (kib_per_second_ > 0)
    opened.flags.insert(opened.flags.end(), {fmt::format("--limit-upload={}", kib_per_second_),
                                             fmt::format("--limit-download={}", kib_per_second_)});
  return {std::move(opened), cache_.empty() ? "" : cache_ + "/restic", control_};
}

Result<void> Catalog::ensure(const std::string& repository) const {
  MK_ASSIGN(const bool exists, destination_.has(repository));
  if (exists) return ok();
  MK_TRY(restore_spare_files(store(), repository));
  MK_TRY(destination_.ensure(repository, control_));
  return keep_spare_files(store(), repository);
}

Result<std::vector<std::string>> Catalog::site_repositories() const {
  std::vector<std::string> out;
  for (std::size_t epoch = 0; epoch <= destination_.epoch(); ++epoch) {
    std::string name = in_epoch(kSiteRepository, epoch);
    for (int gap = 0; gap < kGenerationGapMax; name = next_generation(name)) {
      MK_ASSIGN(const auto files, snapshot_files(name));
      MK_ASSIGN(const auto own, store().list(name));
      const bool exists = !files.empty() || std::ranges::any_of(own, [](const FileStore::File& each) {
        return each.name == "config" || each.name == "spare";
      });
      gap = exists ? 0 : gap + 1;
      if (exists) out.push_back(name);
    }
  }
  return out;
}

Result<Listing> Catalog::survey() const {
  const Error unknown_password(Reason::kUnauthorized,
                               destination_.text() + " holds backups with another password");
  if (std::ranges::all_of(destination_.passwords(), &std::string::empty)) return unknown_password;
  Listing out{.has_later_password = destination_.passwords().back().empty()};
  MK_ASSIGN(out.repositories, site_repositories());
  for (const std::string& name : out.repositories) {
    MK_ASSIGN(auto files, snapshot_files(name));
    const bool has_expired = files.empty() && name != out.repositories.back();
    if (has_expired || destination_.password_of(name).empty()) continue;
    auto snapshots = program(name).snapshots();
    if (!snapshots.ok() && restore_spare_files(store(), name).value_or(false))
      snapshots = program(name).snapshots();
    if (!snapshots.ok() && snapshots.error().is(Reason::kUnauthorized)) return unknown_password;
    if (!snapshots.ok() && destination_.has(name).value_or(true)) return snapshots.error();
    for (const restic::Snapshot& each : snapshots.value_or(std::vector<restic::Snapshot>())) {
      files.erase(each.id);
      const auto number = [&each](std::string_view tag) { return parse_int(each.tag(tag)).value_or(0); };
      if (number("number") > 0)
        out.backups.push_back({each.id, number("number"), each.tag("time"), each.tag("site"),
                               each.tag("server"), number("volumes"), number("bytes"), number("problems"),
                               name, each.tag("cluster"), each.tag("line")});
    }
    for (const auto& [id, path] : files) out.unreadable.push_back({.snapshot = id, .repository = name});
  }
  std::ranges::sort(out.backups, {}, &Listed::order);
  return out;
}

Result<Manifest> Catalog::load(const Listed& backup) const {
  const std::string cached = cache_ + "/manifests/" + backup.snapshot;
  auto json = api::parse_json(cache_.empty() ? "" : read_file(cached).value_or(""), own_data());
  if (!json.ok()) {
    MK_ASSIGN(const std::string text,
              program(backup.repository).read(backup.snapshot, std::string("/") + kManifestFile));
    json = api::parse_json(text, own_data());
    if (!json.ok())
      return std::move(json).error().wrap(fmt::format("the manifest of backup {}", backup.number));
    if (!cache_.empty() && make_dirs(cache_ + "/manifests", 0700).ok()) (void)write_file(cached, text, 0600);
  }
  return Manifest::from_json(*json);
}

Result<Listed> Catalog::save(const Manifest& manifest, const std::string& directory,
                             const std::string& repository, const std::string& line) const {
  const std::string text = api::to_json(manifest.to_json()) + "\n";
  MK_TRY(write_file(directory + "/" + kManifestFile, text, 0600));
  std::int64_t volumes = 0, bytes = 0;
  const std::int64_t problems = manifest.problems();
  for (const Entry& entry : manifest.entries) {
    volumes += !entry.volume.empty() && !entry.snapshot.empty() ? 1 : 0;
    bytes += std::clamp<std::int64_t>(entry.bytes, 0, std::int64_t{1} << 48);
  }
  const restic::BackupRequest request{
      directory,
      names_in(directory),
      manifest.server,
      {fmt::format("number={}", manifest.number), "time=" + manifest.time, "site=" + manifest.site,
       "cluster=" + manifest.cluster, "server=" + manifest.server, fmt::format("volumes={}", volumes),
       fmt::format("bytes={}", bytes), fmt::format("problems={}", problems), "line=" + line},
      {"--force"}};
  MK_ASSIGN(const restic::Saved saved, program(repository).backup(request));
  const Listed out{saved.snapshot,  manifest.number,  manifest.time, manifest.site,
                   manifest.server, volumes,          bytes,         problems,
                   repository,      manifest.cluster, line};
  // restic's cache would answer in place of the destination.
  const auto read = saved.unread.empty() ? Catalog(destination_, "", control_, kib_per_second_).load(out)
                                         : Result<Manifest>(Error(Reason::kInternalError, saved.unread));
  if (read.ok() && read->to_json() == manifest.to_json()) {
    if (!cache_.empty() && make_dirs(cache_ + "/manifests", 0700).ok())
      (void)write_file(cache_ + "/manifests/" + out.snapshot, text, 0600);
    return out;
  }
  // A later job may already have counted the backup of a cancelled one.
  if (!is_stopped()) MK_TRY(remove(out));
  return Error(read.ok() ? Error(Reason::kInvalid, "its manifest differs") : read.error())
      .wrap("the new backup could not be read back");
}

Result<std::map<std::string, std::string>> Catalog::snapshot_files(const std::string& repository) const {
  const std::string directory = repository + "/snapshots";
  MK_ASSIGN(const auto files, store().list(directory));
  std::map<std::string, std::string> out;
  for (const FileStore::File& file : files)
    if (restic::is_file_id(file.name)) out.emplace(file.name.substr(0, 8), directory + "/" + file.name);
  return out;
}

Result<void> Catalog::remove(const Listed& backup) const {
  MK_ASSIGN(const auto files, snapshot_files(backup.repository));
  if (files.contains(backup.snapshot)) MK_TRY(store().remove(files.at(backup.snapshot)));
  return cache_.empty() ? ok() : remove_tree(cache_ + "/manifests/" + backup.snapshot);
}

}  // namespace mk::backup
