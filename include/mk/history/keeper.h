#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "mk/history/node_record.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/event.h"

namespace mk::history {

// Keeps the record of this node in a directory of its own. No failure of the file stops anything. All calls
// belong to one loop.
class Keeper {
 public:
  Keeper(rt::Clock& clock, rt::BlockingPool& pool, std::string directory);

  // Reads the file, and records how the earlier run has ended.
  rt::Task<> start(Run present);
  // Writes the file when that is due, and records the lasting problems of the process.
  rt::Task<> run(std::function<bool()> is_offline);
  // Requires that run() has ended.
  rt::Task<> stop();

  // An entry without a time has happened now.
  Change add(Entry entry);
  const Entries& entries() const { return record_.entries; }

 private:
  struct File;
  void follow_clock();
  void observe(bool is_offline);
  rt::Task<> save();

  rt::Clock& clock_;
  rt::BlockingPool& pool_;
  const std::shared_ptr<File> file_;  // work in the pool outlives a cancelled task
  NodeRecord record_;
  WriteSchedule schedule_;
  std::uint64_t saves_ = 0;
  std::map<std::string, Entry> lasting_;  // by subject and reason
  std::optional<std::pair<rt::WallTime, rt::MonoTime>>
      late_start_;  // at which the clock was behind the record
  rt::Event news_;
};

}  // namespace mk::history
