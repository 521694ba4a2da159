#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

#include "mk/net/http.h"
#include "mk/rt/task.h"

namespace mk::kubectl {

// What -v writes: each request's status from level 6, its headers from 7, and the response's from 8. Bodies
// and credentials are never written.
class RequestLog {
 public:
  RequestLog() = default;
  RequestLog(std::ostream& out, std::int64_t level, std::string base_url)
      : out_(&out), level_(level), base_url_(std::move(base_url)) {}

  // Returns the part of the line that response() repeats.
  std::string request(const net::Request& request) const;
  void response(const std::string& request, int status, const net::Headers& headers, rt::Duration took) const;
  void note(std::string_view text) const;  // from level 1

 private:
  std::ostream* out_ = nullptr;
  std::int64_t level_ = 0;
  std::string base_url_;
};

}  // namespace mk::kubectl
