#include "openssl.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <deque>
#include <mutex>

#include "mk/pki/signature.h"

namespace mk::pki {
namespace {

int no_passphrase(char*, int, int, void*) {
  return -1;
}

Key decode_private_key(std::string_view pem) {
  const Bio bio = memory_bio(pem);
  Key key(PEM_read_bio_PrivateKey(bio.get(), nullptr, no_passphrase, nullptr));
  ERR_clear_error();
  return key;
}

Key decode_any_key(std::string_view pem) {
  if (Key key = decode_private_key(pem)) return key;
  const Bio bio = memory_bio(pem);
  Key key(PEM_read_bio_PUBKEY(bio.get(), nullptr, no_passphrase, nullptr));
  ERR_clear_error();
  return key;
}

std::vector<X509Ptr> decode_certificates(std::string_view pem) {
  std::vector<X509Ptr> out;
  const Bio bio = memory_bio(pem);
  while (X509* next = PEM_read_bio_X509(bio.get(), nullptr, no_passphrase, nullptr)) out.emplace_back(next);
  ERR_clear_error();
  return out;
}

bool is_none(const Key& key) {
  return !key;
}
bool is_none(const std::vector<X509Ptr>& certificates) {
  return certificates.empty();
}

Key same(const Key& key) {
  EVP_PKEY_up_ref(key.get());
  return Key(key.get());
}

std::vector<X509Ptr> same(const std::vector<X509Ptr>& certificates) {
  std::vector<X509Ptr> out;
  for (const auto& each : certificates) {
    X509_up_ref(each.get());
    out.emplace_back(each.get());
  }
  return out;
}

// The last few that were read, by their text; for any thread. OpenSSL 3.0 takes longer to choose a decoder
// for a key than to sign with it, and the same texts are read again and again: several times at each start,
// and for every token.
template <class T>
class Recent {
 public:
  template <class Read>
  T get(std::string_view pem, Read read) {
    const std::lock_guard guard(mutex_);
    const auto found =
        std::find_if(known_.begin(), known_.end(), [&](const auto& each) { return each.first == pem; });
    if (found != known_.end()) return same(found->second);
    T fresh = read(pem);
    if (is_none(fresh) || pem.size() > kLongest) return fresh;
    if (known_.size() == kKept) known_.pop_front();
    known_.emplace_back(std::string(pem), same(fresh));
    return fresh;
  }

 private:
  static constexpr std::size_t kKept = 16, kLongest = 16 << 10;

  std::mutex mutex_;
  std::deque<std::pair<std::string, T>> known_;
};

}  // namespace

std::string openssl_error() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  if (code == 0) return "unknown error";
  const char* reason = ERR_reason_error_string(code);
  return reason ? reason : "error " + std::to_string(code);
}

Bio memory_bio(std::string_view text) {
  return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string bio_text(BIO* bio) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(bio, &data);
  return std::string(data, static_cast<std::size_t>(size));
}

Key read_private_key(std::string_view pem) {
  static Recent<Key> recent;
  return recent.get(pem, decode_private_key);
}

Key read_any_key(std::string_view pem) {
  static Recent<Key> recent;
  return recent.get(pem, decode_any_key);
}

std::vector<X509Ptr> read_certificates(std::string_view pem) {
  static Recent<std::vector<X509Ptr>> recent;
  return recent.get(pem, decode_certificates);
}

const EVP_MD* digest_for(EVP_PKEY* key) {
  return EVP_PKEY_is_a(key, "ED25519") || EVP_PKEY_is_a(key, "ED448") ? nullptr : EVP_sha256();
}

bool signature_holds(EVP_PKEY* key, std::string_view text, std::string_view signature) {
  const auto bytes = [](std::string_view of) { return reinterpret_cast<const unsigned char*>(of.data()); };
  const Handle<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  const bool holds =
      EVP_DigestVerifyInit(context.get(), nullptr, EVP_sha256(), nullptr, key) == 1 &&
      EVP_DigestVerify(context.get(), bytes(signature), signature.size(), bytes(text), text.size()) == 1;
  ERR_clear_error();
  return holds;
}

bool is_signed(std::string_view text, std::string_view signature, const std::string& public_key_pem) {
  const Key key = read_any_key(public_key_pem);
  return key && signature_holds(key.get(), text, signature);
}

std::string key_to_pem(EVP_PKEY* key) {
  const Bio bio(BIO_new(BIO_s_mem()));
  MK_ASSERT(PEM_write_bio_PKCS8PrivateKey(bio.get(), key, nullptr, nullptr, 0, nullptr, nullptr) == 1);
  return bio_text(bio.get());
}

std::string public_to_pem(EVP_PKEY* key) {
  const Bio bio(BIO_new(BIO_s_mem()));
  MK_ASSERT(PEM_write_bio_PUBKEY(bio.get(), key) == 1);
  return bio_text(bio.get());
}

std::string public_to_der(EVP_PKEY* key) {
  unsigned char* data = nullptr;
  const int size = i2d_PUBKEY(key, &data);
  MK_ASSERT(size > 0);
  std::string der(reinterpret_cast<char*>(data), static_cast<std::size_t>(size));
  OPENSSL_free(data);
  return der;
}

std::string certificate_to_pem(X509* certificate) {
  const Bio bio(BIO_new(BIO_s_mem()));
  MK_ASSERT(PEM_write_bio_X509(bio.get(), certificate) == 1);
  return bio_text(bio.get());
}

}  // namespace mk::pki
