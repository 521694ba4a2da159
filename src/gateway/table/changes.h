#pragma once

#include <optional>

#include "table/table.h"

// The filters of HTTPRoutes at work. Pure.
namespace mk::gateway {

// Says where a message ends, or is between two neighbours: no filter may touch it.
bool is_framing(std::string_view header);

// The answer of a route, or of one of its backends, whose filters redirect; nullopt: they do not.
std::optional<net::Response> redirection(const Asked& asked, const Route& route, const api::Json& filters);

// Header fields that are set, added and removed, and another path or host for the pod.
void change_request(net::Request& request, const Route& route, const api::Json& filters);
void change_answer(net::Headers& headers, const api::Json& filters);

}  // namespace mk::gateway
