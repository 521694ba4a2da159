#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "mk/history/entry.h"
#include "mk/rt/clock.h"

// The record that a node keeps, and the decisions about it. Nothing here does I/O.
namespace mk::history {

inline constexpr std::size_t kRecordBytesMax = 256 << 10;
// An entry counts this much beside its texts, which covers its JSON.
inline constexpr std::size_t kEntryOverhead = 256;

// One run of mk on a machine.
struct Run {
  std::string boot_id = {}, version = {};
  bool has_stopped = false;  // in order

  bool operator==(const Run&) const = default;
  static void fields(auto&& field) {
    field("bootID", &Run::boot_id, api::record::Form::kRequired);
    field("version", &Run::version);
    field("stopped", &Run::has_stopped);
  }
};

// What the start of `present` tells, without times.
Entries entries_of_start(const std::optional<Run>& earlier, const Run& present);

enum class Change : std::uint8_t { kRepetition, kNews };

// Folds a bounded entry into the one that it repeats, or appends it. The result fits kRecordBytesMax.
Change add_entry(Entries& entries, Entry entry);
// Whether an entry about the same container covers the time of this one.
bool covers(const Entries& entries, const Entry& entry);
void shift_doubtful_entries(Entries& entries, rt::Duration step);  // after a step of the clock

// Removes entries until the rest fits. Each is of the largest namespace, and is older than a week or else the
// oldest of its largest application, so a noisy one loses its own. The machine counts as a namespace, and
// each kind as an application.
void fit(Entries& entries, std::size_t bytes_max);

struct NodeRecord {
  std::optional<Run> run = {};  // that has written the file
  Entries entries = {};
};
// The file has one JSON object a line, so damage loses only the lines that it touches.
std::string record_text(const NodeRecord& record);
NodeRecord parse_record(std::string_view text);

// When to write the file. News is written at once, up to ten times in a row and then every five minutes.
// Repetitions are written once an hour.
class WriteSchedule {
 public:
  void note(Change change);
  std::optional<rt::MonoTime> due() const;  // absent while nothing has changed
  void written(rt::MonoTime now);

 private:
  std::optional<Change> unwritten_;
  rt::MonoTime last_write_, paid_until_;  // each write pays for five minutes
};

}  // namespace mk::history
