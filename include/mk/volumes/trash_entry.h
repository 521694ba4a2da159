#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "mk/api/json.h"

namespace mk::volumes {

// The kubelet's route. GET returns {"items": [ENTRY...]}, and DELETE of "/ID" below it purges an entry.
inline constexpr char kTrashPath[] = "/mk-trash";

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
  std::string operation = {};  // the VolumeOperation that has moved or replaced the data
  std::int64_t bytes = 0;
  bool is_image = false;  // It is a copy of a mirrored volume, and no tree of files.
  api::Json volume_object = {}, claim_object = {};  // The claim's is null if the node has never seen it.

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
  }
};

}  // namespace mk::volumes
