#include "state/ledger.h"

#include <set>

#include "mk/api/record.h"

namespace mk::alerts {
namespace {

// Each start of mk is a writer. If a forgotten one has removed a record, an old copy can bring it back, and
// the alert is resolved a second time.
constexpr std::size_t kWritersMax = 64;

struct StoredLedger {
  std::vector<Stamp> seen;
  std::vector<Alert> alerts;
  std::vector<Silence> silences;
  std::vector<DiskHistory> disks;

  static void fields(auto&& field) {
    field("seen", &StoredLedger::seen);
    field("alerts", &StoredLedger::alerts);
    field("silences", &StoredLedger::silences);
    field("disks", &StoredLedger::disks);
  }
};

template <class Record>
std::vector<Record> records_of(const Ledger::Table<Record>& table) {
  std::vector<Record> out;
  out.reserve(table.size());
  for (const auto& [key, record] : table) out.push_back(record);
  return out;
}

bool has_seen(const std::map<std::string, std::int64_t>& seen, const Stamp& stamp) {
  const auto found = seen.find(stamp.writer);
  return found != seen.end() && found->second >= stamp.counter;
}

}  // namespace

// The time orders the changes of servers that have not heard of each other.
Stamp Ledger::next_stamp(std::int64_t now) {
  std::int64_t counter = now;
  for (const auto& [writer, newest] : seen_) counter = std::max(counter, newest + 1);
  seen_[writer_] = counter;
  ++changes_;
  return {writer_, counter};
}

void Ledger::refresh(const std::string& key, Content content) {
  std::get<Table<Alert>>(tables_).at(key).content = std::move(content);
}

bool Ledger::is_silenced(const Content& content, std::int64_t now) const {
  return std::ranges::any_of(all<Silence>(),
                             [&](const auto& each) { return each.second.covers(content, now); });
}

api::Json Ledger::to_json() const {
  StoredLedger out{{}, records_of(all<Alert>()), records_of(all<Silence>()), records_of(all<DiskHistory>())};
  for (const auto& [writer, counter] : seen_) out.seen.push_back({writer, counter});
  return api::record::encode(out);
}

// A copy that has seen a change and lacks its record has removed that record.
template <class Record>
void Ledger::merge_table(std::vector<Record> theirs, const Seen& they_saw) {
  auto& own = std::get<Table<Record>>(tables_);
  const auto order = [](const Record& record) { return std::tie(record.stamp.counter, record.stamp.writer); };
  std::set<std::string> their_keys;
  for (Record& record : theirs) {
    const std::string key = record.key;
    their_keys.insert(key);
    const auto found = own.find(key);
    if (found == own.end() ? has_seen(seen_, record.stamp) : order(record) <= order(found->second)) continue;
    own[key] = std::move(record);
    ++changes_;
  }
  changes_ += std::erase_if(own, [&](const auto& each) {
    return !their_keys.contains(each.first) && has_seen(they_saw, each.second.stamp);
  });
}

Result<void> Ledger::merge(const api::Json& other) {
  MK_ASSIGN(StoredLedger theirs, api::record::decode<StoredLedger>(other));
  Seen they_saw;
  for (const Stamp& each : theirs.seen) they_saw[each.writer] = each.counter;
  merge_table(std::move(theirs.alerts), they_saw);
  merge_table(std::move(theirs.silences), they_saw);
  merge_table(std::move(theirs.disks), they_saw);
  for (const auto& [writer, counter] : they_saw) seen_[writer] = std::max(seen_[writer], counter);
  while (seen_.size() > kWritersMax)
    seen_.erase(std::ranges::min_element(seen_, {}, &Seen::value_type::second));
  return ok();
}

}  // namespace mk::alerts
