#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/object.h"

// The record of a mirrored volume, which says which of its two copies are current. All pure.
namespace mk::api::mirror {

inline constexpr std::string_view kProvisioner = "mk.io/mirrored", kClassName = "mirrored";
// Annotation of a PersistentVolume: the record, as JSON. Also the finalizer that waits for the nodes.
inline constexpr std::string_view kRecord = "mk.io/mirror";
// Annotation of that volume, which each restore or reset of the store changes. It is not a part of the
// record, because nodes of earlier releases would drop it there.
inline constexpr std::string_view kLineage = "mk.io/mirror-lineage";
// Labels of that volume: the node of each copy. A node may read and patch the volumes that name it.
inline constexpr std::array<std::string_view, 2> kNodeLabels{"mk.io/mirror-node-0", "mk.io/mirror-node-1"};
// Label of a Node, "true": it has the kernel module and its tools.
inline constexpr std::string_view kCapable = "mk.io/mirrored-volumes";
// Each volume is mounted in a directory of its name below this one.
inline constexpr std::string_view kMountRoot = "/run/mk-mirror";

inline constexpr int kVolumesMax = 500, kPortBefore = 10300;
inline constexpr std::int64_t kBytesMax = std::int64_t{4} << 40;

enum class State {
  kCurrent,   // It has every acknowledged write.
  kOutdated,  // It may lack some, and is not mounted until it has caught up.
  kFenced,    // It is outdated, and its node has not yet confirmed that it has stopped using it.
  kWaiting,   // It is outdated, and its node asks for a connection.
  kJoining,   // It is outdated, and may be connected. It then gets the writes that its peer's disk refuses.
};

// What a node has last seen of its copy.
enum class Disk {
  kUnknown,
  kMissing,       // The node lacks its files.
  kFailed,        // It cannot be created or attached.
  kInconsistent,  // It is new, or a resynchronization has not ended.
  kConsistent,    // It holds a state of the past or of the present.
  kUpToDate,
  kRemoved,  // The node has deleted it with its volume.
};

struct Report {
  Disk disk = Disk::kUnknown;
  int percent = -1;  // of a resynchronization that this copy receives; -1: none runs
  std::string problem = {};
  bool operator==(const Report&) const = default;
};

struct Copy {
  std::string node = {};  // "": the volume has only one copy
  std::string id = {};    // A later copy on the same node has another.
  State state = State::kOutdated;
  std::string since = {};  // the time at which it became outdated
  // The node writes the rest. The key is public, and empty until the node has created the copy.
  std::string key = {}, address = {};
  Report report = {};

  bool is_current() const { return state == State::kCurrent; }
  // Its peer may lack a write that it has.
  bool is_needed() const { return is_current() || state == State::kJoining; }
  bool operator==(const Copy&) const = default;
};

struct Record {
  int slot = 0;               // selects the device and the port; 0: the controller has not assigned one yet
  std::int64_t sequence = 0;  // Every write of a node raises it, so that the store compares each one.
  std::string primary = {};   // the node that may mount the volume
  std::int64_t bytes = 0;     // the size to which the file system has been grown
  std::array<Copy, 2> copies = {};

  int port() const { return kPortBefore + slot; }
  // The index of that node's copy.
  std::optional<std::size_t> index_of(std::string_view node) const;
  // Where a pod may run: on the primary, or else at any current copy.
  std::vector<std::string> usable_nodes() const;
  bool operator==(const Record&) const = default;
};

std::string to_text(const Record& record);
// nullopt unless the text is a record with a current copy.
std::optional<Record> parse_record(std::string_view text);
// nullopt for other volumes, and for a local-path volume that is still being converted.
std::optional<Record> record_of(const Object& volume);

// The volume with this record and its labels.
Object with_record(const Object& volume, const Record& record);
// The record of an empty volume, whose first copy is on that node.
Record new_record(std::string_view node);
Copy new_copy(std::string_view node);
// The PersistentVolume with the source, the finalizer and the annotations of a mirrored one.
Object as_mirrored(const Object& volume);

// Whether the node may change the record in this way.
bool may_write(const Record& before, const Record& after, std::string_view node);

// The record in which that node's copy is the only one, whatever it lacks.
Result<Record> recovered(Record record, std::string_view node);

// The record for a store that has gone back in time: either copy may since have taken over, so both are
// needed.
Record after_reset(Record record);

// The size of the device for a volume's capacity.
std::int64_t device_bytes(const Object& volume);

// "Current", "Outdated", "Syncing 40%" or "Missing".
std::string describe(const Copy& copy);

}  // namespace mk::api::mirror
