#pragma once

#include <string>

#include "mk/base/memory_charge.h"
#include "mk/net/server.h"

// A server's exchanges, and the WebSockets and SPDY sessions that come from them, charge their buffers to an
// account. A handler does nothing for this, except that it names the account once it knows the user.
namespace mk::net {

class Accounted {
 public:
  virtual ~Accounted() = default;
  virtual std::string account() const = 0;
};

// Returns "" for a client's side of a connection.
std::string account_of(const auto& stream) {
  const auto* accounted = dynamic_cast<const Accounted*>(&stream);
  return accounted == nullptr ? std::string() : accounted->account();
}

// Names the account, and charges it for the request, if that is large, and for `overhead` until the exchange
// ends. The account is set even if the charge is refused. `exchange` is the server's own, not a wrapper.
Result<void> charge_to(Exchange& exchange, std::string account, std::size_t overhead = 0);

// Answers pings until the socket is closed, and drops messages as their bytes arrive.
rt::Task<> discard_messages(WebSocket& socket);

}  // namespace mk::net
