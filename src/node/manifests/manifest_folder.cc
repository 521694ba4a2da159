#include "manifests/manifest_folder.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <filesystem>

#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/node/source.h"
#include "mk/rt/contain.h"

namespace mk::node {
namespace {

namespace fs = std::filesystem;

constexpr auto kLookEvery = std::chrono::seconds(15);

// Returns a mark for each file, which changes when the file is written.
Result<SetFiles> list_folder(const std::string& folder) {
  SetFiles out;
  std::error_code code;
  for (fs::recursive_directory_iterator
           at(c_string(folder), fs::directory_options::follow_directory_symlink, code),
       end;
       !code && at != end; at.increment(code)) {
    if (at->path().filename().string().starts_with('.')) at.disable_recursion_pending();
    // The name is that of a link and not of its target.
    const std::string path = at->path().lexically_relative(folder).string();
    if (!may_belong_to_set(path)) continue;
    // A link without a target is listed, so that it counts as a file that cannot be read.
    struct stat info {};
    if (sys::stat(at->path().string(), &info) == 0 && !S_ISREG(info.st_mode)) continue;
    // Files of the Nix store all have one modification time.
    out[path] =
        fmt::format("{} {} {}.{}", info.st_ino, info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  }
  if (code && file_exists(folder))
    return Error(Reason::kInternalError, fmt::format("cannot list {}: {}", folder, code.message()));
  erase_skipped(out);
  return out;
}

std::string mark_of(const std::string& folder, const std::string& values_file) {
  const auto marks = list_folder(folder);
  if (!marks.ok()) return marks.error().message();
  return marks->empty() ? "" : revision_of(*marks) + SiteValues::read(values_file).digest();
}

std::string subject_of(const std::string& path) {
  return path.empty() ? "" : "manifest " + path;
}

}  // namespace

Result<SetFiles> read_set_files(const std::string& folder) {
  MK_ASSIGN(SetFiles out, list_folder(folder));
  std::size_t bytes = 0;
  for (auto& [path, text] : out) {
    MK_ASSIGN(text, read_foreign_file(folder + "/" + path, kSetFileBytesMax));
    bytes += text.size();
    if (bytes > kSetBytesMax || out.size() > kSetFilesMax)
      return Error(Reason::kRequestEntityTooLarge,
                   fmt::format("{} has more than {} YAML and JSON files, or more than {} MiB of them", folder,
                               kSetFilesMax, kSetBytesMax >> 20));
  }
  return out;
}

Result<std::string> revision_of_directory(const std::string& path) {
  MK_ASSIGN(const SetFiles files, read_set_files(path));
  if (files.empty()) return Error(Reason::kNotFound, path + " has no YAML or JSON file");
  return revision_of(files);
}

rt::Task<> ManifestFolder::run() {
  // The first retry comes soon, because a definition may just have been made.
  rt::Backoff backoff(std::chrono::seconds(2), std::chrono::minutes(1));
  std::string seen;
  for (rt::MonoTime retry_at = rt::MonoTime::max();;) {
    const std::string mark =
        co_await pool_.run([folder = folder_, values = values_file_] { return mark_of(folder, values); });
    if (mark != seen) backoff.reset();
    if (std::exchange(seen, mark) != mark || clock_.mono() >= retry_at) {
      report((co_await rt::contain("manifests", "the directory", reconcile()))
                 .value_or({{"", "mk had an internal error"}}));
      retry_at = errors_.empty() ? rt::MonoTime::max() : clock_.mono() + backoff.next();
    } else {
      co_await reconciler_.review();
    }
    co_await clock_.sleep_until(std::min<rt::MonoTime>(retry_at, clock_.mono() + kLookEvery));
  }
}

rt::Task<FileErrors> ManifestFolder::reconcile() {
  const auto read = [folder = folder_,
                     values = values_file_]() -> Result<std::pair<std::string, ManifestSet>> {
    MK_ASSIGN(const SetFiles files, read_set_files(folder));
    return std::pair(revision_of(files), read_manifest_set(files, SiteValues::read(values)));
  };
  const auto found = co_await pool_.run(read);
  if (!found.ok()) {
    standing_ = {.origin = "directory", .problem = found.error().message()};
    co_return FileErrors{{"", found.error().message()}};
  }
  const auto& [revision, set] = *found;
  const FileErrors errors = co_await reconciler_.reconcile(set);
  standing_ = {"directory", revision, errors.empty(), first_error(errors), set.other_files()};
  workloads_ = workloads_of(set);
  if (set.files.empty())
    standing_.reset();
  else if (errors.empty())
    Log("node").info("manifests applied", "revision", revision, "files", set.files.size());
  co_return errors;
}

void ManifestFolder::report(FileErrors errors) {
  for (const auto& [path, error] : errors_)
    if (!errors.contains(path)) applying_.end(subject_of(path));
  for (const auto& [path, error] : errors) applying_.fail(error, subject_of(path));
  errors_ = std::move(errors);
}

rt::Task<std::optional<SetStanding>> ManifestFolder::standing() {
  std::optional<SetStanding> out = standing_;
  if (out && out->is_applied) out->unready = co_await unready_workloads(admin_, workloads_);
  co_return out;
}

}  // namespace mk::node
