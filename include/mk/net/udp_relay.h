#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "mk/base/ip.h"
#include "mk/base/result.h"
#include "mk/base/unique_fd.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"

namespace mk::net {

struct UdpTarget {
  std::string endpoint;             // "10.42.0.5:53"
  std::optional<IpAddress> source;  // the preferred local address
};

// Passes datagrams on, and the responses back from the address that the client used. Each client has a
// session with a socket of its own, which ends a minute after its last response, or when the target refuses.
class UdpRelay {
 public:
  static constexpr std::size_t kSessionsMax = 4096;  // a new one then ends the one that has waited longest

  virtual ~UdpRelay() = default;
  virtual rt::Task<> stop() = 0;
};

// A socket for relay_udp() that no event loop watches. kConflict when the port is taken.
Result<UniqueFd> bind_relay_socket(const std::string& address, int port);
// `choose` gives the target of a new session; nullopt drops the datagram.
std::unique_ptr<UdpRelay> relay_udp(rt::Loop& loop, rt::Clock& clock, UniqueFd socket,
                                    std::function<std::optional<UdpTarget>()> choose);

}  // namespace mk::net
