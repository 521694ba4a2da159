#include "restoring/claim_reading.h"

#include <fmt/core.h>

#include "destination/ledger.h"
#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/host/relative_path.h"
#include "operations/restore.h"

namespace mk::backup {
namespace {

constexpr std::size_t kSpecialNamesMax = 1000, kFileNameMax = 1024;

struct SavedClaim {
  std::string ns, claim, time;

  static void fields(auto&& field) {
    field("namespace", &SavedClaim::ns);
    field("claim", &SavedClaim::claim);
    field("time", &SavedClaim::time);
  }
};

template <class Record>
void write_line(const ByteSink& write, const Record& record) {
  write(api::to_json(api::record::encode(record)) + "\n");
}

ClaimCopy copy_of(const Entry& entry, std::int64_t number) {
  const char* state = entry.snapshot.empty()         ? "missing"
                      : !entry.error.empty()         ? "failed"
                      : !entry.inconsistency.empty() ? "inconsistent"
                                                     : "consistent";
  return {
      number,      entry.time, entry.bytes, state, entry.error.empty() ? entry.inconsistency : entry.error,
      entry.volume};
}

Result<void> write_claims(const AllBackups& all, const ByteSink& write) {
  std::set<std::string> shown;
  for (const auto& [catalog, backup] : all.backups) {
    // The history of a claim names the backups that cannot be read.
    const Manifest manifest = catalog.load(backup).value_or(Manifest());
    for (const auto* list : {&manifest.entries, &manifest.deleted})
      for (const Entry& entry : *list)
        if (!entry.claim_object.is_null() && !entry.snapshot.empty() &&
            shown.insert(entry.ns + "/" + entry.claim).second)
          write_line(write, SavedClaim{entry.ns, entry.claim, entry.time});
  }
  return ok();
}

Result<void> write_history(const AllBackups& all, const std::vector<DestinationRecord>& records,
                           const ReadRequest& request, const ByteSink& write) {
  std::set<std::string> shown;
  for (const auto& [catalog, backup] : std::vector(all.backups.rbegin(), all.backups.rend())) {
    if (!backup.fits({request.number, request.until})) continue;
    const auto manifest = catalog.load(backup);
    if (!manifest.ok()) {
      write_line(write, ClaimCopy{backup.number, backup.time, 0, "unreadable", manifest.error().message()});
      continue;
    }
    // Each later backup has the last copy of a deleted claim too.
    for (const auto* list : {&manifest->entries, &manifest->deleted})
      for (const Entry& entry : *list)
        if (entry.ns == request.ns && entry.claim == request.claim && !entry.claim_object.is_null() &&
            (shown.insert(entry.snapshot).second || list == &manifest->entries)) {
          ClaimCopy copy = copy_of(entry, backup.number);
          if (list == &manifest->deleted)
            copy.why = "its claim was deleted, and --at " + entry.time + " selects it";
          if (const Damage* damage = damage_in(records, backup.number, entry);
              damage != nullptr && !entry.snapshot.empty()) {
            copy.state = "damaged";
            copy.why = describe_damage(*damage);
          }
          write_line(write, copy);
        }
  }
  if (!shown.empty()) return ok();
  return Error(Reason::kNotFound, fmt::format("no backup has the claim {}/{}{}{}", request.ns, request.claim,
                                              all.notes.empty() ? "" : "; ", join(all.notes, "; ")));
}

// One file or directory in the snapshot of a volume.
struct SavedPath {
  restic::Restic program;
  std::string snapshot;
  std::string root, path;  // of the volume and of the file, in the snapshot

  Error not_found() const {
    return Error(Reason::kNotFound, "this backup of the claim has no " + path.substr(root.size()));
  }

  Result<void> write_listing(const ByteSink& write) const {
    bool is_found = false;
    MK_TRY(program.list(snapshot, path, false, [&](restic::Node node) {
      is_found = is_found || node.path == path;
      if (node.path == path ? node.type == "dir" : !node.path.starts_with(path + "/")) return;
      node.path.erase(0, root.size());
      node.mode &= 0777;  // Go keeps the type in the other bits.
      write_line(write, node);
    }));
    return is_found ? ok() : not_found();
  }

  // Unlike a dump, a listing fails if a subdirectory cannot be read.
  Result<void> write_contents(const ByteSink& write) const {
    Contents contents;
    restic::Node own;
    MK_TRY(program.list(snapshot, path, true, [&](const restic::Node& node) {
      if (node.path == path) own = node;
      if (node.path != path && !node.path.starts_with(path + "/")) return;
      if (node.type == "file") {
        ++contents.files;
        contents.bytes = std::min(contents.bytes + std::clamp<std::int64_t>(node.size, 0, 1LL << 60),
                                  std::int64_t{1} << 60);
      } else if (node.type == "dir") {
        contents.directories += node.path == path ? 0 : 1;
      } else if (node.type != "symlink") {
        ++contents.special_files;
        if (node.path.rfind('/') == path.size() && contents.special_names.size() < kSpecialNamesMax)
          contents.special_names.push_back(node.path.substr(path.size() + 1, kFileNameMax));
      }
    }));
    if (own.type.empty()) return not_found();
    if (own.type != "file" && own.type != "dir")
      return Error(Reason::kInvalid, fmt::format("{} is a {}, and only files and directories are downloaded",
                                                 path.substr(root.size()), own.type));
    contents.is_directory = own.type == "dir";
    contents.is_executable = (own.mode & 0100) != 0;
    contents.time = own.time;
    write_line(write, contents);
    return program.dump(snapshot, path, write);
  }
};

// Chooses the copy that a restore of the claim would take, and announces it.
rt::Task<Result<SavedPath>> choose_saved_path(const Run& run, ReadRequest request, ByteSink write) {
  const auto inside = host::RelativePath::parse(request.path);
  if (!inside.ok()) co_return Error(Reason::kInvalid, "the path " + inside.error().message());
  const volumes::OperationSpec spec{.type = volumes::OperationType::kRestore,
                                    .ns = request.ns,
                                    .claim = request.claim,
                                    .number = request.number,
                                    .until = request.until};
  MK_CO_ASSIGN(const ChosenBackup chosen, co_await choose_saved(run, spec));
  const Entry& entry = chosen.manifest.entries.front();
  MK_CO_ASSIGN(const Catalog catalog, co_await open_catalog_with(run, entry));
  ClaimCopy copy = copy_of(entry, chosen.manifest.number);
  copy.notes = chosen.notes;
  copy.notes.insert(copy.notes.end(), chosen.doubts.begin(), chosen.doubts.end());
  write_line(write, copy);  // The stream is empty, so this does not block.
  const std::string root = std::string("/") + kVolumeRoot;
  co_return SavedPath{catalog.program(entry.repository), entry.snapshot, root,
                      inside->components().empty() ? root : root + "/" + inside->text()};
}

}  // namespace

rt::Task<Result<void>> read_claim(const Run& run, ReadRequest request, ByteSink write) {
  if (request.verb == "claims") {
    MK_CO_ASSIGN(const AllBackups all, co_await find_backups(run, 0));
    co_return co_await run.blocking([all, write] { return write_claims(all, write); });
  }
  if (request.ns.empty() || request.claim.empty())
    co_return Error(Reason::kInvalid, "name a claim as NAMESPACE/NAME");
  if (request.verb == "history") {
    MK_CO_ASSIGN(const AllBackups all, co_await find_backups(run, request.number));
    MK_CO_ASSIGN(const auto records, co_await read_records(run, false));
    co_return co_await run.blocking(
        [all, records, request, write] { return write_history(all, records, request, write); });
  }
  const bool lists = request.verb == "ls";
  if (!lists && request.verb != "get")
    co_return Error(Reason::kInvalid, "this server cannot read backups in that way");
  MK_CO_ASSIGN(const SavedPath saved, co_await choose_saved_path(run, request, write));
  co_return co_await run.blocking(
      [saved, lists, write] { return lists ? saved.write_listing(write) : saved.write_contents(write); });
}

}  // namespace mk::backup
