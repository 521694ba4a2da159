#pragma once

#include "cli/flags.h"
#include "mk/api/json.h"

namespace mk::kubectl {

// The --exec-* flags of `config set-credentials`.
struct CredentialPluginFlags {
  std::string command, api_version, interactive_mode, provide_cluster_info;
  std::vector<std::string> arguments, environment;

  void bind(Flags& flags);
  // Changes an entry of a kubeconfig's users. Without any of the flags the entry stays as it is.
  Result<void> apply(api::Json& entry) const;
};

}  // namespace mk::kubectl
