#include "mk/net/tls_policy.h"

#include <algorithm>

#include "mk/base/strings.h"

namespace mk::net {
namespace {

struct CipherSuite {
  std::string_view name, openssl = {};  // without OpenSSL's name: not offered with TLS 1.2
};

// As in Go, the suites of TLS 1.3 may be listed, and are always on.
constexpr CipherSuite kCipherSuites[] = {
    {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384"},
    {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "ECDHE-ECDSA-CHACHA20-POLY1305"},
    {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-ECDSA-CHACHA20-POLY1305"},
    {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256"},
    {"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384"},
    {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "ECDHE-RSA-CHACHA20-POLY1305"},
    {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-RSA-CHACHA20-POLY1305"},
    {"TLS_AES_128_GCM_SHA256"},
    {"TLS_AES_256_GCM_SHA384"},
    {"TLS_CHACHA20_POLY1305_SHA256"},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA"},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256"},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA"},
    {"TLS_ECDHE_ECDSA_WITH_RC4_128_SHA"},
    {"TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA"},
    {"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA"},
    {"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256"},
    {"TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA"},
    {"TLS_ECDHE_RSA_WITH_RC4_128_SHA"},
    {"TLS_RSA_WITH_3DES_EDE_CBC_SHA"},
    {"TLS_RSA_WITH_AES_128_CBC_SHA"},
    {"TLS_RSA_WITH_AES_128_CBC_SHA256"},
    {"TLS_RSA_WITH_AES_128_GCM_SHA256"},
    {"TLS_RSA_WITH_AES_256_CBC_SHA"},
    {"TLS_RSA_WITH_AES_256_GCM_SHA384"},
    {"TLS_RSA_WITH_RC4_128_SHA"},
};

}  // namespace

Result<void> TlsPolicy::read_min_version(std::string_view name) {
  if (name == "VersionTLS13") {
    requires_tls13 = true;
  } else if (!name.empty() && name != "VersionTLS12" && name != "VersionTLS11" && name != "VersionTLS10") {
    return Error(Reason::kInvalid,
                 "\"" + std::string(name) + "\" is not a TLS version; use VersionTLS12 or VersionTLS13");
  }
  return ok();
}

Result<void> TlsPolicy::read_cipher_suites(std::string_view names) {
  if (names.empty()) return ok();
  for (const std::string_view name : split(names, ',')) {
    const auto* suite = std::find_if(std::begin(kCipherSuites), std::end(kCipherSuites),
                                     [name](const CipherSuite& each) { return each.name == trim(name); });
    if (suite == std::end(kCipherSuites))
      return Error(Reason::kInvalid, "\"" + std::string(name) +
                                         "\" is not a cipher suite; use names such as " +
                                         std::string(kCipherSuites[0].name));
    if (!suite->openssl.empty())
      tls12_ciphers.append(tls12_ciphers.empty() ? "" : ":").append(suite->openssl);
  }
  if (tls12_ciphers.empty()) requires_tls13 = true;
  return ok();
}

}  // namespace mk::net
