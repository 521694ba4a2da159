#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/quorum/replicated_store.h"

// The one health state of each server. Everything that chooses a server reads it.
namespace mk::quorum {

// The conditions that hold for a server. A healthy server has none.
struct Health {
  // The values are sent to other servers. A release ignores those that it does not know.
  enum Condition : std::uint32_t {
    kSilent = 1 << 0,      // it does not answer the leader
    kStalled = 1 << 1,     // it answers the leader, but stores no entries
    kNoLeader = 1 << 2,    // it has had no contact with a leader for longer than an election takes
    kLogFull = 1 << 3,     // its log takes no entries
    kDiskLow = 1 << 4,     // it would refuse new objects as the leader
    kRebuilding = 1 << 5,  // it gets its log or its state from the leader
    kStarting = 1 << 6,    // its API is not open yet
    kSafeMode = 1 << 7,    // it would run no controllers or no scheduler as the leader
    kDamaged = 1 << 8,     // it cannot send its state to a server that needs it
    kSlow = 1 << 9,        // its disk lags behind a quorum, or its timers are late
  };
  std::uint32_t conditions = 0;
  bool leader = false, witness = false;

  bool operator==(const Health&) const = default;
  bool has(std::uint32_t any) const { return (conditions & any) != 0; }
  // It can answer consistent reads. A leader has all entries, even if it cannot add any.
  bool serves() const {
    return !witness && !has(kSilent | kStalled | kNoLeader | kStarting | (leader ? 0U : kLogFull));
  }
  // It votes and stores entries, so it counts for a quorum.
  bool stores() const { return !has(kSilent | kStalled | kNoLeader | kLogFull | kRebuilding); }
  // One sentence for each condition.
  std::vector<std::string> problems() const;
};

// What one server knows about the health of all servers. It does no I/O and reads no clock.
//
// A server reports its own conditions to the others, and the leader adds what it observes of each follower.
// Reports are repeated while they name a condition, and expire otherwise. A healthy cluster therefore sends
// none, and a server of a release without reports is judged only by the leader's observations.
//
// Durations are counted in ticks, so a server that was paused does not blame the others for that time.
class ClusterHealth {
 public:
  static constexpr auto kTick = std::chrono::milliseconds(250);

  class Environment {
   public:
    virtual ~Environment() = default;
    virtual Status status() const = 0;
    virtual Figures figures() const = 0;
    // Those of kDiskLow, kStarting and kSafeMode that hold for this server.
    virtual std::uint32_t local_conditions() const = 0;
    // As in PeerLinks.
    virtual bool connected(ServerId id) const = 0;
    virtual void send(ServerId to, SharedBytes frame) = 0;
  };

  ClusterHealth(ServerId self, Environment& environment) : self_(self), environment_(environment) {}

  // Call it with every frame from another server. A report is of no use to the store.
  enum class Frame { kReport, kOther };
  Frame receive(ServerId from, std::string_view frame);
  // Call it every kTick, unless alone(), with the time by which this call is late.
  void tick(rt::Duration late = {});
  // Sends the report without waiting for the next tick.
  void publish();

  // The only server of a cluster has no conditions, because no other could take its place.
  bool alone() const;
  Health of(ServerId id) const;
  // A voter that would lead better than this leader, or 0. After naming one, it names none for a while.
  ServerId take_successor();
  // This server's state is damaged, and the others can do without it while a restart repairs that.
  bool should_restart() const;

 private:
  using Report = std::map<ServerId, std::uint32_t>;  // only servers with conditions
  // The integers count ticks.
  struct Peer {
    int quiet = 0;    // since it was last known to work
    int stalled = 0;  // since it last stored an entry, while it lacks some
    std::uint64_t stored = 0;
    Report report;
    int report_age = 0;
    Report sent;
    int sent_age = 0;
  };

  bool is_alone(const Status& status) const;
  std::uint32_t conditions_of(ServerId id, const Status& status) const;
  std::uint32_t own_conditions(const Status& status) const;
  std::uint32_t reported(ServerId by, ServerId about) const;
  bool is_silent(ServerId id) const;
  bool lacks_leader(const Status& status) const;
  void age_peers(const Status& status);
  void note_progress(const Figures& figures);
  void note_speed(const Status& status, const Figures& figures, rt::Duration late);
  ServerId best_successor(const Status& status) const;

  const ServerId self_;
  Environment& environment_;
  std::map<ServerId, Peer> peers_;
  int leaderless_ = 0, log_full_ = 0;  // ticks for which each has lasted
  bool damaged_ = false, slow_ = false;
  int slowness_ = 0;             // rises with each slow tick, and falls with each other one
  std::uint64_t committed_ = 0;  // at the last tick
  ServerId successor_ = 0;
  int successor_age_ = 0;  // negative after an attempt
};

// Below this much free space a leader refuses new objects.
inline constexpr std::uint64_t kFreeForGrowth = 16 << 20;

}  // namespace mk::quorum
