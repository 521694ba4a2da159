#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace mk::api {

// metav1.Duration in JSON: Go's spelling ("1h30m0s", "1.5s", "-250ms").
std::string duration_text(std::int64_t nanoseconds);
std::optional<std::int64_t> parse_duration(std::string_view text);
// A string of `format: duration` in a CRD: Go's spelling, or counts with units in any text ("1d", "3 days").
std::optional<std::int64_t> parse_schema_duration(std::string_view text);

}  // namespace mk::api
