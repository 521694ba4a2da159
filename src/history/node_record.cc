#include "mk/history/node_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <utility>

#include "mk/base/strings.h"

namespace mk::history {
namespace {

constexpr auto kNewsInterval = std::chrono::minutes(5), kRepetitionInterval = std::chrono::minutes(60);
constexpr int kNewsBurst = 10;

std::size_t size_of(const Entry& entry) {
  std::size_t out = kEntryOverhead;
  const auto is_escaped = [](char c) { return c == '"' || c == '\\' || c == '\n' || c == '\t'; };
  for (const std::string* text :
       {&entry.node, &entry.ns, &entry.application, &entry.pod, &entry.container, &entry.image, &entry.what,
        &entry.output, &entry.last_output, &entry.owner, &entry.last_owner})
    out += text->size() + static_cast<std::size_t>(std::ranges::count_if(*text, is_escaped));
  return out;
}

struct ApplicationShare {
  std::size_t bytes = 0;
  std::deque<std::size_t> indexes;
};
struct NamespaceShare {
  std::size_t bytes = 0;
  std::map<std::pair<std::string_view, Kind>, ApplicationShare> applications;
};

auto& largest_of(auto& shares) {
  return std::ranges::max_element(shares, {}, [](const auto& each) { return each.second.bytes; })->second;
}

// The only entry of the largest application may be the newest, and be large because it explains much.
ApplicationShare& giving_way(NamespaceShare& ns, const Entries& entries, const std::string& week_ago) {
  const auto end_of_first = [&entries](const ApplicationShare& share) -> std::string_view {
    return share.indexes.empty() ? std::string_view("~")
                                 : std::string_view(entries[share.indexes.front()].until);  // "~" sorts last
  };
  ApplicationShare& largest = largest_of(ns.applications);
  ApplicationShare& oldest = std::ranges::min_element(ns.applications, {}, [&](const auto& each) {
                               return end_of_first(each.second);
                             })->second;
  return largest.indexes.size() == 1 || end_of_first(oldest) < week_ago ? oldest : largest;
}

}  // namespace

Entries entries_of_start(const std::optional<Run>& earlier, const Run& present) {
  if (!earlier) return {{Kind::kStarted, "mk started"}};
  Entries out;
  if (earlier->boot_id == present.boot_id)
    out.push_back(earlier->has_stopped
                      ? Entry{Kind::kStarted, "mk started"}
                      : Entry{Kind::kCrashed, "mk started after it had crashed or was killed"});
  else
    out.push_back(earlier->has_stopped
                      ? Entry{Kind::kRebooted, "mk started after a reboot"}
                      : Entry{Kind::kPowerCut, "mk started after a power cut or a reset of the machine"});
  if (earlier->version != present.version)
    out.push_back(
        {Kind::kUpgraded, fmt::format("mk changed from {} to {}", earlier->version, present.version)});
  return out;
}

Change add_entry(Entries& entries, Entry entry) {
  const auto earlier = std::find_if(entries.rbegin(), entries.rend(),
                                    [&entry](const Entry& each) { return repeats(each, entry); });
  Change change = Change::kNews;
  if (earlier != entries.rend()) {
    // The first few failures often differ, and the later ones only in their times.
    constexpr std::int64_t kDistinctMax = 3;
    const bool says_more =
        earlier->count < kDistinctMax && !entry.output.empty() && entry.output != earlier->output;
    if (!says_more) change = Change::kRepetition;
    fold_into(*earlier, std::move(entry));
  } else {
    entry.count = std::max<std::int64_t>(entry.count, 1);
    entries.push_back(std::move(entry));
  }
  fit(entries, kRecordBytesMax);
  return change;
}

bool covers(const Entries& entries, const Entry& entry) {
  return std::ranges::any_of(entries, [&entry](const Entry& each) {
    return each.kind == entry.kind && each.ns == entry.ns && each.application == entry.application &&
           each.container == entry.container && each.time <= entry.time && entry.time <= each.until;
  });
}

void shift_doubtful_entries(Entries& entries, rt::Duration step) {
  for (Entry& each : entries)
    if (std::exchange(each.has_doubtful_time, false))
      for (std::string* time : {&each.time, &each.until})
        *time = rt::format_time(*rt::parse_time(*time) + step);
}

void fit(Entries& entries, std::size_t bytes_max) {
  std::size_t total = 0;
  for (const Entry& each : entries) total += size_of(each);
  if (total <= bytes_max) return;
  std::map<std::string_view, NamespaceShare> shares;
  for (std::size_t index = 0; const Entry& each : entries) {
    NamespaceShare& ns = shares[each.ns];
    ApplicationShare& application = ns.applications[{each.application, each.kind}];
    ns.bytes += size_of(each);
    application.bytes += size_of(each);
    application.indexes.push_back(index++);
  }
  const auto newest = rt::parse_time(std::ranges::max(entries, {}, &Entry::until).until);
  const std::string week_ago = rt::format_time(newest.value_or(rt::WallTime()) - std::chrono::days(7));
  std::vector<bool> is_removed(entries.size());
  while (total > bytes_max) {
    NamespaceShare& ns = largest_of(shares);
    ApplicationShare& application = giving_way(ns, entries, week_ago);
    const std::size_t index = application.indexes.front(), bytes = size_of(entries[index]);
    application.indexes.pop_front();
    is_removed[index] = true;
    for (std::size_t* sum : {&total, &ns.bytes, &application.bytes}) *sum -= bytes;
  }
  Entries kept;
  for (std::size_t index = 0; index < entries.size(); ++index)
    if (!is_removed[index]) kept.push_back(std::move(entries[index]));
  entries = std::move(kept);
}

std::string record_text(const NodeRecord& record) {
  std::string out = record.run ? api::to_json(api::record::encode(*record.run)) + "\n" : "";
  for (const Entry& each : record.entries) out += api::to_json(api::record::encode(each)) + "\n";
  return out;
}

NodeRecord parse_record(std::string_view text) {
  constexpr int kDepthMax = 4;
  NodeRecord out;
  for (const std::string_view line : split(text, '\n')) {
    const api::Json json = api::parse_json(line, own_data(kDepthMax)).value_or(nullptr);
    if (auto run = api::record::decode<Run>(json); run.ok())
      out.run = std::move(*run);
    else if (auto entry = bounded(api::record::decode<Entry>(json).value_or(Entry())))
      out.entries.push_back(std::move(*entry));
  }
  fit(out.entries, kRecordBytesMax);
  return out;
}

void WriteSchedule::note(Change change) {
  unwritten_ = std::max(unwritten_.value_or(change), change);
}

std::optional<rt::MonoTime> WriteSchedule::due() const {
  if (!unwritten_) return std::nullopt;
  if (*unwritten_ == Change::kRepetition) return last_write_ + kRepetitionInterval;
  return paid_until_ - (kNewsBurst - 1) * kNewsInterval;
}

void WriteSchedule::written(rt::MonoTime now) {
  unwritten_.reset();
  last_write_ = now;
  paid_until_ = std::max(paid_until_, now) + kNewsInterval;
}

}  // namespace mk::history
