#pragma once

#include <span>

#include "receivers/receiver.h"
#include "state/outbox.h"

namespace mk::alerts {

inline constexpr std::string_view kTestReason = "AlertTest";

// The request or the mail that tells a receiver of these notices, of which there must be one.
net::Submission format_message(const Receiver& receiver, std::string_view site,
                               std::span<const Notice> notices, std::int64_t now);

// An alert as the JSON webhook and `mk alert list` show it.
api::JsonObject alert_json(const Alert& alert);

}  // namespace mk::alerts
