#include "strategies/names.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstring>

#include "mk/base/strings.h"
#include "strategies/ip_fields.h"

namespace mk::apiserver {

namespace {

bool lower_or_digit(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}
bool letter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}
bool letter_or_digit(char c) {
  return letter(c) || (c >= '0' && c <= '9');
}

template <class F>
bool all(std::string_view text, F&& test) {
  return std::all_of(text.begin(), text.end(), test);
}

}  // namespace

api::Mistakes check_port_name(std::string_view name) {
  api::Mistakes wrong;
  if (name.size() > 15) wrong.emplace_back("must be no more than 15 characters");
  if (!all(name, [](char c) { return lower_or_digit(c) || c == '-'; })) {
    wrong.emplace_back("must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)");
  }
  if (std::none_of(name.begin(), name.end(), [](char c) { return c >= 'a' && c <= 'z'; })) {
    wrong.emplace_back("must contain at least one letter (a-z)");
  }
  if (name.find("--") != std::string_view::npos) wrong.emplace_back("must not contain consecutive hyphens");
  if (!name.empty() && (name.front() == '-' || name.back() == '-')) {
    wrong.emplace_back("must not begin or end with a hyphen");
  }
  return wrong;
}

api::Mistakes check_port_number(std::int64_t port) {
  return port >= 1 && port <= 65535 ? api::Mistakes() : api::Mistakes{std::string(kPortRange)};
}

api::Mistakes check_env_name(std::string_view name) {
  if (name.empty()) return {"environment variable name must not be empty"};
  if (all(name, [](char c) { return c >= 0x20 && c < 0x7f && c != '='; })) return {};
  return {"a valid environment variable name must consist only of printable ASCII characters other than '='"};
}

api::Mistakes check_c_identifier(std::string_view name) {
  const bool right = !name.empty() && (letter(name.front()) || name.front() == '_') &&
                     all(name, [](char c) { return letter_or_digit(c) || c == '_'; });
  if (right) return {};
  return {
      "a valid C identifier must start with alphabetic character or '_', followed by a string of "
      "alphanumeric "
      "characters or '_' (e.g. 'my_name',  or 'MY_NAME',  or 'MyName', regex used for validation is "
      "'[A-Za-z_][A-Za-z0-9_]*')"};
}

api::Mistakes check_config_key(std::string_view key) {
  api::Mistakes wrong;
  if (key.size() > 253) wrong.emplace_back("must be no more than 253 characters");
  if (key.empty() ||
      !all(key, [](char c) { return letter_or_digit(c) || c == '-' || c == '_' || c == '.'; })) {
    wrong.emplace_back(
        "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or "
        "'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')");
  }
  if (key == ".") {
    wrong.emplace_back("must not be '.'");
  } else if (key == "..") {
    wrong.emplace_back("must not be '..'");
  } else if (key.starts_with("..")) {
    wrong.emplace_back("must not start with '..'");
  }
  return wrong;
}

api::Mistakes check_http_header_name(std::string_view name) {
  if (!name.empty() && all(name, [](char c) { return letter_or_digit(c) || c == '-'; })) return {};
  return {
      "a valid HTTP header must consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', regex "
      "used for "
      "validation is '[-A-Za-z0-9]+')"};
}

bool is_underscored_label(std::string_view text) {
  return !text.empty() && lower_or_digit(text.front()) && lower_or_digit(text.back()) &&
         all(text, [](char c) { return lower_or_digit(c) || c == '-' || c == '_'; });
}

bool has_backsteps(std::string_view text) {
  if (text.find("..") == std::string_view::npos) return false;
  const auto parts = split(text, '/');
  return std::find(parts.begin(), parts.end(), "..") != parts.end();
}

void check_no_backsteps(std::string_view text, const Path& path, Report& report) {
  if (has_backsteps(text)) report.invalid(path, text, "must not contain '..'");
}

void check_local_path(std::string_view text, const Path& path, Report& report) {
  if (text.starts_with('/')) report.invalid(path, text, "must be a relative path");
  check_no_backsteps(text, path, report);
}

api::Mistakes check_cidr(std::string_view text) {
  const auto range = parse_written_cidr(text);
  if (!range) return {"must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"};
  if (range->leading_zeros) return {"must not have leading 0s in IP or prefix length"};
  if (range->mapped) return {"must not have an IPv4-mapped IPv6 address"};
  if (range->address != range->address.first_of(range->prefix))
    return {"must not have bits set beyond the prefix length"};
  return {};
}

api::Mistakes check_name_prefix(std::string_view prefix) {
  std::string name(prefix);
  if (name.size() > 1 && name.ends_with('-')) name.replace(name.size() - 2, 2, "a");
  return api::check_dns1123_subdomain(name);
}

void check_qualified(std::string_view text, const Path& path, Report& report) {
  report.check(path, text, api::check_qualified_name(text));
}

void check_domain_path(std::string_view text, const Path& path, Report& report) {
  constexpr std::string_view marks = "-._~%!$&'()*+,;=:/";
  if (text.empty()) return report.required(path);
  const auto slash = text.find('/');
  if (slash == std::string_view::npos || slash == 0 || slash + 1 == text.size())
    return report.invalid(path, text, "must be a domain-prefixed path (such as \"acme.io/foo\")");
  const auto domain = text.substr(0, slash), rest = text.substr(slash + 1);
  report.check(path, domain, api::check_dns1123_subdomain(domain));
  if (!all(rest, [&](char c) { return letter_or_digit(c) || marks.find(c) != std::string_view::npos; }))
    report.invalid(path, rest,
                   "Invalid path (regex used for validation is '[A-Za-z0-9/\\-._~%!$&'()*+,;=:]+')");
}

void check_driver_name(std::string_view name, const Path& path, Report& report) {
  constexpr std::size_t length_max = 63;
  if (name.empty()) return report.required(path);
  if (name.size() > length_max) report.too_long(path, length_max);
  report.check(path, name, api::check_dns1123_subdomain(to_lower(name)));
}

}  // namespace mk::apiserver
