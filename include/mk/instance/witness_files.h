#pragma once

#include <cstdint>
#include <string>

#include "mk/instance/options.h"
#include "mk/instance/server_files.h"

// What a witness keeps in <data-dir>/server beside its store: its id, the cluster's id, its peer certificate
// and the certificates that it trusts. It keeps no key of a CA, no encryption key and no token.
namespace mk::instance {

bool is_witness_directory(const DataDirectory& paths);
// A witness and a full server cannot use each other's data directory.
Result<void> check_server_kind(const DataDirectory& paths, bool is_witness);

// Takes what a witness needs from the answer of share_secrets(). The result also has `ca` and `admin`, with
// which the witness asks to be added, and which are not written to the disk.
Result<ServerFiles> create_witness_files(const std::string& shared, const Options& options);
// Only the ids, `peer` and the certificate of `peer_ca` are set. kNotFound: the witness has not joined.
Result<ServerFiles> load_witness_files(const DataDirectory& paths);

}  // namespace mk::instance
