#include "table/normalize.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::gateway {
namespace {

bool is_unreserved(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '.' ||
         c == '_' || c == '~';
}

// Brackets are not in RFC 3986's grammar of a path, but browsers and Go leave them unencoded.
bool is_path_character(char c) {
  return is_unreserved(c) || c == '/' ||
         std::string_view("!$&'()*+,;=:@[]").find(c) != std::string_view::npos;
}

bool is_host_character(char c) {
  return c == '%' || (is_path_character(c) && c != '/' && c != '@');
}

// The byte of the escape that begins at `at`.
std::optional<char> escape_at(std::string_view path, std::size_t at) {
  const auto decoded = path[at] == '%' ? url_decode(path.substr(at, 3), false) : std::nullopt;
  return decoded ? std::optional(decoded->front()) : std::nullopt;
}

// True for most requests, which then need no copy.
bool is_plain_path(std::string_view path) {
  char previous = '\0';
  for (const char c : path) {
    if (!is_path_character(c) || (previous == '/' && (c == '/' || c == '.'))) return false;
    previous = c;
  }
  return path.starts_with('/');
}

// nginx decodes %2F before it resolves dot segments, IIS does so with %5C, and Tomcat drops ";parameters".
bool hides_parent_segment(std::string_view segment) {
  if (segment.find("..") == std::string_view::npos) return false;
  const std::string decoded = replace_all(url_decode(segment, false).value_or(""), "\\", "/");
  const auto parts = split(decoded, '/');
  return std::any_of(parts.begin(), parts.end(), [](std::string_view part) {
    return part.substr(0, part.find_first_of(std::string_view(";\0", 2))) == "..";
  });
}

Error bad_path(const char* why) {
  return Error(Reason::kBadRequest, std::string("the request's path ") + why);
}

// The length of the host before an optional ":PORT"; nullopt if the authority is malformed.
std::optional<std::size_t> host_length(std::string_view authority) {
  if (!std::ranges::all_of(authority, is_host_character)) return std::nullopt;
  const std::size_t end =
      authority.starts_with('[') ? authority.find(']') + 1 : std::min(authority.find(':'), authority.size());
  const std::string_view host = authority.substr(0, end), port = authority.substr(end);
  const bool has_valid_port =
      port.empty() || (port[0] == ':' && port.find_first_not_of("0123456789", 1) == std::string_view::npos);
  if (!has_valid_port || host.find("..") != std::string_view::npos) return std::nullopt;
  return end;
}

// The length of "http://" or "https://" at the start of a target; 0 if it has neither.
std::size_t scheme_length(std::string_view target) {
  const std::string start = to_lower(target.substr(0, 8));
  return start.starts_with("http://") ? 7 : start == "https://" ? 8 : 0;
}

}  // namespace

std::string normalize_escapes(std::string_view path) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string out;
  for (std::size_t at = 0; at < path.size(); ++at) {
    const auto escaped = escape_at(path, at);
    const char c = escaped.value_or(path[at]);
    if (escaped) at += 2;
    if (escaped ? is_unreserved(c) : is_path_character(c)) {
      out += c;
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return out;
}

std::optional<std::string> decode_letters(std::string_view path) {
  if (path.find('%') == std::string_view::npos) return std::nullopt;
  std::string out;
  for (std::size_t at = 0; at < path.size(); ++at) {
    const auto escaped = escape_at(path, at);
    const bool is_letter = escaped && static_cast<unsigned char>(*escaped) >= 0x80;
    out += is_letter ? *escaped : path[at];
    if (is_letter) at += 2;
  }
  // An expression would not match beyond a byte that is not UTF-8.
  return out.size() == path.size() ? std::nullopt : std::optional(to_valid_utf8(out));
}

std::string resolved_path(std::string_view path) {
  std::string decoded;
  for (std::size_t at = 0; at < path.size(); ++at) {
    const auto escaped = path[at] == '%' ? url_decode(path.substr(at, 3), false) : std::nullopt;
    const char c = escaped ? escaped->front() : path[at];
    decoded += c == '\\' ? '/' : c;
    if (escaped) at += 2;
  }
  std::string out;
  for (std::string_view segment : split(decoded, '/')) {
    segment = segment.substr(0, segment.find(';'));
    if (segment == "..") {
      out.resize(out.empty() ? 0 : out.rfind('/'));
    } else if (!segment.empty() && segment != ".") {
      out.append("/").append(segment);
    }
  }
  if (out.empty() || decoded.ends_with('/')) out += '/';
  return out;
}

Result<std::string> normalize_path(std::string_view path) {
  if (!path.starts_with('/')) return bad_path("does not begin with a slash");
  for (std::size_t at = 0; at < path.size(); ++at) {
    const auto byte = static_cast<unsigned char>(path[at]);
    if (byte < 0x20 || byte == 0x7f) return bad_path("has a control character");
    if (byte == '#') return bad_path("has a fragment");
    if (byte == '%' && !escape_at(path, at)) return bad_path("has an invalid percent-encoding");
  }
  const std::string escaped = normalize_escapes(path);
  std::string out;
  for (const std::string_view segment : split(escaped, '/')) {
    if (segment == "..") {
      out.resize(out.empty() ? 0 : out.rfind('/'));
    } else if (hides_parent_segment(segment)) {
      return bad_path("has \"..\" next to an encoded slash, a backslash or a semicolon");
    } else if (!segment.empty() && segment != ".") {
      out.append("/").append(segment);
    }
  }
  if (out.empty() || path.ends_with('/')) out += '/';
  return out;
}

Result<std::optional<net::Request>> normalize_request(const net::Request& request) {
  std::string_view path = request.path(), host = request.headers.get("Host");
  const std::string_view query = std::string_view(request.target).substr(path.size());  // with its "?"
  const std::size_t scheme = path.starts_with('/') ? 0 : scheme_length(path);
  if (scheme > 0) {
    const std::size_t slash = std::min(path.find('/', scheme), path.size());
    host = path.substr(scheme, slash - scheme);
    path = slash == path.size() ? "/" : path.substr(slash);
  }
  const auto length = host_length(host);
  if (!length) return Error(Reason::kBadRequest, "the request's host is malformed");
  const std::size_t dot = host.substr(0, *length).ends_with('.') ? 1 : 0;
  const bool keeps_host = scheme == 0 && dot == 0;
  if (keeps_host && is_plain_path(path)) return std::optional<net::Request>();
  MK_ASSIGN(std::string target, normalize_path(path));
  if (keeps_host && target == path) return std::optional<net::Request>();
  net::Request out(request.method, std::move(target.append(query)));
  out.headers = request.headers;
  if (!keeps_host) out.headers.set("Host", std::string(host).erase(*length - dot, dot));
  return std::optional(std::move(out));
}

}  // namespace mk::gateway
