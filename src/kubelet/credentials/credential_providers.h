#pragma once

#include <map>
#include <string>
#include <vector>

#include "credentials/provider.h"
#include "mk/api/object.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"

namespace mk::kubelet {

// The service accounts of the node's pods, as the API server knows them.
class PodAccounts {
 public:
  virtual ~PodAccounts() = default;
  virtual rt::Task<Result<api::Object>> account(api::Object pod) = 0;
  virtual rt::Task<Result<std::string>> token(api::Object pod, std::string audience) = 0;
};

// Asks the node owner's programs for credentials, and remembers answers for as long as these say.
class CredentialProviders {
 public:
  CredentialProviders(rt::Clock& clock, rt::BlockingPool& pool, PodAccounts& accounts,
                      std::vector<CredentialProvider> providers);

  // `image` without tag and digest: "docker.io/library/busybox"; `pod` needs it. A provider that fails has
  // none.
  rt::Task<std::vector<RegistryAuth>> find(std::string image, api::Object pod);

 private:
  // For whom a provider is asked. Answers hold for the same `key`.
  struct Caller {
    std::string key;
    bool has_account = false;
    std::string source;  // of its credentials (RegistryAuth)
    api::JsonObject annotations;
  };
  struct Answer {
    ProvidedCredentials given;
    rt::MonoTime until;
  };

  rt::Task<Result<Caller>> caller_for(const CredentialProvider& provider, api::Object pod);
  const ProvidedCredentials* remembered(const std::string& caller, const std::string& image) const;
  const ProvidedCredentials* remember(const std::string& caller, ProvidedCredentials given);
  rt::Task<Result<ProvidedCredentials>> ask(const CredentialProvider& provider, Caller caller,
                                            std::string image, api::Object pod);

  rt::Clock& clock_;
  rt::BlockingPool& pool_;
  PodAccounts& accounts_;
  std::vector<CredentialProvider> providers_;
  std::map<std::string, Answer> answers_;  // by caller and scope
};

}  // namespace mk::kubelet
