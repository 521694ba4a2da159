#pragma once

#include <span>

#include "state/outbox.h"

// The words of a message, for all receivers that show text.
namespace mk::alerts {

// Makes foreign text one line of valid UTF-8 without control characters, and shortens it.
std::string one_line(std::string_view text, std::size_t bytes_max);

std::string time_text(std::int64_t seconds);

// Requires a notice. "shop-1: DiskFull: machine till-1, and 2 more".
std::string title_of(std::string_view site, std::span<const Notice> notices);

// Describes the first notices in full, names as many further ones as fit, and counts the rest. `escape` is
// applied before the text is measured. Advice is never cut, because a part of a command may do harm.
using Escape = std::string (*)(std::string text);
std::string body_of(std::span<const Notice> notices, std::size_t bytes_max, Escape escape = nullptr);

}  // namespace mk::alerts
