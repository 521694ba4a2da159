#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/json.h"
#include "mk/base/ip.h"
#include "mk/net/http.h"

namespace re2 {
class RE2;
}

// Lists, ranges, regular expressions and header values, as annotations and middlewares write them.
namespace mk::gateway {

Error invalid(std::string message);
std::string string_at(const api::Json& json, std::string_view path);

// Splits at commas and line ends, and leaves out blank items.
std::vector<std::string> split_list(std::string_view text);
std::optional<bool> parse_boolean(std::string_view text);
// Each item is a CIDR or one address.
Result<std::vector<IpRange>> parse_ranges(const std::vector<std::string>& items);
// Seconds as a number, or Go's spelling; the result is in milliseconds, rounded up.
Result<std::int64_t> parse_milliseconds(const api::Json& value);

Result<std::shared_ptr<const re2::RE2>> compile_pattern(const std::string& text);
// Charges the MatchBudget for one match, which must not run if the answer is false. The functions below ask
// it.
bool may_match(const re2::RE2& pattern, std::string_view text);
bool matches_part(const re2::RE2& pattern, std::string_view text);
std::string_view matched_prefix(const re2::RE2& pattern, std::string_view text);  // "": there is none
// Replaces every match, with Go's $1, ${1} and $name. nullopt: nothing matches. The result is cut at 64 KiB.
std::optional<std::string> replace_matches(const re2::RE2& pattern, std::string_view text,
                                           std::string_view replacement);

bool is_token(std::string_view text);         // as the name of a header or a cookie must be
bool is_header_value(std::string_view text);  // without control characters
bool is_settable(std::string_view header);    // a well-formed name that does not frame the message
std::vector<std::string_view> header_values(const net::Headers& headers, std::string_view name);
// Also removes the spellings with "_" for "-", which CGI reads as the same header.
void remove_header_spellings(net::Headers& headers, std::string_view name);
std::string_view cookie_value(const net::Headers& headers, std::string_view name);

}  // namespace mk::gateway
