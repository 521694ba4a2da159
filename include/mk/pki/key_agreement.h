#pragma once

#include <string>
#include <string_view>

#include "mk/base/result.h"

// X25519 (RFC 7748). Any 32 random bytes are a private key. kInvalid: a key is malformed.
namespace mk::pki {

inline constexpr std::size_t kAgreementKeySize = 32;

Result<std::string> agreement_public_key(std::string_view private_key);
// The bytes that only the holders of the two private keys can compute.
Result<std::string> agree_on_secret(std::string_view private_key, std::string_view peer_public_key);

}  // namespace mk::pki
