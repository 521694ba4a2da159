#include "mk/net/http.h"

#include <algorithm>

#include "http_text.h"
#include "mk/base/strings.h"

namespace mk::net {

// Room for most messages: growing would move every field several times.
constexpr std::size_t kUsualFields = 12;

bool same_name(std::string_view a, std::string_view b) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
  return a.size() == b.size() &&
         std::equal(a.begin(), a.end(), b.begin(), [&](char x, char y) { return lower(x) == lower(y); });
}

bool list_contains(std::string_view list, std::string_view token) {
  for (const auto part : split(list, ','))
    if (same_name(trim(part), token)) return true;
  return false;
}

bool is_hop_by_hop(std::string_view name) {
  static constexpr std::string_view kNames[] = {"connection",        "keep-alive", "proxy-authenticate",
                                                "proxy-connection",  "te",         "trailer",
                                                "transfer-encoding", "upgrade"};
  return std::find(std::begin(kNames), std::end(kNames), name) != std::end(kNames);
}

namespace {

// Every request is asked for a dozen names that it mostly lacks, and their lengths tell that.
template <class Iterator>
Iterator find_field(Iterator at, Iterator end, std::string_view name) {
  while (at != end && (at->first.size() != name.size() || !same_name(at->first, name))) ++at;
  return at;
}

}  // namespace

void Headers::remove(std::string_view name) {
  const auto first = find_field(fields_.begin(), fields_.end(), name);
  if (first == fields_.end()) return;
  const auto named = [name](const auto& field) { return same_name(field.first, name); };
  fields_.erase(std::remove_if(first, fields_.end(), named), fields_.end());
}

void Headers::set(std::string name, std::string value) {
  remove(name);
  fields_.emplace_back(std::move(name), std::move(value));
}

void Headers::add(std::string name, std::string value) {
  if (fields_.capacity() == 0) fields_.reserve(kUsualFields);
  fields_.emplace_back(std::move(name), std::move(value));
}

std::string_view Headers::get(std::string_view name) const {
  const auto found = find_field(fields_.begin(), fields_.end(), name);
  return found == fields_.end() ? std::string_view() : found->second;
}

bool Headers::has(std::string_view name) const {
  return find_field(fields_.begin(), fields_.end(), name) != fields_.end();
}

Query::Query(std::string_view text) {
  if (text.empty()) return;
  const auto decode = [](std::string_view part) {
    auto decoded = url_decode(part, true);
    return decoded ? std::move(*decoded) : std::string(part);
  };
  for (const auto part : split(text, '&')) {
    if (part.empty()) continue;
    const auto equals = part.find('=');
    const auto value = equals == std::string_view::npos ? std::string_view() : part.substr(equals + 1);
    fields_.emplace_back(decode(part.substr(0, equals)), decode(value));
  }
}

std::string_view Query::get(std::string_view name) const {
  for (const auto& [key, value] : fields_)
    if (key == name) return value;
  return {};
}

bool Query::has(std::string_view name) const {
  return std::any_of(fields_.begin(), fields_.end(), [&](auto& field) { return field.first == name; });
}

std::vector<std::string> Query::all(std::string_view name) const {
  std::vector<std::string> out;
  for (const auto& [key, value] : fields_)
    if (key == name) out.push_back(value);
  return out;
}

bool Query::flag(std::string_view name) const {
  return has(name) && get(name) != "0" && !same_name(get(name), "false");
}

std::string_view status_text(int status) {
  switch (status) {
    case 100:
      return "Continue";
    case 101:
      return "Switching Protocols";
    case 200:
      return "OK";
    case 201:
      return "Created";
    case 202:
      return "Accepted";
    case 204:
      return "No Content";
    case 206:
      return "Partial Content";
    case 301:
      return "Moved Permanently";
    case 302:
      return "Found";
    case 304:
      return "Not Modified";
    case 307:
      return "Temporary Redirect";
    case 308:
      return "Permanent Redirect";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 406:
      return "Not Acceptable";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 410:
      return "Gone";
    case 413:
      return "Request Entity Too Large";
    case 415:
      return "Unsupported Media Type";
    case 416:
      return "Requested Range Not Satisfiable";
    case 422:
      return "Unprocessable Entity";
    case 426:
      return "Upgrade Required";
    case 429:
      return "Too Many Requests";
    case 431:
      return "Request Header Fields Too Large";
    case 500:
      return "Internal Server Error";
    case 501:
      return "Not Implemented";
    case 502:
      return "Bad Gateway";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    default:
      return "Status";
  }
}

// Bytes of the fields that callers add behind the others.
constexpr std::size_t kMoreFields = 128;

void append_fields(std::string& out, const Headers& headers) {
  const std::size_t begin = out.size();
  std::size_t size = begin;
  for (const auto& [name, value] : headers.all()) size += name.size() + value.size() + 4;
  out.reserve(size + kMoreFields);
  out.resize(size);
  char* to = out.data() + begin;
  for (const auto& [name, value] : headers.all()) {
    to = std::replace_copy_if(
        name.begin(), name.end(), to, [](unsigned char c) { return c <= ' ' || c == ':'; }, '-');
    *to++ = ':';
    *to++ = ' ';
    const char* const from = value.data();
    const std::size_t count = value.size();  // which the compiler would read again after each byte
    // A line break in a name or a value would let whoever chose it write headers of their own.
    for (std::size_t i = 0; i < count; ++i)
      to[i] = from[i] == '\r' || from[i] == '\n' || from[i] == '\0' ? ' ' : from[i];
    to += count;
    *to++ = '\r';
    *to++ = '\n';
  }
}

}  // namespace mk::net
