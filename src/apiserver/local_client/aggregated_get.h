#pragma once

#include <optional>

#include "aggregation/aggregator.h"
#include "local_client/local_client.h"

namespace mk::apiserver {

// An in-process GET from an aggregated API server, with the authorization and the audit log of a request over
// HTTPS. `target` is a path with its query; nullopt: no APIService claims it.
rt::Task<Result<std::optional<api::Json>>> aggregated_get(LocalServer server, Aggregator& aggregator,
                                                          UserInfo user, std::string target);

}  // namespace mk::apiserver
