#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "mk/api/mirror.h"
#include "mk/rt/task.h"

// What a node does next with its copy of a mirrored volume. Pure; README.md gives the reasons.
namespace mk::mirror {

using api::mirror::Record;

// A frozen primary that cannot write the record stops its pods after the first time. Its peer takes over
// after the second. An outdated copy has the third to connect. No acknowledged write depends on any of them.
inline constexpr std::chrono::seconds kStopAfter(15), kTakeOverAfter(25), kJoinWithin(10);

// DRBD's disk states that last. kNone is Diskless or Failed, and for a peer also Unknown.
enum class DiskState { kNone, kInconsistent, kOutdated, kConsistent, kUpToDate };
enum class Connection { kStandAlone, kConnecting, kConnected };

struct Device {
  bool is_primary = false;
  bool is_frozen = false;
  DiskState disk = DiskState::kNone;
  Connection connection = Connection::kStandAlone;
  // The last three are of a connected peer.
  bool is_peer_primary = false;
  DiskState peer_disk = DiskState::kNone;
  int percent = -1;  // of a resynchronization from it

  bool is_connected() const { return connection == Connection::kConnected; }
  // Every write reaches both disks.
  bool is_mirrored() const {
    return is_connected() && disk == DiskState::kUpToDate && peer_disk == DiskState::kUpToDate;
  }
};

struct Observation {
  std::string key = {};  // the public key of the copy's files; "": the node lacks them
  std::string address = {};
  std::optional<Device> device = {};
  bool has_other_peer = false;  // the device's connection is not to the record's peer
  // Since the disk was attached and the store was last reset, a handshake or the record has shown that it has
  // all of its peer's writes.
  bool is_verified = false;
  bool is_wanted = false;  // by a pod or a backup
  bool is_mounted = false;
  bool is_busy = false;  // a mount or an unmount has not ended
  std::string problem = {};
  std::string now = {};
  bool is_truncated = false;  // the files have a key, and lack a part of the data or the metadata
  rt::Duration frozen_for = {}, unmirrored_for = {}, connecting_for = {};
};

// Gives each observation its durations.
class Stopwatch {
 public:
  void measure(Observation& seen, rt::MonoTime now);

 private:
  std::optional<rt::MonoTime> frozen_since_, unmirrored_since_, connecting_since_;
};

// What the API says of the copy.
struct Assignment {
  enum class Kind {
    kUnknown,   // No server has answered yet.
    kKept,      // `record.copies[index]` is this copy.
    kDeleted,   // The same, and the volume's data is to be deleted.
    kLeftOver,  // No volume has this copy.
  };
  Kind kind = Kind::kUnknown;
  Record record = {};
  std::size_t index = 0;
};

using Kind = Assignment::Kind;

enum class Action {
  kNone,
  kCreate,  // an empty copy, which its peer fills
  kFormat,  // the first copy
  kAttach,
  kVerify,
  kUnverify,
  kConnect,
  kConnectAsSource,  // becomes primary for a moment first, so that DRBD sees this copy as the newer one
  kDisconnect,
  kPromote,
  kPromoteAlone,
  kResume,
  kMount,
  kUnmount,
  kDemote,
  kAbort,     // kills the volume's users, fails their I/O and removes the device
  kSetAside,  // keeps the files as a copy that no volume has
  kRemove,
};

// The action follows only if the store has accepted the record as the successor of the assignment's.
struct Step {
  Action action = Action::kNone;
  std::optional<Record> write = {};
};

Step decide(const Assignment& assignment, const Observation& seen);

}  // namespace mk::mirror
