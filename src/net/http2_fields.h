#pragma once

#include <nghttp2/nghttp2.h>

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "mk/net/http.h"

namespace mk::net {

// `name` and `value` must outlive it.
nghttp2_nv http2_field(std::string_view name, std::string_view value,
                       std::uint8_t flags = NGHTTP2_NV_FLAG_NONE);

// Clients may send each cookie as a field of its own. Handlers and HTTP/1.1 expect one header, with "; "
// between the cookies (RFC 9113, section 8.2.3).
void join_cookies(Headers& headers);

// Header fields as nghttp2 takes them, without those of a connection. `headers` must outlive it.
class Http2Fields {
 public:
  explicit Http2Fields(const Headers& headers,
                       std::initializer_list<std::pair<std::string_view, std::string_view>> first = {});
  const std::vector<nghttp2_nv>& all() const { return fields_; }

 private:
  std::vector<std::string> cleaned_;
  std::vector<nghttp2_nv> fields_;
};

}  // namespace mk::net
