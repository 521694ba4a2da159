#pragma once

#include <optional>
#include <string>
#include <vector>

#include "mk/api/object.h"

namespace mk::gateway {

// Whether this machine's lego can use the DNS provider for the challenge DNS-01.
struct ProviderTrial {
  enum class Verdict {
    kUsable,  // only an order shows whether the provider accepts the credentials
    kNoLego,
    kNoProvider,
    kFailed,     // for example, a variable is missing
    kUndecided,  // the trial could not run, or did not end
  };
  Verdict verdict = Verdict::kUsable;
  std::string message;  // says what to do, and quotes no credential
};

// Tries the provider that the gateway would use in a cluster that has these objects, each with its `kind`.
// nullopt: they configure none, or not validly. It blocks, and needs root.
std::optional<ProviderTrial> try_dns_provider(const std::vector<api::Object>& objects);

}  // namespace mk::gateway
