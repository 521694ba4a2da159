#pragma once

#include <string>

#include "encryption/encrypted_store.h"
#include "mk/apiserver/operations.h"
#include "mk/instance/process.h"
#include "mk/quorum/replicated_store.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::credentials {

// Encryption at rest as administrators switch it: keys and resources in the key ring, which all servers
// share; objects are rewritten by whoever leads, and after a crash by whoever leads then.
class Encryption {
 public:
  Encryption(instance::Process& process, quorum::ReplicatedStore& raw, EncryptedStore& store);

  // `wanted`: --secrets-encryption. It counts once; afterwards operate() decides.
  rt::Task<Result<void>> start(bool wanted, std::vector<std::string> resources);
  rt::Task<> stop() { return group_.stop(); }
  void leading_changed() { news_.notify_all(); }

  // /mk/v1/encryption: GET tells the state; POST {"action": "enable" | "disable" | "rotate-keys",
  // "resources"}.
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call);

  // Enables the encryption of Secrets. kConflict until the store holds none in plain text.
  rt::Task<Result<void>> protect_secrets();

 private:
  bool is_settled() const;
  Result<KeyRing> changed(const api::Json& request) const;
  api::Json status() const;
  rt::Task<> keep_rewritten();
  rt::Task<Result<void>> rewrite();

  instance::Process& process_;
  quorum::ReplicatedStore& raw_;
  EncryptedStore& store_;
  std::size_t written_ = 0;  // by this server, since the ring was changed
  rt::Event news_;
  rt::Group group_;
};

}  // namespace mk::credentials
