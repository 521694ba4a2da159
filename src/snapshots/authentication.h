#pragma once

#include <string>

#include "mk/snapshots/snapshot_file.h"

// The server token protects a snapshot. The key of its state, and the digest of its facts and so of its
// state, are inside the sealed secrets. They cannot be read, changed or removed without the token.
namespace mk::snapshots {

// `shared` is the result of share_secrets(), and `token` the password of the server token.
SnapshotProtection protect_snapshot(StateForm form, std::string shared, std::string token);

}  // namespace mk::snapshots
