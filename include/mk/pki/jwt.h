#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

// Signed tokens (RFC 7519), for service accounts. The claims are JSON text: what they mean is the caller's
// business.
namespace mk::pki {

enum class JwtAlgorithm { kRs256, kEs256 };
std::string_view to_string(JwtAlgorithm algorithm);  // "RS256"
std::optional<JwtAlgorithm> parse_jwt_algorithm(std::string_view name);

// What sign_jwt makes of an unencrypted private key: P-256, or RSA of at least 2048 bits. Nullopt for any
// other text. Ask before using a key that came from outside.
std::optional<JwtAlgorithm> signing_algorithm(const std::string& key_pem);
// An RSA key takes a tenth of a second, and up to seconds on a small board.
std::string make_signing_key(JwtAlgorithm algorithm);
// The key id is derived from the public key, so that a rotated key is found by its id.
std::string sign_jwt(const std::string& key_pem, std::string_view claims_json);
// The claims of a token signed by one of the keys (private or public PEM); kUnauthorized otherwise.
// Checks the signature only, not the times.
Result<std::string> verify_jwt(const std::vector<std::string>& key_pems, std::string_view token);

std::string public_key_pem(const std::string& key_pem);
// RFC 7517 key set of these keys' public halves, as JSON.
std::string jwks_json(const std::vector<std::string>& key_pems);

}  // namespace mk::pki
