#include "steps/problems.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/rt/frames.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kProblemsMax = 256, kProblemsOfNamespace = 32, kProblemTextMax = 400;
constexpr auto kProblemLife = std::chrono::minutes(10);
constexpr auto kCauseLife = std::chrono::minutes(1);  // causes that name pods change with each request

}  // namespace

void Problems::note(const std::string& route, Problem::Kind kind, std::string_view cause) {
  const rt::MonoTime now = clock_.mono();
  cause = cause.substr(0, kProblemTextMax);
  if (const auto found = entries_.find({route, kind}); found != entries_.end()) {
    Entry& entry = found->second;
    if (entry.cause != cause && now - entry.described >= kCauseLife) entry = {std::string(cause), now, now};
    entry.seen = now;
    entry.is_over = false;
    return;
  }
  const auto name = split(route, '/');  // kind, namespace and name; the routes of a relay have none
  if (name.size() < 3 || entries_.size() >= kProblemsMax) return;
  const std::string of_namespace = route.substr(0, name[0].size() + name[1].size() + 2);
  const auto is_neighbour = [&](const auto& each) { return each.first.first.starts_with(of_namespace); };
  if (std::cmp_greater_equal(std::ranges::count_if(entries_, is_neighbour), kProblemsOfNamespace)) return;
  entries_.emplace(std::pair(route, kind), Entry{std::string(cause), now, now});
  noted_.notify_all();
}

void Problems::end(const std::string& route, Problem::Kind kind) {
  if (const auto found = entries_.find({route, kind}); found != entries_.end()) found->second.is_over = true;
}

bool Problems::has_ended(const Entry& entry) const {
  return entry.is_over || clock_.mono() - entry.seen >= kProblemLife;
}

rt::Task<> Problems::wait_for_any() {
  while (entries_.empty()) co_await noted_.wait();
}

bool Problems::has_news() const {
  return std::ranges::any_of(
      entries_, [this](const auto& each) { return !each.second.is_reported || has_ended(each.second); });
}

// Each problem is "ROUTE KIND OVER CAUSE;", with the texts in base64.
std::string Problems::take_report() {
  std::string out;
  for (auto at = entries_.begin(); at != entries_.end();) {
    const bool is_over = has_ended(at->second);
    out += base64_encode(at->first.first) + " " + std::to_string(static_cast<int>(at->first.second)) +
           (is_over ? " 1 " : " 0 ") + base64_encode(at->second.cause) + ";";
    at->second.is_reported = true;
    at = is_over ? entries_.erase(at) : std::next(at);
  }
  return out;
}

Result<std::vector<Problem>> read_problems(std::string_view line) {
  const auto text = [](std::string_view word) {
    return rt::printable_text(base64_decode(word).value_or("").substr(0, kProblemTextMax));
  };
  std::vector<Problem> out;
  for (const std::string_view each : split(line, ';')) {
    if (each.empty()) continue;
    const auto words = split(each, ' ');
    const auto kind = words.size() == 4 ? parse_int(words[1]).value_or(-1) : -1;
    if (kind < 0 || kind > static_cast<int>(Problem::Kind::kErrorPage) || out.size() == kProblemsMax)
      return Error(Reason::kInternalError, "the gateway's process has sent a malformed report");
    out.push_back({text(words[0]), static_cast<Problem::Kind>(kind), text(words[3]), words[2] == "1"});
  }
  return out;
}

}  // namespace mk::gateway
