#pragma once

#include <set>
#include <string>

#include "mk/apiserver/server.h"
#include "mk/base/retried_work.h"
#include "mk/instance/process.h"
#include "mk/instance/revocations.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::credentials {

// Whether the deletion of this Secret of kube-system revokes a credential.
bool holds_credential(const api::Object& secret);

// Keeps this server's record of removed nodes and deleted tokens current, and applies it again after a
// restore. A revocation is in the record before its writer gets a response.
class RevocationKeeper {
 public:
  RevocationKeeper(instance::Process& process, instance::DataDirectory paths)
      : process_(process), paths_(std::move(paths)), group_(process.loop.executor()) {}

  // Call this before the API listens. If the store or an admission webhook refuses the writes, they are
  // repeated in the background. `admin` may do everything.
  rt::Task<Result<void>> start(apiserver::ApiServer& api, client::Client& admin);
  rt::Task<> stop() { return group_.stop(); }

  // The users whom the record revokes, and the store does not yet.
  const std::set<std::string>& suspended_users() const { return suspended_users_; }

 private:
  rt::Task<Result<void>> reapply();
  rt::Task<Result<void>> reapply_removal(std::string node, instance::Revocations::Removal removal);
  rt::Task<Result<void>> put_secret(api::Key key, api::JsonObject data);
  rt::Task<> keep_trying();
  void record();

  instance::Process& process_;
  const instance::DataDirectory paths_;
  apiserver::ApiServer* api_ = nullptr;
  client::Client* admin_ = nullptr;
  instance::Revocations known_;
  bool is_reapplying_ = false;  // the store was restored, and may lack a part of the record
  std::set<std::string> suspended_users_;
  RetriedWork recording_{"node", "RevocationNotRecorded",
                         "cannot record the revoked credentials, so a restore may undo them"};
  rt::Event recording_failed_;
  rt::Group group_;
};

}  // namespace mk::credentials
