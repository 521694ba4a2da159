#include "mk/pki/web_clients.h"

#include <crypt.h>

#include "mk/base/c_string.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "openssl.h"

namespace mk::pki {
namespace {

constexpr std::string_view kApacheMd5 = "$apr1$", kSha1Prefix = "{SHA}", kPlainPrefix = "{PLAIN}";
constexpr std::string_view kCryptDigits = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
constexpr int kBcryptCostMax = 12, kCryptRoundsMax = 100'000;
constexpr std::size_t kPasswordMax = 256;

std::string digest_with(const EVP_MD* algorithm, std::string_view text) {
  unsigned char out[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  MK_ASSERT(EVP_Digest(text.data(), text.size(), out, &size, algorithm, nullptr) == 1);
  return {reinterpret_cast<const char*>(out), size};
}

// MD5-crypt with Apache's prefix, which libcrypt does not have.
std::string apache_md5(const std::string& password, const std::string& salt) {
  const std::string alternate = digest_with(EVP_md5(), password + salt + password);
  std::string text = password + std::string(kApacheMd5) + salt;
  for (std::size_t i = 0; i < password.size(); ++i) text += alternate[i % alternate.size()];
  for (std::size_t bits = password.size(); bits != 0; bits >>= 1)
    text += (bits & 1) != 0 ? '\0' : password[0];
  std::string sum = digest_with(EVP_md5(), text);
  for (int round = 0; round < 1000; ++round) {
    text = round % 2 != 0 ? password : sum;
    if (round % 3 != 0) text += salt;
    if (round % 7 != 0) text += password;
    sum = digest_with(EVP_md5(), text + (round % 2 != 0 ? sum : password));
  }
  std::string out = std::string(kApacheMd5) + salt + "$";
  unsigned bits = 0, count = 0;
  for (const int at : {12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11}) {
    bits |= static_cast<unsigned>(static_cast<unsigned char>(sum[at])) << count;
    for (count += 8; count >= 6; count -= 6, bits >>= 6) out += kCryptDigits[bits & 63];
  }
  return out + kCryptDigits[bits];
}

}  // namespace

Result<void> check_password_hash(std::string_view hash) {
  if (hash.starts_with(kSha1Prefix) || hash.starts_with(kPlainPrefix)) return ok();
  if (hash.size() == 13 && hash.find_first_not_of(kCryptDigits) == std::string_view::npos) return ok();
  const auto parts = split(hash, '$');
  const std::string_view format = parts.size() >= 4 && parts[0].empty() ? parts[1] : "";
  if (format == "apr1" || format == "1") return ok();
  if (format == "2a" || format == "2b" || format == "2y") {
    if (parse_int(parts[2]).value_or(kBcryptCostMax + 1) <= kBcryptCostMax) return ok();
    return Error(Reason::kInvalid, "a bcrypt cost above 12 is not supported");
  }
  if (format != "5" && format != "6")
    return Error(Reason::kInvalid, "the password is not a hash that htpasswd writes");
  if (parts[2].starts_with("rounds=") && parse_int(parts[2].substr(7)).value_or(INT32_MAX) > kCryptRoundsMax)
    return Error(Reason::kInvalid, "more than 100,000 rounds are not supported");
  return ok();
}

bool password_matches(const std::string& hash, const std::string& password) {
  if (!check_password_hash(hash).ok() || password.size() > kPasswordMax || has_nul(password) || has_nul(hash))
    return false;
  if (hash.starts_with(kSha1Prefix)) return equal_secrets(hash, sha1_password_hash(password));
  if (hash.starts_with(kPlainPrefix)) return equal_secrets(hash, std::string(kPlainPrefix) + password);
  if (hash.starts_with(kApacheMd5))
    return equal_secrets(hash, apache_md5(password, std::string(split(hash, '$')[2].substr(0, 8))));
  const auto scratch = std::make_unique<crypt_data>();
  const char* computed = ::crypt_r(c_string(password), c_string(hash), scratch.get());
  return computed != nullptr && equal_secrets(hash, computed);
}

std::string sha1_password_hash(std::string_view password) {
  return std::string(kSha1Prefix) + base64_encode(digest_with(EVP_sha1(), password));
}

DistinguishedNames distinguished_names(const std::string& certificate_pem) {
  const auto chain = read_certificates(certificate_pem);
  if (chain.empty()) return {};
  const auto text = [](const X509_NAME* name) {
    const Bio out(BIO_new(BIO_s_mem()));
    X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_RFC2253);
    return bio_text(out.get());
  };
  return {text(X509_get_subject_name(chain.front().get())), text(X509_get_issuer_name(chain.front().get()))};
}

}  // namespace mk::pki
