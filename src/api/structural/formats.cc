#include <arpa/inet.h>

#include <algorithm>
#include <cctype>
#include <map>

#include "mk/api/duration.h"
#include "mk/api/structural.h"
#include "mk/api/validation.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "schema/time_text.h"
#include "structural/rules.h"

namespace mk::api {
namespace {

// Kubernetes reads the numbers of an address as decimal, also with leading zeros.
std::string without_leading_zeros(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool begins = out.empty() || out.back() == '.' || out.back() == ':';
    const bool digit_follows = i + 1 < text.size() && std::isxdigit(static_cast<unsigned char>(text[i + 1]));
    if (text[i] != '0' || !begins || !digit_follows) out.push_back(text[i]);
  }
  return out;
}

bool ipv4(std::string_view text) {
  return text.find('.') != std::string_view::npos && check_ip(without_leading_zeros(text)).empty();
}
bool ipv6(std::string_view text) {
  unsigned char buffer[sizeof(in6_addr)];
  return sys::inet_pton(AF_INET6, std::string(text), buffer) == 1;
}

bool cidr(std::string_view text) {
  const auto slash = text.find('/');
  if (slash == std::string_view::npos) return false;
  const auto address = without_leading_zeros(text.substr(0, slash));
  const auto digits = text.substr(slash + 1);
  const auto bits =
      digits.find_first_not_of("0123456789") == std::string_view::npos ? parse_int(digits) : std::nullopt;
  return bits && (ipv6(address) ? *bits <= 128 : ipv4(address) && *bits <= 32);
}

bool mac(std::string_view text) {
  const auto first = text.find_first_of(":-.");
  if (first == std::string_view::npos) return false;
  const std::size_t width = text[first] == '.' ? 4 : 2;  // "0000.5e00.5301" or "00:00:5e:00:53:01"
  const auto parts = split(text, text[first]);
  const std::size_t bytes = parts.size() * width / 2;
  if (bytes != 6 && bytes != 8 && bytes != 20) return false;
  return std::all_of(parts.begin(), parts.end(), [width](std::string_view part) {
    return part.size() == width && part.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
  });
}

// `version` 0: any. The dashes may be missing.
bool uuid(std::string_view text, char version) {
  std::string digits;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool dash_place = i == 8 || i == 13 || i == 18 || i == 23;
    if (text[i] == '-' && text.size() == 36 && dash_place) continue;
    if (!std::isxdigit(static_cast<unsigned char>(text[i]))) return false;
    digits.push_back(text[i]);
  }
  if (digits.size() != 32) return false;
  if (version == 0) return true;
  const char variant = static_cast<char>(std::tolower(static_cast<unsigned char>(digits[16])));
  const bool right_variant =
      version == '3' || std::string_view("89ab").find(variant) != std::string_view::npos;
  return digits[12] == version && right_variant;
}

bool date(std::string_view text) {
  return text.size() == 10 && parse_time(std::string(text) + "T00:00:00Z").has_value();
}

bool date_time(std::string_view text) {
  static const auto kTime =
      Pattern::compile(R"(^[tT]([01]\d|2[0-3]):[0-5]\d:[0-5]\d(.\d+)?([zZ]|[+-]\d\d:\d\d)$)").value();
  return date(text.substr(0, 10)) && kTime->matches(text.substr(10));
}

// One label, or several of which the last has only letters. Labels may have the letters of any script.
bool hostname(std::string_view text) {
  static const auto kName =
      Pattern::compile(R"(^[\pL\pS\d]-?[\pL\pS\d]*$|^([\pL\pS\d]([-\pL\pS\d]*[\pL\pS\d])?\.)+\pL\pL+$)")
          .value();
  const auto labels = split(text, '.');
  return text.size() <= 255 && kName->matches(text) &&
         std::all_of(labels.begin(), labels.end(), [](std::string_view label) { return label.size() <= 63; });
}

// RFC 5322 without comments: an address, or a name with an address in angle brackets.
bool email(std::string_view text) {
  static const auto kAddress = [] {
    const std::string atom = R"([^\x00-\x20\x7f()<>\[\]:;@\\,."]+)", atoms = atom + R"((\.)" + atom + ")*";
    const std::string address = "(" + atoms + R"(|"[^"]+")@()" + atoms + R"(|\[[^\]]+\]))";
    return Pattern::compile(R"(^\s*()" + address + "|[^<>@]*<" + address + R"(>)\s*$)").value();
  }();
  return kAddress->matches(text);
}

bool uri(std::string_view text) {
  static const auto kUri =
      Pattern::compile(
          R"(^\*$|^(/|[a-zA-Z][-+.a-zA-Z\d]*:(//[^ /?]*([/?]|$)|/([^/]|$)|[^/]|$))[^\x00-\x1f\x7f]*$)")
          .value();
  return kUri->matches(text);
}

bool digits_only(std::string_view text) {
  return !text.empty() &&
         std::all_of(text.begin(), text.end(), [](unsigned char c) { return std::isdigit(c); });
}

bool credit_card(std::string_view text) {
  std::string digits;
  for (const char c : text) {
    if (c != '-' && c != ' ') digits.push_back(c);
  }
  if (!digits_only(digits) || digits.size() < 13 || digits.size() > 19) return false;
  int sum = 0;
  for (std::size_t i = 0; i < digits.size(); ++i) {
    int value = digits[digits.size() - 1 - i] - '0';
    if (i % 2 == 1) value = value * 2 > 9 ? value * 2 - 9 : value * 2;
    sum += value;
  }
  return sum % 10 == 0;
}

bool isbn(std::string_view text, std::size_t length) {
  std::string digits;
  for (const char c : text) {
    if (c != '-' && c != ' ') digits.push_back(c);
  }
  if (digits.size() != length) return false;
  int sum = 0;
  for (std::size_t i = 0; i < length; ++i) {
    const bool ten = length == 10 && i == 9 && (digits[i] == 'X' || digits[i] == 'x');
    if (!ten && !std::isdigit(static_cast<unsigned char>(digits[i]))) return false;
    const int value = ten ? 10 : digits[i] - '0';
    sum += value * (length == 10 ? static_cast<int>(i) + 1 : i % 2 == 0 ? 1 : 3);
  }
  return sum % (length == 10 ? 11 : 10) == 0;
}

bool hex_color(std::string_view text) {
  if (!text.empty() && text.front() == '#') text.remove_prefix(1);
  return (text.size() == 3 || text.size() == 6) &&
         std::all_of(text.begin(), text.end(), [](unsigned char c) { return std::isxdigit(c); });
}

bool rgb_color(std::string_view text) {
  if (!text.starts_with("rgb(") || !text.ends_with(")")) return false;
  const auto parts = split(text.substr(4, text.size() - 5), ',');
  return parts.size() == 3 && std::all_of(parts.begin(), parts.end(), [](std::string_view part) {
           const auto value = parse_int(trim(part));
           return value && *value >= 0 && *value <= 255;
         });
}

bool ssn(std::string_view text) {
  std::string digits;
  for (const char c : text) {
    if (c != '-' && c != ' ') digits.push_back(c);
  }
  return digits.size() == 9 && digits_only(digits);
}

struct Format {
  std::string_view name;
  bool (*check)(std::string_view);
};
constexpr Format kFormats[] = {
    {"bsonobjectid",
     [](std::string_view text) {
       return text.size() == 24 &&
              std::all_of(text.begin(), text.end(), [](unsigned char c) { return std::isxdigit(c); });
     }},
    {"uri", uri},
    {"email", email},
    {"hostname", hostname},
    {"ipv4", ipv4},
    {"ipv6", ipv6},
    {"cidr", cidr},
    {"mac", mac},
    {"uuid", [](std::string_view text) { return uuid(text, 0); }},
    {"uuid3", [](std::string_view text) { return uuid(text, '3'); }},
    {"uuid4", [](std::string_view text) { return uuid(text, '4'); }},
    {"uuid5", [](std::string_view text) { return uuid(text, '5'); }},
    {"isbn", [](std::string_view text) { return isbn(text, 10) || isbn(text, 13); }},
    {"isbn10", [](std::string_view text) { return isbn(text, 10); }},
    {"isbn13", [](std::string_view text) { return isbn(text, 13); }},
    {"creditcard", credit_card},
    {"ssn", ssn},
    {"hexcolor", hex_color},
    {"rgbcolor", rgb_color},
    {"byte", [](std::string_view text) { return base64_decode(text).has_value(); }},
    {"date", date},
    {"datetime", date_time},
    {"duration", [](std::string_view text) { return parse_schema_duration(text).has_value(); }},
    {"k8s-short-name", [](std::string_view text) { return check_dns1123_label(text).empty(); }},
    {"k8s-long-name", [](std::string_view text) { return check_dns1123_subdomain(text).empty(); }},
};

// Dashes in the name of a format mean nothing: "date-time" is "datetime".
const Format* find_format(std::string_view name) {
  const auto plain = [](std::string_view dashed) { return replace_all(std::string(dashed), "-", ""); };
  static const auto kByName = [&] {
    std::map<std::string, const Format*> out;
    for (const auto& format : kFormats) out.emplace(plain(format.name), &format);
    return out;
  }();
  const auto found = kByName.find(plain(name));
  return found == kByName.end() ? nullptr : found->second;
}

}  // namespace

bool has_format(std::string_view format, std::string_view text) {
  const Format* known = find_format(format);
  return known == nullptr || known->check(text);
}

bool knows_format(std::string_view type, std::string_view format) {
  if (type == "integer") return format == "int32" || format == "int64";
  if (type == "number") return format == "float" || format == "double";
  if (!type.empty() && type != "string") return false;
  return format == "password" || find_format(format) != nullptr;
}

}  // namespace mk::api
