#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/base/result.h"
#include "mk/instance/data_directory.h"

namespace mk::instance {

// What a restore must not undo. Each server keeps it beside its store, which may be damaged by then.
struct Revocations {
  struct Removal {
    api::JsonObject removed;    // the data of NAME.node-removed.mk (mk/apiserver/node_names.h)
    api::JsonObject successor;  // that of NAME.node-password.mk, if another machine has the name now
  };
  std::map<std::string, Removal> nodes;                                 // by name
  std::vector<std::string> bootstrap_tokens, deleted_bootstrap_tokens;  // the uids of their Secrets
  std::int64_t tokens_revision = 0;  // of the last change of the join tokens
};

api::Json to_json(const Revocations& revocations);
Revocations parse_revocations(const api::Json& json);

// kNotFound: this server has never run, or only with an earlier release.
Result<Revocations> read_revocations(const DataDirectory& paths);
Result<void> write_revocations(const DataDirectory& paths, const Revocations& revocations);

}  // namespace mk::instance
