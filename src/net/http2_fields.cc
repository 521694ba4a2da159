#include "http2_fields.h"

#include <algorithm>

#include "http_text.h"

namespace mk::net {
namespace {

// Fields of a connection have no place in a message of HTTP/2 (RFC 9113, section 8.2.2).
bool is_connection_field(std::string_view name) {
  constexpr std::string_view kNames[] = {"connection", "keep-alive", "proxy-connection", "transfer-encoding",
                                         "upgrade"};
  return std::any_of(std::begin(kNames), std::end(kNames),
                     [&](std::string_view own) { return same_name(own, name); });
}

}  // namespace

nghttp2_nv http2_field(std::string_view name, std::string_view value, std::uint8_t flags) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));  // read only, says its manual
  };
  return {bytes(name), bytes(value), name.size(), value.size(), flags};
}

Http2Fields::Http2Fields(const Headers& headers,
                         std::initializer_list<std::pair<std::string_view, std::string_view>> first) {
  fields_.reserve(first.size() + headers.all().size());
  cleaned_.reserve(headers.all().size());  // so that none of them moves
  for (const auto& [name, value] : first) fields_.push_back(http2_field(name, value));
  for (const auto& [name, value] : headers.all()) {
    if (is_connection_field(name)) continue;
    std::string_view shown = value;
    if (value.find_first_of(std::string_view("\r\n\0", 3)) != std::string::npos) {  // none may leave us
      cleaned_.push_back(value);
      for (char& c : cleaned_.back())
        if (c == '\r' || c == '\n' || c == '\0') c = ' ';
      shown = cleaned_.back();
    }
    // What differs in every answer would only push the rest out of the compression table.
    const bool unique = same_name(name, "Audit-Id");
    fields_.push_back(http2_field(name, shown, unique ? NGHTTP2_NV_FLAG_NO_INDEX : NGHTTP2_NV_FLAG_NONE));
  }
}

void join_cookies(Headers& headers) {
  if (!headers.has("cookie")) return;
  std::string joined;
  for (const auto& [name, value] : headers.all())
    if (same_name(name, "cookie")) joined.append(joined.empty() ? "" : "; ").append(value);
  headers.set("cookie", std::move(joined));
}

}  // namespace mk::net
