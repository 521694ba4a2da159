#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "mk/api/json.h"

namespace mk::volumes {

// The kubelet's route. GET returns {"items": [ENTRY...]} for a TrashQuery, and DELETE of "/ID" below it
// purges an entry.
inline constexpr char kTrashPath[] = "/mk-trash";

inline constexpr char kTrashDirectory[] = ".mk-trash";
// Annotation of a PersistentVolume: how long its data stays in the trash.
inline constexpr std::string_view kTrashRetention = "mk.io/trash-retention";
inline constexpr std::string_view kRetentionParameter = "trashRetention";  // of a StorageClass
inline constexpr std::int64_t kDefaultRetention = std::int64_t{7} * 86400;
inline constexpr std::size_t kTrashIdSize = 14;

// The seconds of "0", "90m" or "7d".
Result<std::int64_t> parse_retention(std::string_view text);
bool is_trash_id(std::string_view text);
// Whether a component of the path could be a trash directory.
bool names_trash(std::string_view path);

enum class TrashReason { kDeleted, kMoved, kReplaced };
constexpr std::array<std::string_view, 3> names_of(TrashReason /*reason*/) {
  return {"Deleted", "Moved", "Replaced"};
}

// The data of a volume in the trash of a node.
struct TrashEntry {
  std::string id = {};  // The trash assigns it. It has only lower-case letters and digits.
  std::string volume = {}, ns = {}, claim = {};
  std::string time = {};  // RFC 3339
  TrashReason reason = TrashReason::kDeleted;
  std::string operation = {};  // the uid of the VolumeOperation that has moved or replaced the data
  std::int64_t bytes = 0;
  bool is_image = false;  // It is a copy of a mirrored volume, and no tree of files.
  api::Json volume_object = {}, claim_object = {};  // The claim's is null if the node has never seen it.
  std::int64_t inodes = 0;
  std::int64_t retention = -1;  // in seconds; -1: it does not expire
  bool is_outdated = false;     // It is a mirrored copy that may lack writes, whatever its time.
  std::string holder = {};      // the volume for which it is pinned
  int together = 0;             // the number of volumes that an operation was exchanging at that time

  static void fields(auto&& field) {
    field("id", &TrashEntry::id);
    field("volume", &TrashEntry::volume);
    field("namespace", &TrashEntry::ns);
    field("claim", &TrashEntry::claim);
    field("time", &TrashEntry::time);
    field("reason", &TrashEntry::reason);
    field("operation", &TrashEntry::operation);
    field("bytes", &TrashEntry::bytes);
    field("image", &TrashEntry::is_image);
    field("volumeObject", &TrashEntry::volume_object);
    field("claimObject", &TrashEntry::claim_object);
    field("inodes", &TrashEntry::inodes);
    field("retentionSeconds", &TrashEntry::retention);
    field("outdated", &TrashEntry::is_outdated);
    field("holder", &TrashEntry::holder);
    field("together", &TrashEntry::together);
  }
};

// Asks a node for one page. The answer has "continue", the next value of `after`, unless it is the last page.
struct TrashQuery {
  std::string id = {}, ns = {}, claim = {};  // "": any
  std::string after = {};                    // an id
  bool is_brief = false;  // The entries lack their objects, except for the mark of an ephemeral claim.

  bool matches(const TrashEntry& entry) const;
  std::string target() const;  // the route with this query
};

}  // namespace mk::volumes
