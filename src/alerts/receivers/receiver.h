#pragma once

#include <string>
#include <vector>

#include "mk/net/submission.h"

namespace mk::alerts {

struct Receiver {
  enum class Kind { kWebhook, kNtfy, kSlack, kAlertmanager, kMail, kHeartbeat };

  Kind kind = Kind::kWebhook;
  std::string name;        // for people, without a secret: "receiver 1 (ntfy at ntfy.sh)"
  std::string subject;     // of a finding about it: "alert receiver 1"
  std::string id;          // the same on all servers that have this URL
  net::Submission target;  // without headers and body

  // Replaces each part of the URL that may be a secret, for an answer that repeats it.
  std::string redact(std::string text) const;
};

// The errors are kInvalid, and never quote a URL.
Result<std::vector<Receiver>> parse_receivers(const std::vector<std::string>& urls);
Result<Receiver> parse_heartbeat(const std::string& url);

}  // namespace mk::alerts
