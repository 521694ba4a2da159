#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/record.h"

// The record of a mirrored volume, which says which of its two copies are current. All pure.
namespace mk::api::mirror {

inline constexpr std::string_view kProvisioner = "mk.io/mirrored", kClassName = "mirrored";
// Annotation of a PersistentVolume: the record, as JSON. Also the finalizer that waits for the nodes.
inline constexpr std::string_view kRecord = "mk.io/mirror";
// Annotation of that volume, which each restore or reset of the store changes. It is not a part of the
// record, because nodes of earlier releases would drop it there.
inline constexpr std::string_view kLineage = "mk.io/mirror-lineage";
// Annotations of that volume with requests to its nodes: a token that asks for a comparison of the copies,
// the keep_request() that settles a difference, and a size in bytes for which each node says whether it has
// room.
inline constexpr std::string_view kVerifyRequest = "mk.io/mirror-verify", kKeepRequest = "mk.io/mirror-keep",
                                  kSizeRequest = "mk.io/mirror-size";
// Annotation of that volume: the primary, while its node is not Ready and its pods have been evicted. Its
// kernel may still replicate, so the other node would not take over by itself.
inline constexpr std::string_view kFenceRequest = "mk.io/mirror-fence";
// Labels of that volume: the node of each copy. A node may read and patch the volumes that name it.
inline constexpr std::array<std::string_view, 2> kNodeLabels{"mk.io/mirror-node-0", "mk.io/mirror-node-1"};
// Label of a Node, "true": it has the kernel module and its tools.
inline constexpr std::string_view kCapable = "mk.io/mirrored-volumes";
// Each volume is mounted in a directory of its name below this one.
inline constexpr std::string_view kMountRoot = "/run/mk-mirror";

inline constexpr int kVolumesMax = 500, kPortBefore = 10300;
inline constexpr std::int64_t kBytesMax = std::int64_t{4} << 40;
// DRBD compares and resynchronizes blocks of this size.
inline constexpr std::int64_t kBlockBytes = 4096;

// A writer drops the fields that it does not know, so a new field outside of Details needs a new version.
inline constexpr int kVersion = 1;

// What the records of all versions have in common.
struct Header {
  int version = 1, slot = 0;

  // This release neither acts on such a record nor replaces it.
  bool is_later() const { return version > kVersion; }

  static void fields(auto&& field) {
    field("version", &Header::version);
    field("slot", &Header::slot);
  }
};
Header header_of(std::string_view text);

enum class State {
  kCurrent,   // It has every acknowledged write.
  kOutdated,  // It may lack some, and is not mounted until it has caught up.
  kFenced,    // It is outdated, and its node has not yet confirmed that it has stopped using it.
  kWaiting,   // It is outdated, and its node asks for a connection.
  kJoining,   // It is outdated, and may be connected. It then gets the writes that its peer's disk refuses.
};
constexpr std::array<std::string_view, 5> names_of(State /*state*/) {
  return {"Current", "Outdated", "Fenced", "Waiting", "Joining"};
}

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
constexpr std::array<std::string_view, 7> names_of(Disk /*disk*/) {
  return {"", "Missing", "Failed", "Inconsistent", "Consistent", "UpToDate", "Removed"};
}

struct Report {
  Disk disk = Disk::kUnknown;
  int percent = -1;  // of a resynchronization that this copy receives; -1: none runs
  std::string problem = {};
  bool operator==(const Report&) const = default;

  static void fields(auto&& field) {
    field("disk", &Report::disk, record::Form::kOptional);
    field("problem", &Report::problem);
    field("percent", &Report::percent);
  }
};

enum class Verdict { kNone, kEqual, kDifferent };
constexpr std::array<std::string_view, 3> names_of(Verdict /*verdict*/) {
  return {"", "Equal", "Different"};
}

// The last comparison of the copies that has ended, and the progress of the next one.
struct Comparison {
  Verdict result = Verdict::kNone;
  std::string ended = {};
  std::string request = {};  // the value of kVerifyRequest that it has answered
  std::int64_t blocks = 0;   // that DRBD has marked; with kEqual, they have been written again since
  int damaged = -1;          // the index of the copy that is to be repaired; -1: that is not decided
  int percent = -1;          // -1: none runs
  bool operator==(const Comparison&) const = default;

  bool is_running() const { return percent >= 0; }
  bool is_repairing() const { return damaged >= 0; }
  // The result stands: neither a comparison nor a repair is about to replace it.
  bool is_final() const { return result != Verdict::kNone && !is_running() && !is_repairing(); }

  static void fields(auto&& field) {
    field("result", &Comparison::result, record::Form::kOptional);
    field("ended", &Comparison::ended);
    field("request", &Comparison::request);
    field("blocks", &Comparison::blocks);
    field("damaged", &Comparison::damaged);
    field("percent", &Comparison::percent);
  }
};

// A node's part in the comparison. The node of the first copy leads it, and asks for digests of some blocks.
struct ComparisonReport {
  Comparison comparison = {};     // of the first copy only
  std::int64_t saved_blocks = 0;  // the marked blocks of which the node has kept its version
  std::int64_t round = 0;         // of the question, or of the question that is answered
  std::vector<std::int64_t> blocks = {}, digests = {};
  // The bytes that a primary asks its peer to compare. The answer repeats the end if the peer has begun.
  std::int64_t range_start = 0, range_end = 0;
  bool operator==(const ComparisonReport&) const = default;

  static void fields(auto&& field) {
    field("comparison", &ComparisonReport::comparison);
    field("savedBlocks", &ComparisonReport::saved_blocks);
    field("round", &ComparisonReport::round);
    field("blocks", &ComparisonReport::blocks);
    field("digests", &ComparisonReport::digests);
    field("rangeStart", &ComparisonReport::range_start);
    field("rangeEnd", &ComparisonReport::range_end);
  }
};

struct CopyIdentity {
  std::string node = {}, id = {}, key = {};
  bool operator==(const CopyIdentity&) const = default;

  static void fields(auto&& field) {
    field("node", &CopyIdentity::node);
    field("id", &CopyIdentity::id);
    field("key", &CopyIdentity::key);
  }
};

// The part of a node's report that a record may lack, as one of v1.37.3+mk.3 does. The node then reports it.
struct Details {
  int sector_bytes = 0;       // 0: the node has not reported details
  std::int64_t bytes = 0;     // of its device
  std::int64_t sequence = 0;  // Files that were last known to be whole before this sequence are stale.
  std::int64_t unclean_stops = 0;
  std::int64_t asked_bytes = 0;  // the value of kSizeRequest to which has_room refers
  bool has_room = false;
  CopyIdentity later_peer = {};  // a peer that it has had after the time of a restored record
  ComparisonReport comparing = {};
  bool operator==(const Details&) const = default;

  bool is_reported() const { return sector_bytes != 0; }

  static void fields(auto&& field) {
    field("sectorBytes", &Details::sector_bytes);
    field("bytes", &Details::bytes);
    field("sequence", &Details::sequence);
    field("uncleanStops", &Details::unclean_stops);
    field("askedBytes", &Details::asked_bytes);
    field("hasRoom", &Details::has_room);
    field("laterPeer", &Details::later_peer);
    field("comparing", &Details::comparing, record::Form::kInline);
  }
};

struct Copy {
  std::string node = {};  // "": the volume has only one copy
  std::string id = {};    // A later copy on the same node has another.
  State state = State::kOutdated;
  std::string since = {};  // the time at which it became outdated
  // The node writes the rest. The key is public, and empty until the node has created the copy.
  std::string key = {}, address = {};
  Report report = {};
  Details details = {};

  CopyIdentity identity() const { return {node, id, key}; }
  bool is_current() const { return state == State::kCurrent; }
  // Its peer may lack a write that it has.
  bool is_needed() const { return is_current() || state == State::kJoining; }
  bool operator==(const Copy&) const = default;

  static void fields(auto&& field) {
    field("node", &Copy::node);
    field("id", &Copy::id);
    field("state", &Copy::state, record::Form::kRequired);
    field("since", &Copy::since);
    field("key", &Copy::key);
    field("address", &Copy::address);
    field("report", &Copy::report, record::Form::kInline);
    field("details", &Copy::details, record::Form::kInline);
  }
};

struct Record {
  int slot = 0;               // selects the device and the port; 0: the controller has not assigned one yet
  std::int64_t sequence = 0;  // Every write of a node raises it, so that the store compares each one.
  std::string primary = {};   // the node that may mount the volume
  std::int64_t bytes = 0;     // the size to which the file system has been grown
  std::array<Copy, 2> copies = {};
  int version = 1;  // The text omits the first version.

  int port() const { return kPortBefore + slot; }
  // The index of that node's copy.
  std::optional<std::size_t> index_of(std::string_view node) const;
  // Where a pod may run: on the primary, or else at any current copy.
  std::vector<std::string> usable_nodes() const;
  bool are_both_current() const { return copies[0].is_current() && copies[1].is_current(); }
  const Comparison& comparison() const { return copies[0].details.comparing.comparison; }
  bool differs() const { return are_both_current() && comparison().result == Verdict::kDifferent; }
  // The copy that knows a later peer than this record does, and waits for it.
  const Copy* copy_with_later_peer() const;
  bool operator==(const Record&) const = default;

  static void fields(auto&& field) {
    field("version", &Record::version);
    field("slot", &Record::slot, record::Form::kAlways);
    field("sequence", &Record::sequence, record::Form::kAlways);
    field("primary", &Record::primary, record::Form::kAlways);
    field("bytes", &Record::bytes, record::Form::kAlways);
    field("copies", &Record::copies, record::Form::kRequired);
  }
};

std::string to_text(const Record& record);
// nullopt unless the text is a record of this version with a current copy.
std::optional<Record> parse_record(std::string_view text);
// nullopt for other volumes, and for a local-path volume that is still being converted.
std::optional<Record> record_of(const Object& volume);

// The volume with this record and its labels. A volume with a record of a later version stays as it is.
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

// The volume with a record that the owner has chosen. Its lineage tells the nodes not to wait for later
// peers.
Object with_accepted_record(const Object& volume, const Record& record);
bool is_accepted_lineage(std::string_view lineage);

// The record of copy_with_later_peer() and that peer, both needed. Such a copy must exist.
Record with_later_peer(Record record);

// The value of kKeepRequest. It holds only for the difference that this comparison has found.
std::string keep_request(std::size_t index, const Comparison& comparison);

// The record for a store that has gone back in time: either copy may since have taken over, so both are
// needed.
Record after_reset(Record record);

// The size of the device for a volume's capacity.
std::int64_t device_bytes(const Object& volume);
std::int64_t device_bytes(std::int64_t capacity);

// "Current", "Differs", "Outdated", "Syncing 40%", "Missing" or "Failed".
std::string describe(const Record& record, const Copy& copy);

}  // namespace mk::api::mirror
