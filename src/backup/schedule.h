#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "mk/rt/clock.h"

// Decides which job a server runs next, and when it repeats one. All pure.
namespace mk::backup {

// The unfinished work of restores and moves, and what its success depends on.
struct Unfinished {
  std::set<std::string> operations = {}, deleted = {}, repositories = {};  // by the operation's uid
  std::set<std::string> images = {};                                       // snapshots to restore
  std::map<std::string, bool> held = {}, nodes = {};  // whether each volume is withheld, and each node Ready

  bool operator==(const Unfinished&) const = default;
};

struct Schedule {
  static constexpr std::chrono::seconds kPoll{2}, kLookAgain{15}, kFirstRetry{300};
  enum class Job { kNone, kOperation, kBackup };  // kNone has ended or must wait. kBackup includes checks.
  enum class Action { kRequest, kUnfinished, kScheduledBackup, kSleep };
  struct Next {
    Action action;
    std::size_t index = 0;  // of the request or the destination
    rt::MonoTime until = {};
  };
  struct Retry {
    rt::MonoTime at = {};
    rt::Duration delay = kFirstRetry;
  };

  std::vector<Retry> backups = {};            // by destination
  Retry retry = {};                           // of the unfinished work
  rt::MonoTime look_at = {}, resume_at = {};  // for unfinished work; for backups that have given way
  bool has_news = false;                      // An operation was created or deleted.
  Unfinished unfinished = {};
  std::map<std::string, int> pod_waits = {};  // as Run::waiting
  // The uids of the operations that a command has just asked for. They stay while they wait for pods.
  std::set<std::string> requested = {};

  // Another server lacks the copies of a move and perhaps the destination, so it must not continue an
  // operation that has not failed here.
  bool keeps_turn() const { return !pod_waits.empty() || !requested.empty(); }
  void request(std::set<std::string> operations, rt::MonoTime now);

  // `due` says whether each destination should get a backup.
  Next next(const std::vector<Job>& queue, const std::vector<bool>& due, rt::MonoTime now) const;
  // Whether a running backup or check must give way.
  bool must_yield(const std::vector<Job>& queue, const Unfinished& seen) const;
  // Returns whether to attempt that work now.
  bool observe(Unfinished seen, rt::MonoTime now);
  void after_attempt(bool has_stopped_pods, rt::MonoTime now);
  void after_backup(std::size_t destination, bool is_done, rt::MonoTime now);
};

}  // namespace mk::backup
