#include "print/go_json.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "mk/base/strings.h"

namespace mk::kubectl {

namespace {

// An escaped backslash maps to itself, so that its second character does not start an escape.
constexpr std::pair<std::string_view, std::string_view> kGoEscapes[] = {
    {"\\\\", "\\\\"},           {"\\\"", "\\\""}, {"\\u0008", "\\b"}, {"\\u000c", "\\f"},
    {"<", "\\u003c"},           {">", "\\u003e"}, {"&", "\\u0026"},   {"\xE2\x80\xA8", "\\u2028"},
    {"\xE2\x80\xA9", "\\u2029"}};

// Go writes an exponent only below 1e-6 and from 1e21 on, and without a leading zero.
std::string go_number(std::string_view text) {
  if (text.find_first_of("eE") == text.npos) return std::string(text);
  double value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  const bool fixed = value == 0 || (std::abs(value) >= 1e-6 && std::abs(value) < 1e21);
  char digits[64];
  const auto end = std::to_chars(digits, digits + sizeof digits, value,
                                 fixed ? std::chars_format::fixed : std::chars_format::scientific);
  return replace_all(std::string(digits, end.ptr), "e-0", "e-");
}

}  // namespace

std::string spell_like_go(std::string_view json) {
  std::string out;
  for (bool quoted = false; !json.empty();) {
    const char c = json[0];
    std::size_t length = 1;
    const auto* escape = std::ranges::find_if(
        kGoEscapes, [&](const auto& each) { return c == each.first[0] && json.starts_with(each.first); });
    if (escape != std::end(kGoEscapes)) {
      length = escape->first.size();
      out += escape->second;
    } else if (!quoted && c >= '0' && c <= '9') {
      length = std::min(json.find_first_not_of("0123456789.eE+-"), json.size());
      out += go_number(json.substr(0, length));
    } else {
      quoted = quoted != (c == '"');
      out += c;
    }
    json.remove_prefix(length);
  }
  return out;
}

}  // namespace mk::kubectl
