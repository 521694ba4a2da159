#pragma once

#include <map>
#include <tuple>

#include "mk/api/json.h"
#include "state/records.h"

namespace mk::alerts {

// One server's copy of the records. Any server may change its copy, also without a quorum, and copies that
// are merged become equal: the later change of a record wins, and a removed record does not come back.
class Ledger {
 public:
  template <class Record>
  using Table = std::map<std::string, Record>;

  // No other process may ever have used the name `writer`.
  explicit Ledger(std::string writer) : writer_(std::move(writer)) {}

  template <class Record>
  const Table<Record>& all() const {
    return std::get<Table<Record>>(tables_);
  }
  template <class Record>
  void put(Record record, std::int64_t now) {
    record.stamp = next_stamp(now);
    const std::string key = record.key;
    std::get<Table<Record>>(tables_)[key] = std::move(record);
  }
  template <class Record>
  void erase(const std::string& key) {
    changes_ += std::get<Table<Record>>(tables_).erase(key);
  }
  // Does not count as a change, because texts contain ages, which differ in each examination.
  void refresh(const std::string& key, Content content);

  bool is_silenced(const Content& content, std::int64_t now) const;
  // Grows whenever the ledger needs to be saved.
  std::uint64_t changes() const { return changes_; }

  api::Json to_json() const;
  // Takes what to_json() of any copy has returned. An error leaves this copy as it was.
  Result<void> merge(const api::Json& other);

 private:
  using Seen = std::map<std::string, std::int64_t>;  // the newest counter of each writer

  Stamp next_stamp(std::int64_t now);
  template <class Record>
  void merge_table(std::vector<Record> theirs, const Seen& they_saw);

  std::string writer_;
  std::tuple<Table<Alert>, Table<Silence>, Table<DiskHistory>> tables_;
  Seen seen_;
  std::uint64_t changes_ = 0;
};

}  // namespace mk::alerts
