#pragma once

#include <string>
#include <vector>

#include "mk/rt/clock.h"
#include "stream.h"

namespace mk::net {

// Connects to the first of the addresses that answers (RFC 8305). The families take turns, and each attempt
// begins when those before it have failed, or a quarter of a second after the last one. `source` is the
// preferred local address. kServiceUnavailable has the cause of the last failure.
rt::Task<Result<Socket>> connect_first(rt::Clock& clock,
                                       std::vector<boost::asio::ip::tcp::endpoint> endpoints,
                                       std::string source = "");
// The same for the addresses of a host name, or for one address.
rt::Task<Result<Socket>> connect_socket(rt::Clock& clock, std::string host, int port,
                                        std::string source = "");

}  // namespace mk::net
