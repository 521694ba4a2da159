#include "cluster/request_log.h"

#include <fmt/format.h>

#include <ostream>

#include "mk/base/terminal_text.h"
#include "mk/net/status_text.h"

namespace mk::kubectl {
namespace {

constexpr int kStatusLevel = 6, kRequestHeadersLevel = 7, kResponseHeadersLevel = 8;

std::string header_block(const net::Headers& headers) {
  std::string out = " headers=<\n";
  for (const auto& [name, value] : headers.all()) out += fmt::format("\t{}: {}\n", name, value);
  return out + " >";
}

}  // namespace

std::string RequestLog::request(const net::Request& request) const {
  if (level_ < kStatusLevel) return "";
  std::string line = fmt::format(R"(verb="{}" url="{}{}")", request.method, base_url_, request.target);
  if (level_ >= kRequestHeadersLevel) note(R"("Request" )" + line + header_block(request.headers));
  return line;
}

void RequestLog::response(const std::string& request, int status, const net::Headers& headers,
                          rt::Duration took) const {
  if (level_ < kStatusLevel) return;
  note(fmt::format(R"("Response" {} status="{} {}"{} milliseconds={})", request, status,
                   net::status_text(status), level_ >= kResponseHeadersLevel ? header_block(headers) : "",
                   std::chrono::duration_cast<std::chrono::milliseconds>(took).count()));
}

void RequestLog::note(std::string_view text) const {
  if (level_ > 0) *out_ << terminal_text(text) << "\n";
}

}  // namespace mk::kubectl
