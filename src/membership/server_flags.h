#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "mk/client/informer.h"
#include "mk/instance/cluster_settings.h"
#include "mk/instance/process.h"
#include "mk/rt/group.h"
#include "server_group.h"

namespace mk::membership {

// Servers tell each other what their flags say for the whole cluster, in a ConfigMap of kube-system that a
// server alone does not have. Where they differ the log says so, and `mk members` (ServerGroup::list).
class ServerFlags {
 public:
  ServerFlags(instance::Process& process, const instance::Options& options,
              const instance::ServerFiles& files, ServerGroup& servers);

  void start(client::Client& admin);
  rt::Task<> stop() { return group_.stop(); }

 private:
  rt::Task<> tell();
  rt::Task<Result<void>> write();
  void learn(const api::Object& told);

  instance::Process& process_;
  ServerGroup& servers_;
  const std::string id_;
  const api::Json own_;
  client::Client* admin_ = nullptr;
  std::unique_ptr<client::Informer> informer_;
  std::set<std::string> differing_;  // what the log has said
  rt::Group group_;
};

}  // namespace mk::membership
