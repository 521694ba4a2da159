#include "server/log_query.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/rt/clock.h"

namespace mk::kubelet {
namespace {

constexpr std::size_t kServicesMax = 4, kServiceNameMax = 256;
constexpr std::int64_t kLinesMax = 100'000;

Error malformed(std::string_view name, const char* why) {
  return Error(Reason::kBadRequest, std::string(name) + ": " + why);
}

Error refused(std::string_view name, const char* why) {
  return Error(Reason::kNotAcceptable, std::string(name) + ": " + why);
}

bool is_service_name(std::string_view name) {
  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("-_.:@").find(c) != std::string_view::npos;
  };
  return name.size() <= kServiceNameMax && name.find("..") == std::string_view::npos &&
         std::ranges::all_of(name, is_allowed);
}

Result<void> read_times(const net::Query& query, std::vector<std::string>& filters) {
  std::optional<rt::WallTime> earlier;
  for (const auto& [name, flag] : {std::pair("sinceTime", "--since=@"), {"untilTime", "--until=@"}}) {
    if (query.get(name).empty()) continue;
    const auto time = rt::parse_time(query.get(name));
    if (!time) return malformed(name, "invalid time format");
    if (earlier && *earlier > *time) return refused(name, "must be after `sinceTime`");
    earlier = time;
    filters.push_back(flag + std::to_string(std::max<std::int64_t>(0, rt::unix_seconds(*time))));
  }
  return ok();
}

Result<void> read_numbers(const net::Query& query, std::vector<std::string>& filters) {
  if (const auto text = query.get("tailLines"); !text.empty()) {
    const auto lines = parse_int(text);
    if (!lines) return malformed("tailLines", "must be a number");
    if (*lines < 0 || *lines > kLinesMax)
      return refused("tailLines", "must be between 0 and 100000, inclusive");
    filters.push_back("--lines=" + std::to_string(*lines));
  }
  if (const auto text = query.get("boot"); !text.empty()) {
    const auto boot = parse_int(text);
    if (!boot) return malformed("boot", "must be a number");
    if (*boot > 0) return refused("boot", "must be less than 1");
    filters.push_back("--boot=" + std::to_string(*boot));
  }
  return ok();
}

}  // namespace

Result<LogQuery> LogQuery::parse(const net::Query& query) {
  LogQuery out;
  std::vector<std::string> files;
  for (std::string& name : query.all("query")) {
    if (trim(name).empty()) continue;
    (name.find('/') == std::string::npos ? out.services : files).push_back(std::move(name));
  }
  if (files.empty() && out.services.empty()) return malformed("query", "cannot be empty");
  MK_TRY(read_times(query, out.filters));
  MK_TRY(read_numbers(query, out.filters));
  if (const auto pattern = query.get("pattern"); !pattern.empty())
    out.filters.push_back("--grep=" + std::string(pattern));
  if (!std::ranges::all_of(out.services, is_service_name))
    return refused("query", "a service name is invalid");
  if (out.services.size() > kServicesMax) return refused("query", "must have at most 4 services");
  if (files.empty()) return out;
  if (files.size() > 1 || !out.services.empty() || !out.filters.empty())
    return refused("query", "a file excludes other files, services and options");
  out.file = files.front().substr(std::min(files.front().find_first_not_of('/'), files.front().size()));
  return out;
}

}  // namespace mk::kubelet
