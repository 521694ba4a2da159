#include "mk/net/tls_policy.h"

#include <catch2/catch.hpp>

using namespace mk;

TEST_CASE("Kubernetes' TLS settings can only narrow what a listener accepts") {
  net::TlsPolicy policy;
  REQUIRE(policy.read_min_version("VersionTLS10").ok());
  REQUIRE(policy.read_cipher_suites("TLS_RSA_WITH_RC4_128_SHA, TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305").ok());
  CHECK_FALSE(policy.requires_tls13);
  CHECK(policy.tls12_ciphers == "ECDHE-ECDSA-CHACHA20-POLY1305");
  CHECK_FALSE(policy.read_min_version("1.3").ok());
  CHECK_FALSE(policy.read_cipher_suites("HIGH").ok());
  net::TlsPolicy without_tls12_suites;
  REQUIRE(without_tls12_suites.read_cipher_suites("TLS_AES_128_GCM_SHA256").ok());
  CHECK(without_tls12_suites.requires_tls13);
}
