#pragma once

#include <memory>
#include <string>

#include "cluster_versions.h"
#include "mk/apiserver/operations.h"
#include "mk/apiserver/server.h"
#include "mk/instance/account_keys.h"
#include "mk/instance/process.h"
#include "mk/rt/group.h"
#include "shared_secret.h"

namespace mk::credentials {

// Keeps the keys of service account tokens the same on all servers. A change goes through a sealed Secret,
// and each server copies it to its data directory. A server only ever moves to later keys.
class AccountKeyKeeper {
 public:
  // Keeps `keys` as the cluster has them.
  AccountKeyKeeper(instance::Process& process, instance::AccountKeys& keys, std::string data_dir,
                   ListServerVersions servers);

  // Call it as soon as the API serves: a server that was away uses outdated keys until then.
  rt::Task<> start(apiserver::ApiServer& api, client::Client& admin, std::string sealing_key);
  rt::Task<> stop() { return group_.stop(); }

  // POST /mk/v1/service-account-keys: a new key signs, and the earlier ones still verify. With
  // {"retire": true} they stop verifying, and "staleSecrets" in the answer names the Secrets whose token is
  // invalid now.
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call);

 private:
  rt::Task<Result<void>> agree();
  rt::Task<> keep_trying();
  void take(const api::Json& json);
  rt::Task<Result<std::vector<std::string>>> find_stale_secrets(instance::AccountKeys keys);

  instance::Process& process_;
  instance::AccountKeys& keys_;
  const std::string data_dir_;
  const ListServerVersions servers_;
  apiserver::ApiServer* api_ = nullptr;
  client::Client* admin_ = nullptr;
  std::unique_ptr<SharedSecret> secret_;
  rt::Group group_;
};

}  // namespace mk::credentials
