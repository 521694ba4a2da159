#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/quorum/links.h"
#include "mk/rt/clock.h"
#include "mk/rt/random.h"
#include "mk/store/disk.h"
#include "mk/store/state_machine.h"
#include "mk/store/store.h"

// The cluster store: the store door over Raft. One server is a cluster of one voter and runs the same code.
namespace mk::quorum {

struct Member {
  enum class Role { kVoter, kLearner };
  Peer peer;
  Role role = Role::kVoter;
};

struct Timing {
  rt::Duration election = std::chrono::milliseconds(500), heartbeat = std::chrono::milliseconds(100);
};

struct Options {
  std::string dir;      // log/, state.db, snapshots/ inside; made if missing
  std::string cluster;  // id of the cluster; a directory or frame of another is refused
  ServerId id = 0;
  // For a new directory only. Not empty: the first members of a new cluster. Empty: wait to be added by a
  // leader.
  std::vector<Member> founders;
  Timing timing;
  rt::Duration lazy_delay = std::chrono::seconds(30);
  // Bytes of log entries kept in memory for servers that lag; one that lacks older ones gets a snapshot.
  std::size_t log_cache = 8 << 20;
  // The size of a file that is given up when the disk is full, so that deletions and updates still pass.
  std::uint64_t disk_reserve = 0;
};

// What the process gives: time, chance, disk, threads and wires.
struct Doors {
  rt::Loop& loop;
  rt::Clock& clock;
  rt::Random& random;
  store::Disk& disk;
  Links& links;
  std::function<std::unique_ptr<store::Worker>(const char* name)> make_worker;
  std::shared_ptr<void> kept = {};  // lives as long as the store; may be empty
};

struct Status {
  ServerId leader = 0;  // 0: none known
  std::uint64_t term = 0, applied = 0, committed = 0;
  std::uint64_t last_term = 0, last_index = 0;  // of the last entry in its log
  bool leading = false;                         // and every entry of earlier terms is applied: may decide
  bool rebuilding = false;   // it has lost its log, and does not vote until it has caught up
  bool lacks_state = false;  // it has its log and votes, and waits for the leader's state
  std::vector<Member> members;
  std::vector<ServerId> differing;  // have another state than the others, and have ended for it
};

// For metrics: counts since this process began, and how far behind the others are.
struct Figures {
  std::uint64_t leader_changes = 0;                     // another server leads
  std::uint64_t proposals = 0;                          // log entries that this server has proposed
  std::uint64_t durable_commits = 0, lazy_commits = 0;  // decided here
  struct Lag {
    ServerId server = 0;
    std::uint64_t entries = 0;  // of the log that it has not yet stored, as far as is known
    std::uint64_t stored = 0;   // the index of the last entry that it has stored
  };
  std::vector<Lag> lags;       // of the others, while this server leads
  std::uint64_t stored = 0;    // the index of the last entry that this server has stored
  bool log_full = false;       // the log takes no entries for lack of space
  bool state_damaged = false;  // while there are other voters; a restart repairs it
  // What the state was after this log entry (0: not known yet); the same on every server.
  std::uint64_t hashed_index = 0, hash = 0;
};

class ReplicatedStore : public store::Store {
 public:
  virtual Status status() const = 0;
  virtual Figures figures() const = 0;
  // Called on every change of who leads; controllers run where `leading`.
  virtual void set_leading_changed(std::function<void(bool leading)> changed) = 0;

  // Called when other servers have become members, or are none any more.
  virtual void set_members_changed(std::function<void()> changed) = 0;

  // Membership, one change at a time; asked of any server. kServiceUnavailable without a quorum, kConflict
  // while another change runs.
  virtual rt::Task<Result<void>> add(Peer peer) = 0;        // as a learner
  virtual rt::Task<Result<void>> promote(ServerId id) = 0;  // a learner that has caught up becomes a voter
  virtual rt::Task<Result<void>> remove(ServerId id) = 0;
  virtual rt::Task<Result<void>> transfer_leadership(
      ServerId to) = 0;  // 0: whoever is best; before a shutdown

  // A consistent copy of the state in a file, online. kConflict while another is made, also for a server that
  // fell behind. A witness needs no leader for it, and copies what it has applied.
  virtual rt::Task<Result<store::SnapshotFile>> save_snapshot(std::string path) = 0;

  // An orderly end: what is only in memory goes to the log, leadership to another server. Commits are refused
  // from here on. Without it lazy changes of the last lazy_delay may be lost, and revisions skip ahead.
  virtual rt::Task<> stop() = 0;

  // The process must end: the disk failed or the log contradicts the cluster. Called once.
  virtual void set_failed(std::function<void(Error)> failed) = 0;
};

// Recovers the log and the state, starts. Errors say what to do. Damage is repaired first; kCorruption: the
// repair would lose acknowledged writes, and nothing was changed (see reset.h).
Result<std::unique_ptr<ReplicatedStore>> open_replicated_store(Doors doors, Options options);

// The same for a cluster of one server on the real disk, with threads of its own; id and founders are given.
// It leads as soon as the loop runs: linearize() waits for that.
Result<std::unique_ptr<ReplicatedStore>> open_single_store(rt::Loop& loop, Options options);

}  // namespace mk::quorum
