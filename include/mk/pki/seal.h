#pragma once

#include <string>
#include <string_view>

#include "mk/base/result.h"

// Secrets at rest: AES-256-GCM (NIST SP 800-38D).
namespace mk::pki {

inline constexpr std::size_t kSealKeySize = 32;
inline constexpr std::size_t kSealOverhead = 28;  // the bytes that seal() adds

// `context` is not kept, but must be the same to open it: it binds the secret to its place. A key may seal
// 2^32 times: nonces are random.
std::string seal(std::string_view key, std::string_view secret, std::string_view context);
// kInvalid: another key or context, or not one bit as it was.
Result<std::string> unseal(std::string_view key, std::string_view sealed, std::string_view context);

// A key from a password that people may have chosen (PBKDF2, RFC 8018): slow on purpose, some 100 ms.
std::string key_from_password(std::string_view password, std::string_view salt);

}  // namespace mk::pki
