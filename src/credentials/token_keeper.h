#pragma once

#include <memory>
#include <string>

#include "mk/apiserver/operations.h"
#include "mk/apiserver/server.h"
#include "mk/base/retried_work.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/rt/group.h"
#include "shared_secret.h"
#include "token_cleaner.h"

namespace mk::credentials {

inline constexpr const char* kJoinTokensSecret = "join-tokens";  // in kube-system

// The tokens that agents and servers join with, the same on every server. The truth is a Secret of
// kube-system, encrypted so that only servers read it; files of each server have a copy, which is all that a
// start without the others has. Rotation reaches every server at once, and one that was away when it comes
// back.
class TokenKeeper {
 public:
  // Keeps `files` as the cluster has it.
  TokenKeeper(instance::Process& process, instance::ServerFiles& files, std::string data_dir);

  const apiserver::JoinTokens& tokens() const { return tokens_; }
  // Once the API serves; `admin` may do everything. While the store takes no writes, nobody joins.
  rt::Task<> start(client::Client& admin);
  rt::Task<> stop() { return group_.stop(); }

  // /mk/v1/tokens: POST {"agent": true, "server": true, "token": "of servers, if not a random one"} makes new
  // ones.
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call);

 private:
  rt::Task<bool> try_to_agree();
  rt::Task<> keep_trying();
  rt::Task<Result<void>> agree();
  rt::Task<Result<void>> publish(std::string agent, std::string server, std::string version);
  bool has_newer_tokens() const;
  bool take(const api::Json& tokens);

  instance::Process& process_;
  instance::ServerFiles& files_;
  const std::string data_dir_;
  apiserver::JoinTokens tokens_;
  std::unique_ptr<TokenCleaner> cleaner_;
  std::unique_ptr<SharedSecret> secret_;
  RetriedWork agreement_{"node", "JoinFailed", "cannot let machines join yet"};
  rt::Group group_;
};

}  // namespace mk::credentials
