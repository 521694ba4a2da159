#pragma once

#include "mk/instance/process.h"
#include "mk/preflight/preflight.h"

namespace mk::preflight {

// Tries lego with the DNS provider that the server of this machine has in its cluster. There is no result if
// no server runs here, or if it has no provider.
rt::Task<CheckResults> check_dns_provider(instance::Process& process, const instance::Options& options);

}  // namespace mk::preflight
