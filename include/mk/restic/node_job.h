#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "mk/net/server.h"
#include "mk/restic/cause.h"
#include "mk/rt/event.h"

// The protocol by which a server has a node run restic. The server upgrades a request to the kubelet and
// sends one NodeJob. The node sends Progress each second, a FileRequest for each access to a repository, an
// Outcome for each item, and JobEnd.
namespace mk::restic {

inline constexpr char kJobPath[] = "/mk-volumes", kJobProtocol[] = "mk-volumes.1";
inline constexpr std::size_t kFileMax = 64 << 20;  // of a repository; restic's packs have about 16 MiB
inline constexpr std::size_t kLostNamesMax = 100, kLostNameMax = 200;

// A volume, or the node's imported images.
struct JobItem {
  std::string volume = {};  // "": the images
  std::string repository = {}, password = {};
  std::string snapshot = {};     // to restore; to return if the volume still has `fingerprint`
  bool is_sparse = false;        // that snapshot has files with holes
  std::string fingerprint = {};  // of the data in that snapshot
  std::string trash_entry = {};  // to restore instead of a snapshot
  std::int64_t bytes = 0;        // of that data
  // Only for kExamine.
  std::string directory = {};  // where `bytes` must fit; without it, the node measures the volume
  std::vector<std::string> images = {};
  std::string path = {};  // a path on the node to describe
  bool finds_files = false,
       dates_files = false;  // They ask only for the volume's `has_files`, and its `changed`.
  // Only for kSave: how much of the volume the destination has already.
  std::int64_t saved_bytes = 0;

  static void fields(auto&& field) {
    field("volume", &JobItem::volume);
    field("repository", &JobItem::repository);
    field("password", &JobItem::password);
    field("snapshot", &JobItem::snapshot);
    field("sparse", &JobItem::is_sparse);
    field("fingerprint", &JobItem::fingerprint);
    field("trashEntry", &JobItem::trash_entry);
    field("bytes", &JobItem::bytes);
    field("directory", &JobItem::directory);
    field("images", &JobItem::images);
    field("path", &JobItem::path);
    field("findsFiles", &JobItem::finds_files);
    field("datesFiles", &JobItem::dates_files);
    field("savedBytes", &JobItem::saved_bytes);
  }
};

struct NodeJob {
  enum class Action {
    kSave,
    kSaveUnused,  // saves a volume only if no pod uses it
    kDownload,    // prepares a restore, and leaves the volume as it is
    kRestore,
    kDiscard,  // gives up the source of a move, or the copy of a cancelled one
    kExamine,  // for a plan; it changes nothing
    kSample,   // restores some files into scratch space, and compares them
  };
  Action action = Action::kSave;
  std::vector<JobItem> items = {};
  bool is_direct = false;  // the node is the server's own, and reaches the destination itself
  std::string tag = {};
  std::int64_t pause_seconds = 0, kib_per_second = 0;  // a rate of 0 is unlimited
  bool spares_trash = false;                           // A download keeps the reserve of an empty trash too.
  std::int64_t seconds = 0, memory_mib = 0;  // the limits of a kSave; 0: any time, and half of the memory
  std::string destination = {};              // of a direct job; it must be one of that server's settings
  bool is_partial = false;                   // A download leaves out the files that are damaged.
  std::int64_t room = 0;                     // the bytes that a kSave may add to the destination; 0: unknown

  // The action is sent as a number.
  static void fields(auto&& field) {
    field("items", &NodeJob::items);
    field("direct", &NodeJob::is_direct);
    field("tag", &NodeJob::tag);
    field("pauseSeconds", &NodeJob::pause_seconds);
    field("kibPerSecond", &NodeJob::kib_per_second);
    field("sparesTrash", &NodeJob::spares_trash);
    field("seconds", &NodeJob::seconds);
    field("memoryMiB", &NodeJob::memory_mib);
    field("destination", &NodeJob::destination);
    field("partial", &NodeJob::is_partial);
    field("room", &NodeJob::room);
  }
};

struct Progress {
  std::string volume;
  std::int64_t done = 0, total = 0;
};

struct Outcome {
  std::string volume;
  std::string error = {};
  std::vector<std::string> users = {};  // the uids of the pods that must end first
  std::string snapshot = {};            // "": there was nothing to save
  std::string base = {};                // the parent of the next backup
  std::string inconsistency = {};       // why the snapshot is not of one instant
  std::string fingerprint = {};
  std::int64_t bytes = 0, added = 0, paused_ms = 0;
  bool is_sparse = false;
  std::vector<std::string> missing_images = {}, imported_images = {};
  bool has_no_trash = false;  // The volume's retention is 0.
  // The files that a partial download has left out, and the names of the first of them.
  std::int64_t lost_count = 0;
  std::vector<std::string> lost_files = {};
  std::string defect = {};   // what a sample has shown; an error only means that none could be taken
  std::string warning = {};  // why the snapshot may be hard to restore
  // These describe `error`, or else `inconsistency`.
  ErrorCause cause = ErrorCause::kNone;
  std::string summary = {};  // the text without the commands and the output of hooks, if it has any
  std::vector<std::string> mounts = {};  // the other file systems in the volume, relative to it
  // These describe the item's `path`.
  std::string real_path = {};
  bool is_directory = false, has_files = false;
  std::string changed = {};  // the time of the last change in a volume

  static Outcome failure(std::string volume, const Error& error) {
    return {.volume = std::move(volume), .error = error.message(), .cause = cause_of(error)};
  }

  static void fields(auto&& field) {
    field("volume", &Outcome::volume);
    field("error", &Outcome::error);
    field("users", &Outcome::users);
    field("snapshot", &Outcome::snapshot);
    field("base", &Outcome::base);
    field("inconsistency", &Outcome::inconsistency);
    field("fingerprint", &Outcome::fingerprint);
    field("bytes", &Outcome::bytes);
    field("added", &Outcome::added);
    field("pausedMs", &Outcome::paused_ms);
    field("sparse", &Outcome::is_sparse);
    field("missingImages", &Outcome::missing_images);
    field("importedImages", &Outcome::imported_images);
    field("noTrash", &Outcome::has_no_trash);
    field("lostCount", &Outcome::lost_count);
    field("lostFiles", &Outcome::lost_files);
    field("defect", &Outcome::defect);
    field("warning", &Outcome::warning);
    field("cause", &Outcome::cause);
    field("summary", &Outcome::summary);
    field("mounts", &Outcome::mounts);
    field("realPath", &Outcome::real_path);
    field("isDirectory", &Outcome::is_directory);
    field("hasFiles", &Outcome::has_files);
    field("changed", &Outcome::changed);
  }
};

// A request of restic's REST protocol. The path is "REPOSITORY/config", "REPOSITORY/TYPE/" or
// "REPOSITORY/TYPE/NAME".
struct FileRequest {
  std::string method, path, range, body;
};
struct FileResponse {
  int status = 200;
  std::string body = {};
};
struct JobEnd {
  std::string error;
};

using JobMessage = std::variant<NodeJob, Progress, Outcome, FileRequest, FileResponse, JobEnd>;

// A message is a line of JSON and the body whose size that line gives. Received texts and bodies are bounded.
class JobChannel {
 public:
  explicit JobChannel(std::unique_ptr<net::RawStream> stream) : stream_(std::move(stream)) {}
  ~JobChannel() { stream_->close(); }
  JobChannel(const JobChannel&) = delete;
  JobChannel& operator=(const JobChannel&) = delete;

  // Several tasks may send at once. After a send was cancelled, all others fail.
  rt::Task<Result<void>> send(JobMessage message);
  rt::Task<Result<JobMessage>> receive();

 private:
  rt::Task<Result<void>> fill();

  std::unique_ptr<net::RawStream> stream_;
  std::string input_;
  bool is_sending_ = false, is_broken_ = false;
  rt::Event sent_;
};

}  // namespace mk::restic
