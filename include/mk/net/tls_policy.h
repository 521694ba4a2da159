#pragma once

#include <string>
#include <string_view>

#include "mk/base/result.h"

namespace mk::net {

// Narrows what a listener accepts. Without it, that is TLS 1.2 with ECDHE and AEAD suites, and TLS 1.3.
struct TlsPolicy {
  bool requires_tls13 = false;
  std::string tls12_ciphers;  // in OpenSSL's names; "": all of the above

  // The values of Kubernetes' flags tls-min-version and tls-cipher-suites. What they allow beyond mk's
  // default stays off. kInvalid: Kubernetes does not know the name.
  Result<void> read_min_version(std::string_view name);
  Result<void> read_cipher_suites(std::string_view names);
};

}  // namespace mk::net
