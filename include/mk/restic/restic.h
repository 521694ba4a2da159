#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "mk/restic/cause.h"

namespace mk::restic {

struct Repository {
  std::string location, password;
  std::vector<std::string> flags = {};
  std::vector<std::string> variables = {};  // "NAME=value"; secrets belong here, not among the flags
};

// The state that a task shares with the thread that works for it.
struct Control {
  std::atomic<bool> stop = false;
  std::atomic<std::int64_t> done = 0, total = 0;  // bytes of the running backup or restore
  std::atomic<std::int64_t> memory_max = 0;       // bytes for restic; 0: no limit
};

// Stops the threads of a task when that task ends or is cancelled.
class ControlScope {
 public:
  ControlScope() = default;
  ~ControlScope() { control_->stop = true; }
  ControlScope(const ControlScope&) = delete;
  ControlScope& operator=(const ControlScope&) = delete;
  const std::shared_ptr<Control>& get() const { return control_; }

 private:
  const std::shared_ptr<Control> control_ = std::make_shared<Control>();
};

// A directory that others may write to. restic sees it at `mount_point`, in a mount namespace of its own,
// where the kernel follows no link and opens no device. That requires can_confine().
struct Confined {
  int directory = -1;  // -1: none
  std::string mount_point = {};
  bool is_writable = false;
};
bool can_confine();

struct BackupRequest {
  std::string directory;  // the paths are relative to it
  std::vector<std::string> paths;
  std::string host;  // the default parent is the newest snapshot with this host and these paths
  std::vector<std::string> tags;
  std::vector<std::string> flags = {};
  Confined confined = {};
};

struct Saved {
  std::string snapshot;
  std::int64_t bytes = 0, added = 0;
  std::string unread;  // the first error about a file that the snapshot lacks; "": it has all
};

struct Snapshot {
  std::string id;  // the first eight digits, as all ids of this module
  std::vector<std::string> tags;

  std::string tag(std::string_view name) const;  // the value of "name=value"
};

// A file of any type in a snapshot. Invalid UTF-8 in its path is replaced.
struct Node {
  std::string path = {}, type = {}, time = {};  // The types include "file", "dir" and "symlink".
  std::int64_t size = 0, mode = 0, user = 0, group = 0;

  static void fields(auto&& field) {
    field("path", &Node::path);
    field("type", &Node::type);
    field("mtime", &Node::time);
    field("size", &Node::size);
    field("mode", &Node::mode);
    field("uid", &Node::user);
    field("gid", &Node::group);
  }
};

bool is_snapshot_id(std::string_view text);

// The minor number of the installed release, such as 14 for 0.14.0. The error says what to install. Blocking.
Result<int> installed_version();
inline constexpr int kSparseVersion = 15;  // Earlier releases fill the holes of the files that they restore.

// Runs the machine's restic on one repository, at low priority. The program ends with the calling process.
// All methods block, and their errors have an ErrorCause. kUnauthorized: the password is wrong. kConflict:
// another program has locked the repository. kTimeout: restic was stopped or killed.
class Restic {
 public:
  Restic(Repository repository, std::string cache, std::shared_ptr<Control> control)
      : repository_(std::move(repository)), cache_(std::move(cache)), control_(std::move(control)) {}

  Result<void> init() const;
  Result<Saved> backup(const BackupRequest& request) const;
  // It succeeds only after restic has read the written files back, and has compared them with the snapshot.
  // `why_stop` is called five times a second, and ends restic by returning a cause.
  Result<void> restore(const std::string& snapshot, const std::string& target,
                       std::vector<std::string> flags = {}, const Confined& confined = {},
                       std::function<std::string()> why_stop = nullptr) const;
  // restic leaves out the snapshots that it cannot read, and still succeeds.
  Result<std::vector<Snapshot>> snapshots() const;
  Result<std::string> read(const std::string& snapshot, const std::string& path) const;
  // Visits `path` and what it contains. A path that does not exist is no error.
  Result<void> list(const std::string& snapshot, const std::string& path, bool is_recursive,
                    const std::function<void(const Node&)>& visit) const;
  // Passes on a file, or a directory as a tar archive. Success does not prove that the archive is whole, so
  // the caller compares it with list().
  Result<void> dump(const std::string& snapshot, const std::string& path,
                    std::function<void(std::string_view bytes)> write) const;
  // Visits the paths that `to` has added, or whose content or type differs. Invalid UTF-8 in them is
  // replaced.
  Result<void> diff(const std::string& from, const std::string& to,
                    const std::function<void(std::string_view path)>& visit) const;
  // Deletes the data that no snapshot needs. Without `repacks`, it needs almost no room, and frees less.
  Result<void> prune(bool repacks) const;
  // Checks the structure, and reads a part of the data, such as "3/10", or none. kInvalid: it has found
  // damage.
  Result<void> check(const std::string& part) const;
  // Makes the index agree with the packs that exist.
  Result<void> rebuild_index() const;

  // Runs a command that only reads, without a lock. Its output goes to `read_line`, or else is returned.
  using LineReader = std::function<void(std::string_view line)>;
  Result<std::string> inspect(std::vector<std::string> arguments, LineReader read_line = nullptr) const;
  // A copy that also passes each line of restic's standard error to `read_error`.
  Restic with_error_reader(LineReader read_error) const;

 private:
  struct Call;
  Result<std::string> run(const Call& call) const;

  Repository repository_;
  std::string cache_;  // "": none
  std::shared_ptr<Control> control_;
  LineReader read_error_ = nullptr;
};

}  // namespace mk::restic
