#include "mk/pki/key_agreement.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include "openssl.h"

namespace mk::pki {
namespace {

using AgreementKey = Handle<EVP_PKEY, EVP_PKEY_free>;

AgreementKey agreement_key(decltype(EVP_PKEY_new_raw_public_key)* make, std::string_view bytes) {
  return AgreementKey(
      make(EVP_PKEY_X25519, nullptr, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size()));
}

Error malformed_agreement_key() {
  ERR_clear_error();
  return Error(Reason::kInvalid, "the X25519 key is malformed");
}

}  // namespace

Result<std::string> agreement_public_key(std::string_view private_key) {
  const AgreementKey own = agreement_key(EVP_PKEY_new_raw_private_key, private_key);
  std::string out(kAgreementKeySize, '\0');
  std::size_t size = out.size();
  if (!own ||
      EVP_PKEY_get_raw_public_key(own.get(), reinterpret_cast<unsigned char*>(out.data()), &size) != 1)
    return malformed_agreement_key();
  return out;
}

Result<std::string> agree_on_secret(std::string_view private_key, std::string_view peer_public_key) {
  const AgreementKey own = agreement_key(EVP_PKEY_new_raw_private_key, private_key),
                     peer = agreement_key(EVP_PKEY_new_raw_public_key, peer_public_key);
  if (!own || !peer) return malformed_agreement_key();
  const Handle<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(EVP_PKEY_CTX_new(own.get(), nullptr));
  std::string out(kAgreementKeySize, '\0');
  std::size_t size = out.size();
  if (!context || EVP_PKEY_derive_init(context.get()) != 1 ||
      EVP_PKEY_derive_set_peer(context.get(), peer.get()) != 1 ||
      EVP_PKEY_derive(context.get(), reinterpret_cast<unsigned char*>(out.data()), &size) != 1)
    return malformed_agreement_key();
  return out;
}

}  // namespace mk::pki
