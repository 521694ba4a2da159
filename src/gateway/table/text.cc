#include "table/text.h"

#include <re2/re2.h>

#include <algorithm>

#include "mk/api/duration.h"
#include "mk/base/strings.h"
#include "table/changes.h"
#include "table/match_budget.h"
#include "table/table.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kReplacedMax = 64 << 10;
constexpr int kMatchesMax = 1024;  // each search may read the whole text
constexpr std::int64_t kSecondsMax = 365LL * 86400;
constexpr std::string_view kWordCharacters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

void expand_groups(const re2::RE2& pattern, const std::vector<re2::StringPiece>& groups,
                   std::string_view replacement, std::string& out) {
  while (!replacement.empty() && out.size() < kReplacedMax) {
    const auto dollar = std::min(replacement.find('$'), replacement.size());
    out += replacement.substr(0, dollar);
    if (dollar == replacement.size()) return;
    replacement.remove_prefix(dollar + 1);
    const std::size_t braces = replacement.starts_with('{') ? 1 : 0;
    const auto end = std::min(replacement.find_first_not_of(kWordCharacters, braces), replacement.size());
    const std::string name(replacement.substr(braces, end - braces));
    if (name.empty() || (braces == 1 && !replacement.substr(end).starts_with('}'))) {
      out += '$';
      if (replacement.starts_with('$')) replacement.remove_prefix(1);
      continue;
    }
    replacement.remove_prefix(end + braces);
    const auto& named = pattern.NamedCapturingGroups();
    const auto index =
        static_cast<std::size_t>(parse_int(name).value_or(named.contains(name) ? named.at(name) : -1));
    if (index < groups.size()) out += std::string_view(groups[index].data(), groups[index].size());
  }
}

}  // namespace

Error invalid(std::string message) {
  return Error(Reason::kInvalid, std::move(message));
}

std::string string_at(const api::Json& json, std::string_view path) {
  return std::string(api::str(json, path));
}

std::vector<std::string> split_list(std::string_view text) {
  std::vector<std::string> out;
  for (const std::string_view line : split(text, '\n'))
    for (const std::string_view item : split(line, ','))
      if (!trim(item).empty()) out.emplace_back(trim(item));
  return out;
}

std::optional<bool> parse_boolean(std::string_view text) {
  const std::string word = to_lower(trim(text));
  if (word == "true" || word == "t" || word == "1" || word == "on" || word == "yes") return true;
  if (word == "false" || word == "f" || word == "0" || word == "off" || word == "no") return false;
  return std::nullopt;
}

Result<std::vector<IpRange>> parse_ranges(const std::vector<std::string>& items) {
  std::vector<IpRange> out;
  for (const std::string& item : items) {
    auto range = IpRange::parse(trim(item));
    if (const auto one = IpAddress::parse(trim(item))) range = IpRange{*one, words_of(one->family()).bits};
    if (!range) return invalid("\"" + item + "\" is not an address or a CIDR");
    out.push_back(*range);
  }
  return out;
}

Result<std::int64_t> parse_milliseconds(const api::Json& value) {
  const std::string text = value.is_string() ? std::string(trim(value.get_string())) : api::to_json(value);
  const auto nanoseconds = api::parse_duration(parse_int(text) ? text + "s" : text);
  if (!nanoseconds || *nanoseconds < 0) return invalid("\"" + text + "\" is not a duration");
  return (std::min(*nanoseconds, kSecondsMax * 1'000'000'000) + 999'999) / 1'000'000;
}

Result<std::shared_ptr<const re2::RE2>> compile_pattern(const std::string& text) {
  if (auto pattern = make_pattern(text)) return pattern;
  return invalid("\"" + text + "\" is not a regular expression of RE2, which has no lookahead");
}

bool may_match(const re2::RE2& pattern, std::string_view text) {
  return MatchBudget::allows(static_cast<std::uint64_t>(pattern.ProgramSize()) * (text.size() + 1));
}

bool matches_part(const re2::RE2& pattern, std::string_view text) {
  return may_match(pattern, text) &&
         pattern.Match({text.data(), text.size()}, 0, text.size(), re2::RE2::UNANCHORED, nullptr, 0);
}

std::string_view matched_prefix(const re2::RE2& pattern, std::string_view text) {
  re2::StringPiece match;
  const bool found = may_match(pattern, text) && pattern.Match({text.data(), text.size()}, 0, text.size(),
                                                               re2::RE2::ANCHOR_START, &match, 1);
  return text.substr(0, found ? match.size() : 0);
}

std::optional<std::string> replace_matches(const re2::RE2& pattern, std::string_view text,
                                           std::string_view replacement) {
  std::vector<re2::StringPiece> groups(static_cast<std::size_t>(pattern.NumberOfCapturingGroups()) + 1);
  std::string out;
  std::size_t copied = 0;
  int count = 0;
  for (std::size_t from = 0; from <= text.size() && count < kMatchesMax; ++count) {
    if (!may_match(pattern, text.substr(from)) ||
        !pattern.Match({text.data(), text.size()}, from, text.size(), re2::RE2::UNANCHORED, groups.data(),
                       static_cast<int>(groups.size())))
      break;
    const auto begin = static_cast<std::size_t>(groups[0].data() - text.data()),
               end = begin + groups[0].size();
    out += text.substr(copied, begin - copied);
    if (end > copied || count == 0)
      expand_groups(pattern, groups, replacement, out);  // not just after a match
    copied = end;
    from = std::max(end, from + 1);
  }
  if (count == 0) return std::nullopt;
  return out.append(text.substr(copied)).substr(0, kReplacedMax);
}

bool is_token(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return kWordCharacters.find(c) != std::string_view::npos ||
           std::string_view("!#$%&'*+-.^`|~").find(c) != std::string_view::npos;
  });
}

bool is_settable(std::string_view header) {
  return is_token(header) && !is_framing(header);
}

bool is_header_value(std::string_view text) {
  return std::ranges::none_of(text, [](char c) { return (c >= 0 && c < ' ' && c != '\t') || c == 0x7f; });
}

std::vector<std::string_view> header_values(const net::Headers& headers, std::string_view name) {
  std::vector<std::string_view> out;
  const std::string wanted = to_lower(name);
  for (const auto& [field, value] : headers.all())
    if (field.size() == wanted.size() && to_lower(field) == wanted) out.emplace_back(value);
  return out;
}

void remove_header_spellings(net::Headers& headers, std::string_view name) {
  const auto canonical = [](std::string_view text) { return replace_all(to_lower(text), "_", "-"); };
  const std::string wanted = canonical(name);
  net::Headers kept;
  for (const auto& [field, value] : headers.all())
    if (field.size() != wanted.size() || canonical(field) != wanted) kept.add(field, value);
  headers = std::move(kept);
}

std::string_view cookie_value(const net::Headers& headers, std::string_view name) {
  for (const std::string_view line : header_values(headers, "Cookie"))
    for (std::string_view cookie : split(line, ';')) {
      cookie = trim(cookie);
      if (cookie.starts_with(name) && cookie.substr(name.size()).starts_with('='))
        return cookie.substr(name.size() + 1);
    }
  return {};
}

}  // namespace mk::gateway
