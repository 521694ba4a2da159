#include "mk/history/keeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/problems.h"

namespace mk::history {
namespace {

constexpr Log kLog("history");
constexpr char kFileName[] = "record";
constexpr auto kObserveEvery = std::chrono::seconds(10), kStopPatience = std::chrono::seconds(3);
constexpr std::size_t kLastingMax = 32;

std::map<std::string, Entry> lasting_entries(bool is_offline) {
  std::map<std::string, Entry> out;
  for (const Finding& each : open_problems()) {
    if (each.reason == "HeartbeatFailed")
      is_offline = true;
    else if (each.severity != Severity::kNote && out.size() < kLastingMax)
      out[each.about + "\n" + each.reason] = {
          Kind::kProblem, fmt::format("{}{}{}", each.about, each.about.empty() ? "" : ": ", each.summary())};
  }
  if (is_offline) out[""] = {Kind::kNoServer, "the node had no working server"};
  return out;
}

}  // namespace

// Its methods block.
struct Keeper::File {
  explicit File(std::string directory_) : directory(std::move(directory_)) {}

  NodeRecord read() const {
    // A power cut may have left a temporary file.
    for (const std::string& name : names_in(directory))
      if (name != kFileName) (void)remove_tree(directory + "/" + name);
    return parse_record(read_foreign_file(directory + "/" + kFileName, 2 * kRecordBytesMax).value_or(""));
  }

  // The write of a cancelled task must not replace a later one.
  Result<void> write(std::uint64_t number, const std::string& text) {
    const std::lock_guard lock(mutex);
    if (number < newest) return ok();
    newest = number;
    MK_TRY(make_dirs(directory, 0700));
    return write_file(directory + "/" + kFileName, text, 0600);
  }

  const std::string directory;
  std::mutex mutex;
  std::uint64_t newest = 0;
};

Keeper::Keeper(rt::Clock& clock, rt::BlockingPool& pool, std::string directory)
    : clock_(clock), pool_(pool), file_(std::make_shared<File>(std::move(directory))) {}

rt::Task<> Keeper::start(Run present) {
  auto read = [file = file_] { return file->read(); };
  record_ = co_await pool_.run(std::move(read));
  const auto is_later = [now = rt::format_time(clock_.now())](const Entry& each) { return each.until > now; };
  if (std::ranges::any_of(record_.entries, is_later)) late_start_ = {clock_.now(), clock_.mono()};
  for (Entry& each : entries_of_start(record_.run, present)) add(std::move(each));
  record_.run = std::move(present);
  schedule_.note(Change::kNews);
}

rt::Task<> Keeper::run(std::function<bool()> is_offline) {
  for (;;) {
    observe(is_offline());
    const rt::MonoTime now = clock_.mono(), due = schedule_.due().value_or(rt::MonoTime::max());
    if (due <= now)
      co_await save();
    else
      co_await clock_.wait_until(news_, std::min<rt::MonoTime>(due, now + kObserveEvery));
  }
}

rt::Task<> Keeper::stop() {
  if (!record_.run || std::exchange(record_.run->has_stopped, true)) co_return;
  add({Kind::kStopped, "mk stopped"});
  co_await rt::run_within(clock_, kStopPatience, save());
}

// A machine without a battery for its clock starts with an old date, and learns the true one later.
void Keeper::follow_clock() {
  if (!late_start_) return;
  const rt::WallTime believed = late_start_->first + (clock_.mono() - late_start_->second);
  const auto step = clock_.now() - believed;
  if (step < std::chrono::minutes(1)) return;
  shift_doubtful_entries(record_.entries, step);
  late_start_.reset();
  schedule_.note(Change::kNews);
}

Change Keeper::add(Entry entry) {
  follow_clock();
  entry.has_doubtful_time = late_start_.has_value();
  if (!rt::parse_time(entry.time)) entry.time = rt::format_time(clock_.now());
  const Change change = add_entry(record_.entries, *bounded(std::move(entry)));
  schedule_.note(change);
  if (change == Change::kNews) news_.notify_all();
  return change;
}

// A problem keeps its first text, because later ones may differ in an age or a count.
void Keeper::observe(bool is_offline) {
  follow_clock();
  std::map<std::string, Entry> present = lasting_entries(is_offline);
  for (const auto& [key, entry] : lasting_)
    if (!present.contains(key)) schedule_.note(Change::kNews);
  for (auto& [key, entry] : present) {
    if (const auto known = lasting_.find(key); known != lasting_.end()) {
      entry = known->second;
      entry.count = 0;
    }
    add(entry);
  }
  lasting_ = std::move(present);
}

rt::Task<> Keeper::save() {
  schedule_.written(clock_.mono());
  auto write = [file = file_, number = ++saves_, text = record_text(record_)] {
    return file->write(number, text);
  };
  const auto written = co_await pool_.run(std::move(write));
  if (written.ok()) co_return;
  kLog.warn("cannot save the node's history", "error", written.error().message());
  schedule_.note(Change::kNews);
}

}  // namespace mk::history
