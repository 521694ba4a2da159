#include "backup/salvage.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <optional>
#include <set>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/terminal_text.h"
#include "mk/base/utf8.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/host/walk_tree.h"
#include "mk/restic/node_job.h"
#include "mk/restic/restore_errors.h"
#include "names/kubelet.h"

namespace mk::kubelet {
namespace {

constexpr int kSalvageAttempts = 7;
constexpr std::size_t kExclusionBytesMax = 1 << 20;  // half of what the kernel allows for arguments

Error damage(const std::string& what) {
  return Error(Failure::kCorruption, "the backup is damaged: " + what);
}

// Returns the damage that `failure` shows, or else the failure that keeps restic from the repository.
Error explain_failure(const restic::Restic& program, const restic::RestoreErrors& errors, Error failure) {
  const bool lacks_metadata =
      errors.paths().empty() && restic::cause_of(failure) == restic::ErrorCause::kDamaged;
  if (!errors.is_only_damage() && !errors.lacks_blob() && !lacks_metadata) return failure;
  // The files of an unplugged disk are missing too.
  if (auto config = program.inspect({"cat", "config"}); !config.ok()) return std::move(config).error();
  if (errors.lacks_blob()) return damage("the content of a file is missing");
  if (lacks_metadata) return damage(failure.message());
  return damage("it cannot give back " + shown_path(*errors.paths().begin()));
}

// Visits each entry below `tree` with its path in the snapshot.
using PathVisitor = std::function<Result<void>(const std::string& path, int directory, const char* name,
                                               const struct stat& info)>;
Result<void> walk_download(const std::string& tree, const PathVisitor& visit) {
  const std::string root = real_path(tree);
  Result<void> out;
  std::string parent;
  ino_t parent_inode = 0;
  const int error = walk_tree(root + "/data", [&](int directory, const char* name, const struct stat& info) {
    struct stat own {};
    if (::fstat(directory, &own) != 0 || std::exchange(parent_inode, own.st_ino) != own.st_ino)
      parent = directory == AT_FDCWD ? root : real_path(descriptor_path(directory));
    if (!parent.starts_with(root)) out = Error(Reason::kInvalid, "a path of the download is too long");
    if (!out.ok()) return;
    const std::string_view base = name;
    const std::string path = parent.substr(root.size()) + "/" + std::string(base.substr(base.rfind('/') + 1));
    out = visit(to_valid_utf8(path), directory, name, info);
  });
  errno = error;
  return error == 0 ? out : sys_error("read", tree);
}

// Deletes the files that restic has not written completely, with their hard links, and the directories whose
// list of entries is lost. Returns their paths, and those of the files that restic has not begun.
Result<std::set<std::string>> remove_incomplete(const std::string& tree,
                                                const restic::RestoreErrors& errors) {
  std::set<std::string> out = errors.paths();
  std::set<ino_t> inodes;
  MK_TRY(walk_download(tree, [&](const std::string& path, int, const char*, const struct stat& info) {
    if (errors.may_concern(path)) inodes.insert(info.st_ino);
    return ok();
  }));
  const auto remove = [&](const std::string& path, int directory, const char* name,
                          const struct stat& info) -> Result<void> {
    if (!inodes.contains(info.st_ino)) return ok();
    const bool is_directory = S_ISDIR(info.st_mode);
    struct stat parent {};
    ::fstat(directory, &parent);
    out.erase(path);
    if (sys::unlinkat(directory, name, is_directory ? AT_REMOVEDIR : 0) != 0 && errno != ENOTEMPTY)
      return sys_error("remove", shown_path(path));
    out.insert(path + (is_directory ? "/" : ""));
    const timespec times[] = {parent.st_atim, parent.st_mtim};
    ::futimens(directory, times);
    return ok();
  };
  MK_TRY(walk_download(tree, remove));
  return out;
}

// There are none if they would not fit into a command line.
std::optional<std::vector<std::string>> exclusion_flags(const std::set<std::string>& paths) {
  std::vector<std::string> out;
  std::size_t bytes = 0;
  for (const std::string& path : paths)
    bytes += out.emplace_back("--exclude=" + restic::pattern_of(path)).size();
  if (bytes > kExclusionBytesMax) return std::nullopt;
  return out;
}

LostFiles summarize_losses(const std::set<std::string>& paths) {
  LostFiles out{std::ssize(paths)};
  for (const std::string& path : paths)
    if (out.names.size() < restic::kLostNamesMax) out.names.push_back(shown_path(path));
  return out;
}

}  // namespace

// restic writes to the first name in its order, which sorts each directory. If that name stays, restic
// downloads only the parts that differ.
Result<void> remove_further_links(const std::string& tree) {
  if (!file_exists(tree + "/data")) return ok();
  const auto position_of = [](std::string path) {
    std::ranges::replace(path, '/', '\0');
    return path;
  };
  std::map<ino_t, std::string> first_names;
  MK_TRY(walk_download(tree, [&](const std::string& path, int, const char*, const struct stat& info) {
    if (!S_ISREG(info.st_mode) || info.st_nlink == 1) return ok();
    std::string& first = first_names.try_emplace(info.st_ino, position_of(path)).first->second;
    first = std::min(first, position_of(path));
    return ok();
  }));
  if (first_names.empty()) return ok();
  const auto remove = [&](const std::string& path, int directory, const char* name,
                          const struct stat& info) -> Result<void> {
    const auto first = first_names.find(info.st_ino);
    if (first == first_names.end()) return ok();
    if (first->second != position_of(path))
      return sys::unlinkat(directory, name, 0) == 0 ? ok() : sys_error("remove", shown_path(path));
    first->second.clear();  // Two names that are not UTF-8 may look the same.
    return ok();
  };
  return walk_download(tree, remove);
}

Result<LostFiles> restore_whole(const restic::Restic& program, const RestoreAttempt& attempt) {
  restic::RestoreErrors errors;
  auto done = attempt(program.with_error_reader([&errors](std::string_view line) { errors.read(line); }), {});
  if (done.ok()) return LostFiles();
  return explain_failure(program, errors, std::move(done).error());
}

// A file counts as lost only if two attempts in a row fail on the same files. An outage does not repeat
// itself so exactly.
Result<LostFiles> restore_readable(const restic::Restic& program, const std::string& snapshot,
                                   const std::string& tree, const RestoreAttempt& attempt) {
  std::set<std::string> excluded, failed;
  for (int count = 0; count < kSalvageAttempts; ++count) {
    auto flags = exclusion_flags(excluded);
    if (!flags) return damage("too many files have lost their content");
    restic::RestoreErrors errors;
    const auto read_error = [&errors](std::string_view line) { errors.read(line); };
    const auto done = attempt(program.with_error_reader(read_error), std::move(*flags));
    if (done.ok()) return summarize_losses(excluded);
    const Error cause = explain_failure(program, errors, done.error());
    if (!is_damage(cause)) return cause;
    if (errors.lacks_blob()) {
      MK_ASSIGN(auto more, restic::files_without_blobs(program, snapshot));
      const std::size_t before = excluded.size();
      excluded.merge(more);
      if (excluded.size() == before) return cause;
      continue;
    }
    if (!errors.is_only_damage()) return cause;
    if (std::exchange(failed, errors.paths()) != errors.paths()) continue;
    if (failed.contains("/") || failed.contains("/data")) return damage("its list of files is lost");
    MK_ASSIGN(auto removed, remove_incomplete(tree, errors));
    // restic compares the files with the backup only in an attempt that has no error. If there can be no
    // such attempt, the files whose every part has passed its checksum are still better than none.
    excluded.merge(removed);
    if (!exclusion_flags(excluded)) return summarize_losses(excluded);
  }
  return Error(Reason::kServiceUnavailable,
               "each attempt fails on other files, so the destination is unreliable");
}

bool is_damage(const Error& error) {
  return error.is(Failure::kCorruption);
}

std::string shown_path(std::string_view path) {
  if (path == "/" || path == "/data") return "its list of files";
  if (path.starts_with("/data/")) path.remove_prefix(6);
  const std::string line = replace_all(replace_all(terminal_text(path), "\n", "\\n"), "\t", "\\t");
  return line.size() <= restic::kLostNameMax ? line
                                             : "..." + std::string(utf8_tail(line, restic::kLostNameMax - 3));
}

}  // namespace mk::kubelet
