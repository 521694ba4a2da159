#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

// Secrets as other programs have sealed or hashed them: what a cluster brings along that mk takes over. For
// mk's own see seal.h.
namespace mk::pki {

// Kubernetes' encryption at rest, behind the name of the key. kInvalid: another key, or damaged. Keys of AES
// have 16, 24 or 32 bytes.
Result<std::string> open_aes_cbc(std::string_view key, std::string_view sealed);
Result<std::string> open_aes_gcm(std::string_view key, std::string_view sealed, std::string_view context);
Result<std::string> open_secretbox(std::string_view key, std::string_view sealed);  // NaCl's; 32 bytes

// restic's: a nonce, AES-256 in counter mode, and Poly1305-AES. The key has 64 bytes: that of the cipher, and
// the authenticator's k and r.
Result<std::string> open_aes_poly1305(std::string_view key, std::string_view sealed);

// RFC 7914. kInvalid: the cost is malformed, or takes more than 128 MiB or a minute.
struct ScryptCost {
  std::uint64_t n = 0, r = 0, p = 0;
};
Result<std::string> scrypt(std::string_view password, std::string_view salt, ScryptCost cost,
                           std::size_t size);

// "$1:SALT:15:8:1:HASH", by which k3s knows the password of a node (scrypt, RFC 7914).
bool is_scrypt_hash(std::string_view text);
bool scrypt_matches(std::string_view hash, std::string_view password);

// The public halves, as PEM, of all keys in a file that may have several; other blocks in it are skipped.
std::vector<std::string> public_keys(std::string_view pem);

}  // namespace mk::pki
