#pragma once

#include <span>

#include "receivers/receiver.h"
#include "state/outbox.h"

namespace mk::alerts {

inline constexpr std::string_view kTestReason = "AlertTest";

struct Site {
  std::string name;
  std::string state = {};  // "mk v1.37.3+mk.6; revision 0123456789ab; healthy"
};

net::Submission format_heartbeat(const Receiver& receiver, const Site& site);
// The request or the mail that tells a receiver of these notices, of which there must be one.
net::Submission format_message(const Receiver& receiver, const Site& site, std::span<const Notice> notices,
                               std::int64_t now);

// An alert as the JSON webhook and `mk alert list` show it.
api::JsonObject alert_json(const Alert& alert);

}  // namespace mk::alerts
