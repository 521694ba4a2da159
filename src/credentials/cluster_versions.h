#pragma once

#include <functional>
#include <string>
#include <vector>

#include "mk/client/client.h"
#include "mk/membership/membership.h"

namespace mk::credentials {

using ListServerVersions = std::function<std::vector<membership::ServerVersion>()>;

// kConflict if a node or a connected server runs another release than this server, because it might not
// follow a change of the cluster's keys. `change` begins the message's last clause: "CAs are replaced".
rt::Task<Result<void>> check_cluster_versions(client::Client& admin, ListServerVersions servers,
                                              std::string change);

}  // namespace mk::credentials
