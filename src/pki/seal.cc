#include "mk/pki/seal.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include "mk/base/assert.h"
#include "mk/base/ids.h"
#include "openssl.h"

namespace mk::pki {
namespace {

using Cipher = Handle<EVP_CIPHER_CTX, EVP_CIPHER_CTX_free>;

constexpr std::size_t kNonce = 12, kTag = 16;
static_assert(kNonce + kTag == kSealOverhead);
constexpr int kRounds = 600'000;  // OWASP's advice for PBKDF2 with SHA-256

const unsigned char* raw(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
unsigned char* raw(std::string& bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

}  // namespace

// The nonce, what it hides, the tag.
std::string seal(std::string_view key, std::string_view secret, std::string_view context) {
  MK_ASSERT(key.size() == kSealKeySize);
  const std::string nonce = random_bytes(kNonce);
  const Cipher cipher(EVP_CIPHER_CTX_new());
  std::string hidden(secret.size(), '\0'), tag(kTag, '\0');
  int size = 0;
  MK_ASSERT(EVP_EncryptInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr, raw(key), raw(nonce)) == 1);
  MK_ASSERT(EVP_EncryptUpdate(cipher.get(), nullptr, &size, raw(context), static_cast<int>(context.size())) ==
            1);
  MK_ASSERT(
      EVP_EncryptUpdate(cipher.get(), raw(hidden), &size, raw(secret), static_cast<int>(secret.size())) == 1);
  MK_ASSERT(EVP_EncryptFinal_ex(cipher.get(), raw(hidden) + size, &size) == 1);
  MK_ASSERT(EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_GET_TAG, kTag, tag.data()) == 1);
  return nonce + hidden + tag;
}

Result<std::string> unseal(std::string_view key, std::string_view sealed, std::string_view context) {
  MK_ASSERT(key.size() == kSealKeySize);
  const Error wrong(Reason::kInvalid, "it was not sealed with this key, or is damaged");
  if (sealed.size() < kNonce + kTag) return wrong;
  const std::string_view nonce = sealed.substr(0, kNonce);
  const std::string_view hidden = sealed.substr(kNonce, sealed.size() - kNonce - kTag);
  std::string tag(sealed.substr(sealed.size() - kTag)), out(hidden.size(), '\0');
  const Cipher cipher(EVP_CIPHER_CTX_new());
  int size = 0;
  MK_ASSERT(EVP_DecryptInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr, raw(key), raw(nonce)) == 1);
  MK_ASSERT(EVP_DecryptUpdate(cipher.get(), nullptr, &size, raw(context), static_cast<int>(context.size())) ==
            1);
  MK_ASSERT(EVP_DecryptUpdate(cipher.get(), raw(out), &size, raw(hidden), static_cast<int>(hidden.size())) ==
            1);
  MK_ASSERT(EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_SET_TAG, kTag, tag.data()) == 1);
  const bool right = EVP_DecryptFinal_ex(cipher.get(), raw(out) + size, &size) == 1;
  ERR_clear_error();
  if (!right) return wrong;
  return out;
}

std::string key_from_password(std::string_view password, std::string_view salt) {
  std::string key(kSealKeySize, '\0');
  MK_ASSERT(PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), raw(salt),
                              static_cast<int>(salt.size()), kRounds, EVP_sha256(),
                              static_cast<int>(key.size()), raw(key)) == 1);
  return key;
}

}  // namespace mk::pki
