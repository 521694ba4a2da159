#pragma once

#include "mk/apiserver/server.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/options.h"

namespace mk::node {

// Reads --kube-apiserver-arg, and the files that it names.
Result<void> read_api_arguments(const instance::Options& options, apiserver::AuditOptions& audit,
                                apiserver::AccessOptions& access);

// The options of the API server that follow from the settings alone. `options` must outlive the result.
apiserver::ServerOptions api_options(const instance::Options& options,
                                     const instance::NetworkSettings& network);

}  // namespace mk::node
