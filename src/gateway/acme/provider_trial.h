#pragma once

#include <string>

#include "acme/lego.h"
#include "mk/gateway/dns_provider.h"

namespace mk::gateway {

// Changes when lego is installed or replaced; "" if this machine has none.
std::string lego_identity();

// Has the installed lego set the provider up. It contacts no ACME server, and changes no record.
rt::Task<ProviderTrial> try_provider(rt::Loop& loop, rt::Clock& clock, DnsChallenge settings);

}  // namespace mk::gateway
