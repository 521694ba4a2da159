#pragma once

#include <memory>

#include "mk/client/informer.h"
#include "mk/instance/process.h"
#include "mk/instance/revocations.h"
#include "mk/rt/group.h"

namespace mk::credentials {

// Keeps this server's record of removed nodes and deleted tokens current, and applies it again after a
// restore.
class RevocationKeeper {
 public:
  RevocationKeeper(instance::Process& process, instance::DataDirectory paths)
      : process_(process), paths_(std::move(paths)), group_(process.loop.executor()) {}

  // Call this before the API listens, so that a removed machine gets no request through. If the store or an
  // admission webhook refuses the writes, they are repeated in the background. `admin` may do everything.
  rt::Task<> start(client::Client& admin);
  rt::Task<> stop() { return group_.stop(); }

 private:
  rt::Task<Result<void>> reapply();
  rt::Task<Result<void>> reapply_removal(std::string node, instance::Revocations::Removal removal);
  rt::Task<Result<void>> put_secret(api::Key key, api::JsonObject data);
  rt::Task<> follow();
  void record();

  instance::Process& process_;
  const instance::DataDirectory paths_;
  client::Client* admin_ = nullptr;
  instance::Revocations known_;
  std::unique_ptr<client::Informer> secrets_;
  rt::Group group_;
};

}  // namespace mk::credentials
