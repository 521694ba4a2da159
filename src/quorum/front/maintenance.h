#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "mk/quorum/replicated_store.h"
#include "mk/rt/group.h"
#include "repair/store_files.h"

namespace mk::quorum {

// The work on a running store's files: it trims the log, keeps the store repairable (repair/), checks the
// state, and watches the free space.
class Maintenance {
 public:
  struct Hooks {
    std::function<bool()> sole_voter, has_witness;
    std::function<Index()> delivered;
    std::function<bool()> failed;
    std::function<void(Error)> fail;
    std::function<void(Index proven)> trim_log;
  };

  // Without a worker, as in tests that have no files, only the log is trimmed and the free space is checked.
  // The tasks run in `tasks`, which must end before this object does.
  Maintenance(const Doors& doors, const Options& options, store::StateMachine& machine,
              std::unique_ptr<store::Worker> worker, rt::Group& tasks, Hooks hooks);

  void start();
  void close() { worker_.reset(); }  // waits for the job that runs
  bool has_files() const { return worker_ != nullptr; }

  void record_members(Index index, SharedBytes members);
  Result<void> finish_rebuilding() const { return files_.remove(files_.rebuilding()); }
  // Call the first for every entry, and the second after each batch of them.
  void count_entry(const LogEntry& entry) { since_trim_ += entry.data.size() + 64; }
  void trim_if_due();

  // These refuse what the disk has no room for: operations that make the state grow, and any log entry.
  Result<void> check_space(const std::vector<store::Operation>& operations) const;
  Result<void> check_log_space() const;
  rt::Task<> wait_until_writable(Error cause);

  // A verified copy of the state for another server.
  rt::Task<Result<store::SnapshotFile>> copy_state();
  bool state_damaged() const { return state_damaged_; }

 private:
  using FileJob = std::function<Result<void>(const StoreFiles&)>;
  rt::Task<Result<void>> on_files(FileJob job);
  rt::Task<Result<store::SnapshotFile>> scrubbed(store::SnapshotFile copy);
  void keep_reserve();
  rt::Task<> keep_applying();
  rt::Task<> trim();
  rt::Task<Result<void>> renew_checkpoint();
  rt::Task<Result<void>> check_state();
  rt::Task<Result<void>> check_fallback();
  rt::Task<> keep_checking();

  rt::Clock& clock_;
  const Options& options_;
  const StoreFiles files_;
  const LogOptions log_options_ = files_.log();
  store::StateMachine& machine_;
  std::unique_ptr<store::Worker> worker_;
  rt::Group& tasks_;
  const Hooks hooks_;

  std::size_t since_trim_ = 0;  // bytes of log entries
  bool trimming_ = false, state_damaged_ = false;
};

}  // namespace mk::quorum
