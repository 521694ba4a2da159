#pragma once

#include <functional>
#include <memory>
#include <string>

#include "cluster_versions.h"
#include "mk/apiserver/operations.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/rt/group.h"
#include "shared_secret.h"

namespace mk::credentials {

// The cluster's CAs, which are replaced while it runs: all servers have the same at once, and one that was
// away when it comes back.
class AuthorityKeeper {
 public:
  // Keeps `files` as the cluster has them. `changed`: certificates and who is trusted are to be made anew of
  // them.
  AuthorityKeeper(instance::Process& process, instance::ServerFiles& files, std::string data_dir,
                  ListServerVersions servers, std::function<void()> changed);

  // Once the API serves; `admin` may do everything. Who leads replaces CAs that end within the next years.
  void start(client::Client& admin, std::function<bool()> leads);
  rt::Task<> stop() { return group_.stop(); }

  // POST /mk/v1/authorities: new CAs, which those before them vouch for. With {"retire": true}: those before
  // count no longer, and neither do the client CAs of a migration, bootstrap tokens and the credentials of
  // `mk kubeconfig`.
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call, bool has_witness);

 private:
  rt::Task<> agree();
  rt::Task<> replace_in_time(std::function<bool()> leads);
  rt::Task<Result<void>> replace(bool retire);
  void take(const api::Json& json);

  instance::Process& process_;
  instance::ServerFiles& files_;
  const std::string data_dir_;
  const ListServerVersions servers_;
  const std::function<void()> changed_;
  client::Client* admin_ = nullptr;
  std::unique_ptr<SharedSecret> secret_;
  rt::Group group_;
};

}  // namespace mk::credentials
