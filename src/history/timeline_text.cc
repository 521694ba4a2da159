#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/history/timeline.h"
#include "mk/rt/clock.h"

namespace mk::history {
namespace {

constexpr std::size_t kDateSize = sizeof("2027-01-09 ") - 1;

// "2027-01-09 03:00:12"
std::string local_time(const std::string& time, const api::TimeZone& zone) {
  const rt::WallTime instant = rt::parse_time(time).value_or(rt::WallTime());
  const auto offset = zone.offset_at(api::Seconds(std::chrono::seconds(rt::unix_seconds(instant))));
  return replace_all(replace_all(rt::format_time(instant + offset), "T", " "), "Z", "");
}

std::string subject_of(const Entry& entry) {
  if (!entry.ns.empty()) return entry.ns + "/" + entry.application;
  return entry.node.empty() ? "cluster" : "node " + entry.node;
}

std::string headline(const Entry& entry, const api::TimeZone& zone) {
  const std::string time = local_time(entry.time, zone), until = local_time(entry.until, zone);
  std::string out = fmt::format("{}  {}: {}", time, subject_of(entry), entry.what);
  if (entry.count > 1) out += fmt::format(", {} times", entry.count);
  if (until != time)
    out += " until " + (until.starts_with(time.substr(0, kDateSize)) ? until.substr(kDateSize) : until);
  return out;
}

std::string details_of(const Entry& entry) {
  std::vector<std::string> details;
  if (!entry.image.empty()) details.push_back("image " + entry.image);
  if (!entry.pod.empty()) details.push_back("pod " + entry.pod);
  if (!entry.ns.empty() && !entry.node.empty()) details.push_back("node " + entry.node);
  return details.empty() ? "" : " (" + join(details, ", ") + ")";
}

std::string barred(const std::string& output) {
  return output.empty() ? "" : "    | " + replace_all(output, "\n", "\n    | ") + "\n";
}

bool is_failure(const Entry& entry) {
  constexpr Kind kFailures[] = {Kind::kContainerFailed, Kind::kEvicted, Kind::kCrashed, Kind::kPowerCut,
                                Kind::kNoServer};
  return std::ranges::count(kFailures, entry.kind) > 0;
}

}  // namespace

std::string timeline_text(const Entries& entries, const api::TimeZone& zone) {
  std::string out;
  for (const Entry& each : entries) {
    out += headline(each, zone) + details_of(each) + "\n" + barred(each.output);
    if (!each.last_output.empty()) out += "    the last time:\n" + barred(each.last_output);
  }
  return out;
}

std::string failures_text(const Entries& entries, const api::TimeZone& zone) {
  constexpr std::size_t kShownMax = 5, kQuotedBytesMax = 200;
  std::set<std::string> subjects;
  std::vector<std::string> lines;
  for (const Entry& each : entries) {
    if (!is_failure(each) || !subjects.insert(subject_of(each)).second) continue;
    const std::string_view last = std::string_view(each.output).substr(each.output.rfind('\n') + 1);
    const std::string quoted =
        last.empty() ? "" : fmt::format("; its log ended with \"{}\"", utf8_head(last, kQuotedBytesMax));
    lines.push_back(fmt::format("  {}{}\n", headline(each, zone), quoted));
    if (lines.size() > kShownMax) lines.erase(lines.begin());
  }
  return join(lines, "");
}

}  // namespace mk::history
