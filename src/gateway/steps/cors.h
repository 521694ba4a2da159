#pragma once

#include <optional>

#include "table/table.h"

// The filter CORS of HTTPRoutes: which pages may read what the pods answer, as browsers ask for it
// (https://fetch.spec.whatwg.org/#http-cors-protocol). Pure.
namespace mk::gateway {

// The answer to a browser that asks before its request; nullopt: it does not, or there is no such filter.
std::optional<net::Response> preflight(const net::Request& request, const api::Json& filters);
// What pods say themselves does not count then.
void say_who_may_read(net::Headers& answer, const net::Request& request, const api::Json& filters);

}  // namespace mk::gateway
