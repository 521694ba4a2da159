#pragma once

#include "mk/net/client.h"

namespace mk::net {

// Makes a client connect through the proxy that HTTPS_PROXY and NO_PROXY name for its https URL, with
// CONNECT. Only a proxy that speaks plain HTTP is used. No error has the proxy's password. `clock` must
// outlive the client.
Result<void> use_proxy_of_environment(rt::Clock& clock, ClientOptions& options);

// The same for the proxy at this URL. kInvalid: it is no plain HTTP proxy.
Result<void> use_proxy(rt::Clock& clock, ClientOptions& options, std::string url);

}  // namespace mk::net
