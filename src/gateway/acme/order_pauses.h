#pragma once

#include <chrono>
#include <map>
#include <string>

#include "cluster/settings.h"

namespace mk::gateway {

// When each host whose order has failed may be ordered again. All servers share this as a text, because the
// ACME server counts the failures of the account. Times are Unix seconds. Pure.
class OrderPauses {
 public:
  // A text that was written under other settings has no pauses.
  OrderPauses(std::string_view text, const AcmeSettings& settings);

  std::chrono::seconds left(const std::string& host, std::int64_t now) const;
  // Returns the pause: a back-off, or the server's Retry-After if that is longer.
  std::chrono::seconds fail(const std::string& host, std::int64_t now, std::chrono::seconds retry_after);
  void succeed(const std::string& host) { pauses_.erase(host); }
  std::string text(std::int64_t now) const;

 private:
  struct Entry {
    std::int64_t until = 0, failures = 0;
  };

  std::string digest_;  // of the settings
  std::map<std::string, Entry> pauses_;
};

}  // namespace mk::gateway
