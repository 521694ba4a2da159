#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/base/unique_fd.h"

namespace mk::node::offline {

// An encrypted map in one append-only file; README.md has the format. Only the index stays in memory.
// Every call blocks.
class Journal {
 public:
  explicit Journal(const std::string& dir) : dir_(dir), path_(dir + "/state"), key_path_(dir + "/key") {}

  // A missing file is an empty map. After an error the map is empty too, because a part of it could be
  // unsafe.
  Result<void> load();
  std::optional<std::string> get(const std::string& key) const;
  std::vector<std::string> keys(const std::string& prefix) const;
  // Stages a change; nullopt erases the key. A value that the file already has is no change.
  void put(const std::string& key, std::optional<std::string> value);
  // Makes all staged changes durable, or none. A failure deletes the outdated file, and the next commit
  // creates it again. The changes of the keys in `held` stay staged.
  Result<void> commit(const std::set<std::string>& held = {});
  // The next commit leaves no replaced value in the file.
  void request_compaction() { compact_ = true; }
  bool on_disk() const;
  std::size_t staged_count() const { return staged_.size(); }
  std::vector<std::string> new_keys() const;  // staged, and not in the file
  std::uint64_t bytes_written() const { return bytes_written_; }

 private:
  struct Record {
    std::uint64_t offset = 0, size = 0, value_hash = 0;
  };
  Result<void> commit_staged();
  Result<void> read_index();
  Result<std::string> read_record(const Record& record) const;
  Result<void> write_at(int fd, std::uint64_t offset, std::string_view bytes);
  using Changes = std::vector<std::pair<std::string, std::optional<Record>>>;
  Result<void> append(int fd, std::uint64_t& end, Changes& changes);
  Result<void> compact(std::uint64_t& end, Changes& changes);
  void index(const std::string& key, std::optional<Record> record);

  const std::string dir_, path_, key_path_;
  std::string key_;
  UniqueFd file_;
  std::map<std::string, Record> index_;
  std::map<std::string, std::optional<std::string>> staged_;
  std::uint64_t end_ = 0, live_bytes_ = 0, bytes_written_ = 0;
  bool compact_ = false;
};

}  // namespace mk::node::offline
