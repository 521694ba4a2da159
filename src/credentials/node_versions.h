#pragma once

#include <string>

#include "mk/client/client.h"

namespace mk::credentials {

// kConflict if a node runs another release than this server, because it might not follow a change of the
// cluster's keys. `change` begins the message's last clause: "CAs are replaced".
rt::Task<Result<void>> check_node_versions(client::Client& admin, std::string change);

}  // namespace mk::credentials
