#pragma once

#include <array>
#include <string>
#include <string_view>

#include "mk/api/object.h"

// What a PersistentVolume shows of its VolumeOperation. All pure.
namespace mk::api::volume {

// Annotation of a volume: the source of its last move. That node may read the volume, to learn whether the
// entry in its trash still has a better copy.
inline constexpr std::string_view kFormerNode = "mk.io/former-node";

// Annotation of a volume: the Hold, as JSON.
inline constexpr std::string_view kOperation = "mk.io/operation";

enum class HoldMode {
  kNone,       // Pods may mount the volume.
  kIfMissing,  // Pods wait unless the node has data, which then stays.
  kReplace,    // Pods wait, and the node may replace the data.
  kMove,       // Pods wait, and the new node may put its copy in place.
  kUnknown,    // The hold is unreadable. Pods wait, and nothing else is allowed.
};
constexpr std::array<std::string_view, 5> names_of(HoldMode /*mode*/) {
  return {"none", "if-missing", "replace", "move", "unknown"};
}

struct Hold {
  std::string operation = {}, uid = {};  // Both are empty if v1.37.3+mk.3 has begun the operation.
  HoldMode mode = HoldMode::kNone;
  // The nodes of a move. After a restore on another node, `from` stays when the operation has ended.
  std::string from = {}, to = {};
  // A restore has given the volume another machine, so a directory at its path may hold other data.
  bool is_on_new_machine = false;
  // An administrator has removed the annotation mk.io/restore, which asks for a cancellation.
  bool is_withdrawn = false;
  int together = 0;  // the number of volumes that the operation replaces or moves

  bool is_active() const { return !uid.empty() || mode != HoldMode::kNone || !to.empty(); }
  bool operator==(const Hold&) const = default;

  static void fields(auto&& field) {
    field("name", &Hold::operation);
    field("uid", &Hold::uid);
    field("mode", &Hold::mode);
    field("from", &Hold::from);
    field("to", &Hold::to);
    field("newMachine", &Hold::is_on_new_machine);
    field("together", &Hold::together);
  }
};

Hold hold_of(const Object& volume);
// It also writes the annotation mk.io/restore, and the nodes of a move.
Object with_hold(const Object& volume, const Hold& hold);

// During a move: the volume belongs to its new node.
bool has_moved(const Object& volume);

// The rest of what v1.37.3+mk.3 has recorded of an operation: the snapshot as JSON, and the cluster's id.
struct ReleasedRequest {
  std::string source, cluster;
};
ReleasedRequest released_request_of(const Object& volume);

}  // namespace mk::api::volume
