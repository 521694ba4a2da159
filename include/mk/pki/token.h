#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "mk/base/result.h"

// k3s' join token: K10<sha256 hex of the CA certificate's PEM>::<user>:<password>, or with a bootstrap token
// (<6>.<16>) behind the "::". The hash lets a joining node check whom it talks to before it sends the secret.
namespace mk::pki {

struct JoinToken {
  std::string ca_hash;   // "" in the short form (password alone)
  std::string user;      // "server", "node"; "" for a bootstrap token or the short form
  std::string password;  // or the whole bootstrap token "abcdef.0123456789abcdef"
  std::string str() const;
};
Result<JoinToken> parse_join_token(std::string_view text);
std::string ca_hash(std::string_view ca_pem);
// Returns the certificates of `ca_pem` that a token with `hash` vouches for, or "" if it does not vouch for
// the first. The hash is ca_hash(ca_pem) or, as k3s computes it for a chain, the SHA-256 of the root's DER.
std::string pinned_cas(const std::string& ca_pem, std::string_view hash);

// Shows that the prover has a token's password and means this CA, without revealing the password:
// HMAC-SHA-256 in hex.
enum class Prover { kClient, kServer };
std::string token_proof(std::string_view password, Prover prover, std::string_view ca_pem,
                        std::string_view nonce);

}  // namespace mk::pki
