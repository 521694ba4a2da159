#pragma once

#include "mk/client/informer.h"
#include "mk/rt/event.h"

namespace mk::credentials {

// Deletes the Secret of a bootstrap token when the token expires, as Kubernetes' token cleaner does.
class TokenCleaner {
 public:
  TokenCleaner(client::Client& client, rt::Clock& clock, rt::Random& random);

  void start(rt::Group& group);

 private:
  rt::Task<> run();
  // Returns the time until the next pass; nullopt if no token will expire.
  rt::Task<std::optional<rt::Duration>> remove_expired();
  rt::Task<> until_changed();

  client::Client& client_;
  rt::Clock& clock_;
  client::Informer tokens_;
  bool dirty_ = false;
  rt::Event changed_;
};

}  // namespace mk::credentials
