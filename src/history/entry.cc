#include "mk/history/entry.h"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "mk/api/pods.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/base/utf8.h"
#include "mk/rt/clock.h"

namespace mk::history {
namespace {

constexpr std::size_t kNameBytesMax = 256, kWhatBytesMax = 512, kOutputBytesMax = 1024, kOutputLinesMax = 10;
constexpr std::int64_t kCountMax = 1'000'000'000;
// What fails once an hour still takes one entry.
constexpr auto kRepetitionGapMax = std::chrono::minutes(65);

std::string bounded_line(std::string_view text, std::size_t bytes_max) {
  const std::string safe = replace_all(terminal_text(utf8_head(text, bytes_max)), "\n", " ");
  return std::string(utf8_head(safe, bytes_max));
}

std::string bounded_output(std::string_view text) {
  const std::string safe =
      terminal_text(replace_all(std::string(utf8_tail(text, kOutputBytesMax)), "\r\n", "\n"));
  std::string_view out = utf8_tail(safe, kOutputBytesMax);
  while (out.ends_with('\n')) out.remove_suffix(1);
  for (auto lines = std::ranges::count(out, '\n'); std::cmp_greater_equal(lines, kOutputLinesMax); --lines)
    out.remove_prefix(out.find('\n') + 1);
  return std::string(out);
}

bool begins_within_gap(const Entry& entry, const Entry& other) {
  return *rt::parse_time(entry.time) <= *rt::parse_time(other.until) + kRepetitionGapMax;
}

}  // namespace

std::optional<Entry> bounded(Entry entry) {
  const auto time = rt::parse_time(entry.time);
  if (!time) return std::nullopt;
  entry.time = rt::format_time(*time);
  entry.until = rt::format_time(std::max(*time, rt::parse_time(entry.until).value_or(*time)));
  entry.count = std::clamp<std::int64_t>(entry.count, 0, kCountMax);
  for (std::string* name : {&entry.node, &entry.ns, &entry.application, &entry.pod, &entry.container,
                            &entry.image, &entry.owner, &entry.last_owner})
    *name = bounded_line(*name, kNameBytesMax);
  entry.what = bounded_line(entry.what, kWhatBytesMax);
  entry.output = bounded_output(entry.output);
  entry.last_output = bounded_output(entry.last_output);
  return entry;
}

bool repeats(const Entry& earlier, const Entry& entry) {
  // A timeline that folded the starts would end with a stop while mk runs.
  if (entry.kind == Kind::kStarted || entry.kind == Kind::kStopped || entry.kind == Kind::kRebooted)
    return false;
  const auto subject = [](const Entry& of) {
    return std::tie(of.kind, of.node, of.ns, of.application, of.container, of.image, of.what);
  };
  return subject(earlier) == subject(entry) && begins_within_gap(entry, earlier) &&
         begins_within_gap(earlier, entry);
}

void fold_into(Entry& earlier, Entry entry) {
  earlier.time = std::min(earlier.time, entry.time);
  earlier.until = std::max(earlier.until, entry.until);
  earlier.count = std::min(earlier.count + entry.count, kCountMax);
  earlier.pod = std::move(entry.pod);
  earlier.last_owner = std::move(entry.last_owner);
  earlier.last_output = std::move(entry.last_output.empty() ? entry.output : entry.last_output);
  if (earlier.last_output == earlier.output) earlier.last_output.clear();
}

// The suffix is the scheduled time in minutes since 1970.
std::string_view without_schedule(std::string_view job) {
  constexpr std::size_t kSuffix = 9;
  if (job.size() <= kSuffix || job.find_last_not_of("0123456789") != job.size() - kSuffix) return job;
  return job[job.size() - kSuffix] == '-' ? job.substr(0, job.size() - kSuffix) : job;
}

std::string_view owner_of(const api::Object& pod) {
  const auto owner = api::controller_of(api::corev1::Pod(pod).metadata());
  return owner && owner.kind() != "Node" ? owner.uid() : pod.uid();
}

std::string application_of(const api::Object& pod) {
  const auto owner = api::controller_of(api::corev1::Pod(pod).metadata());
  if (!owner || owner.kind() == "Node") return std::string(pod.name());
  std::string_view name = owner.name();
  const std::string hash = "-" + std::string(pod.label("pod-template-hash"));
  if (owner.kind() == "ReplicaSet" && name.ends_with(hash)) name.remove_suffix(hash.size());
  return std::string(owner.kind() == "Job" ? without_schedule(name) : name);
}

}  // namespace mk::history
