#pragma once

#include <string>

#include "mk/api/json.h"
#include "mk/instance/options.h"
#include "mk/instance/server_files.h"

namespace mk::instance {

enum class Tokens { kGiven, kPresent };  // which join tokens a data directory has afterwards

// What every server of a cluster shares, as JSON: its CAs with their keys, the keys that sign service
// accounts and encrypt the store, the join tokens, its id and its networks. Secret: it goes over verified TLS
// to who knows the server token, and sealed into snapshots.
std::string share_secrets(const ServerFiles& files, const Options& options);

// Puts a cluster's secrets into the data directory of a server that joins, before load_server_files(), and
// its networks into `options`. kConflict when the directory holds another cluster already, kInvalid when
// flags say something else than the cluster has (check_settings).
Result<void> take_secrets(const std::string& shared, Options& options);
// Only `ca`, `peer_ca` and `cluster_id` are set. Nothing is written.
Result<ServerFiles> read_authorities_and_id(const std::string& shared);

struct RecalledSettings {
  bool were_stored = false;
  api::JsonObject given;             // given_settings() before the stored values were applied
  std::vector<std::string> ignored;  // flags that contradict those
};
// At every start: applies the settings that the data directory has stored (apply_stored_settings).
Result<RecalledSettings> recall_settings(Options& options);
// Once the server has started with them.
Result<void> store_settings(const Options& options, const RecalledSettings& recalled);

// take_secrets() for a server that a snapshot is restored to. kInvalid: a flag contradicts a fixed setting of
// the snapshot's cluster.
Result<void> restore_secrets(const std::string& shared, const Options& options,
                             Tokens tokens = Tokens::kGiven);

// In a form that may lie about: opened by who knows the server token, its password alone. Slow on purpose.
std::string seal_secrets(const std::string& shared, const std::string& password);
Result<std::string> unseal_secrets(const std::string& sealed, const std::string& password);

}  // namespace mk::instance
