#pragma once

#include "mk/net/server.h"
#include "table/table.h"

// The headers that belong to proxies and to single connections.
namespace mk::gateway {

// Removes hop-by-hop headers and, unless they come from a trusted proxy, those that name the client.
void leave_out_own(net::Headers& headers, bool is_from_trusted_proxy = false);

// Returns the protocol that a request wants to switch to, or "". HTTP/2 is never one, because the requests
// inside of it would bypass the routes.
std::string_view wanted_upgrade(const net::Exchange& exchange);
std::string host_of(const net::Request& request);  // in lower case, without a port
bool expects_continue(const net::Request& request);
bool is_from_trusted_proxy(const net::Exchange& exchange, const Table& table, Door door);
// Whether the client used HTTPS, with the gateway or with a trusted proxy.
bool client_uses_https(const net::Exchange& exchange, const Table& table, Door door);

// Returns `from` as a backend gets it, without the body.
net::Request with_forwarded_headers(const net::Exchange& exchange, const net::Request& from,
                                    const Table& table, Door door);

}  // namespace mk::gateway
