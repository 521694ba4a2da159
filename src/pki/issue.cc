#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>

#include <algorithm>
#include <ctime>

#include "mk/base/c_string.h"
#include "mk/base/strings.h"
#include "mk/pki/acme.h"
#include "mk/pki/certificate.h"
#include "names.h"
#include "openssl.h"

namespace mk::pki {
namespace {

using Serial = Handle<BIGNUM, BN_free>;

Key new_key() {
  Key key(EVP_EC_gen("P-256"));
  MK_ASSERT(key);
  return key;
}

void set_serial(X509* certificate) {
  const Serial serial(BN_new());
  MK_ASSERT(BN_rand(serial.get(), 127, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1);
  MK_ASSERT(BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr);
}

// As text: OpenSSL's own time_t has 32 bits on some processors, ours never.
void set_time(ASN1_TIME* time, std::int64_t when) {
  const std::time_t seconds = when;
  std::tm parts{};
  MK_ASSERT(::gmtime_r(&seconds, &parts) != nullptr);
  char text[32];
  MK_ASSERT(std::strftime(text, sizeof text, "%Y%m%d%H%M%SZ", &parts) != 0);
  MK_ASSERT(ASN1_TIME_set_string_X509(time, text) == 1);
}

void set_times(X509* certificate, std::int64_t not_before, std::int64_t not_after) {
  set_time(X509_getm_notBefore(certificate), not_before);
  set_time(X509_getm_notAfter(certificate), not_after);
}

// `value` is one of our own literals: names from outside never pass through this little language.
void add_extension(X509* certificate, X509* issuer, int nid, const char* value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const Handle<X509_EXTENSION, X509_EXTENSION_free> extension(
      X509V3_EXT_conf_nid(nullptr, &context, nid, value));
  MK_ASSERT(extension && X509_add_ext(certificate, extension.get(), -1) == 1);
}

// An operator's own CA may have no key identifier. Go's x509 package then omits this extension too.
void add_authority_key_id(X509* certificate, X509* issuer) {
  if (X509_get_ext_by_NID(issuer, NID_subject_key_identifier, -1) >= 0)
    add_extension(certificate, issuer, NID_authority_key_identifier, "keyid:always");
}

const char* extended_usage(Usage usage) {
  switch (usage) {
    case Usage::kServer:
      return "serverAuth";
    case Usage::kClient:
      return "clientAuth";
    case Usage::kBoth:
      return "serverAuth,clientAuth";
  }
  return "";
}

struct Authority {
  X509Ptr certificate;
  Key key;
};

Result<Authority> open_authority(const KeyPair& ca) {
  Authority out;
  auto chain = read_certificates(ca.certificate_pem);
  if (chain.empty()) return Error(Reason::kInvalid, "the CA certificate is not a PEM certificate");
  out.certificate = std::move(chain.front());
  out.key = read_private_key(ca.key_pem);
  if (!out.key) return Error(Reason::kInvalid, "the CA key is not an unencrypted PEM private key");
  if (X509_check_private_key(out.certificate.get(), out.key.get()) != 1) {
    ERR_clear_error();
    return Error(Reason::kInvalid, "the CA certificate and the CA key do not match");
  }
  if (X509_check_ca(out.certificate.get()) == 0)
    return Error(Reason::kInvalid,
                 "the CA certificate does not allow signing (basicConstraints CA:TRUE is missing)");
  return out;
}

Result<std::string> sign_leaf(const Authority& ca, EVP_PKEY* subject_key, const CertificateRequest& request) {
  if (request.not_after <= request.not_before)
    return Error(Reason::kInvalid, "a certificate must end after it begins");
  constexpr std::int64_t kYear1000 = -30'610'224'000, kYear10000 = 253'402'300'800;
  if (request.not_before < kYear1000 || request.not_after >= kYear10000)
    return Error(Reason::kInvalid, "the validity of a certificate must lie in years of four digits");
  const X509Ptr leaf(X509_new());
  X509_set_version(leaf.get(), X509_VERSION_3);
  set_serial(leaf.get());
  set_times(leaf.get(), request.not_before, request.not_after);
  X509_set_issuer_name(leaf.get(), X509_get_subject_name(ca.certificate.get()));
  MK_TRY(write_subject(leaf.get(), request));
  MK_ASSERT(X509_set_pubkey(leaf.get(), subject_key) == 1);
  X509* const issuer = ca.certificate.get();
  add_extension(leaf.get(), issuer, NID_basic_constraints, "critical,CA:FALSE");
  const bool rsa = EVP_PKEY_is_a(subject_key, "RSA");
  add_extension(leaf.get(), issuer, NID_key_usage,
                rsa ? "critical,digitalSignature,keyEncipherment" : "critical,digitalSignature");
  add_extension(leaf.get(), issuer, NID_ext_key_usage, extended_usage(request.usage));
  add_extension(leaf.get(), issuer, NID_subject_key_identifier, "hash");
  add_authority_key_id(leaf.get(), issuer);
  MK_ASSIGN(const GeneralNames names, general_names(request));
  if (sk_GENERAL_NAME_num(names.get()) > 0)
    MK_ASSERT(X509_add1_ext_i2d(leaf.get(), NID_subject_alt_name, names.get(), 0, 0) == 1);
  MK_ASSERT(X509_sign(leaf.get(), ca.key.get(), digest_for(ca.key.get())) > 0);
  return certificate_to_pem(leaf.get());
}

// `ca` has its subject, key and times.
std::string sign_authority(X509* ca, X509* issuer, EVP_PKEY* issuer_key) {
  X509_set_version(ca, X509_VERSION_3);
  set_serial(ca);
  MK_ASSERT(X509_set_issuer_name(ca, X509_get_subject_name(issuer)) == 1);
  add_extension(ca, issuer, NID_basic_constraints, "critical,CA:TRUE");
  add_extension(ca, issuer, NID_key_usage, "critical,digitalSignature,keyCertSign,cRLSign");
  add_extension(ca, issuer, NID_subject_key_identifier, "hash");
  add_authority_key_id(ca, issuer);
  MK_ASSERT(X509_sign(ca, issuer_key, digest_for(issuer_key)) > 0);
  return certificate_to_pem(ca);
}

}  // namespace

KeyPair make_ca(const std::string& common_name, std::int64_t not_before, std::int64_t not_after) {
  const Key key = new_key();
  const X509Ptr ca(X509_new());
  set_times(ca.get(), not_before, not_after);
  CertificateRequest subject;
  subject.common_name = common_name;
  MK_ASSERT(write_subject(ca.get(), subject).ok());
  MK_ASSERT(X509_set_pubkey(ca.get(), key.get()) == 1);
  return {sign_authority(ca.get(), ca.get(), key.get()), key_to_pem(key.get())};
}

Result<std::string> vouch_for(const std::string& ca_pem, const KeyPair& older) {
  MK_ASSIGN(const Authority signer, open_authority(older));
  const auto known = read_certificates(ca_pem);
  if (known.empty()) return Error(Reason::kInvalid, "the CA certificate is not a PEM certificate");
  X509* const ca = known.front().get();
  const X509Ptr out(X509_new());
  MK_ASSERT(X509_set1_notBefore(out.get(), X509_get0_notBefore(ca)) == 1);
  MK_ASSERT(X509_set1_notAfter(out.get(), X509_get0_notAfter(ca)) == 1);
  MK_ASSERT(X509_set_subject_name(out.get(), X509_get_subject_name(ca)) == 1);
  MK_ASSERT(X509_set_pubkey(out.get(), X509_get0_pubkey(ca)) == 1);
  return sign_authority(out.get(), signer.certificate.get(), signer.key.get());
}

KeyPair make_lasting_ca(const std::string& common_name, std::int64_t now) {
  constexpr std::int64_t kLife = std::int64_t{3650} * 86400;
  return make_ca(common_name, 0, std::max(now, kEarliest) + kLife);
}

Result<KeyPair> issue(const KeyPair& ca, const CertificateRequest& request) {
  MK_ASSIGN(const Authority authority, open_authority(ca));
  const Key key = new_key();
  MK_ASSIGN(std::string pem, sign_leaf(authority, key.get(), request));
  return KeyPair{std::move(pem), key_to_pem(key.get())};
}

std::string renewal_id(const std::string& certificate_pem) {
  const auto chain = read_certificates(certificate_pem);
  const ASN1_OCTET_STRING* key = chain.empty() ? nullptr : X509_get0_authority_key_id(chain.front().get());
  if (key == nullptr) return "";
  const auto bytes = [](const ASN1_STRING* value) {
    return std::string(reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
                       static_cast<std::size_t>(ASN1_STRING_length(value)));
  };
  std::string serial = bytes(X509_get0_serialNumber(chain.front().get()));
  if (serial.empty() || static_cast<unsigned char>(serial[0]) >= 0x80)
    serial.insert(0, 1, '\0');  // as in DER
  return base64url_encode(bytes(key)) + "." + base64url_encode(serial);
}

Result<KeyPair> make_alpn_challenge(const std::string& host, std::string_view key_authorization) {
  const Key key = new_key();
  const X509Ptr made(X509_new());
  CertificateRequest request;
  request.common_name = "ACME challenge";
  request.dns_names = {host};
  X509_set_version(made.get(), X509_VERSION_3);
  set_serial(made.get());
  set_times(made.get(), 0, 4'000'000'000);
  MK_TRY(write_subject(made.get(), request));
  MK_ASSERT(X509_set_issuer_name(made.get(), X509_get_subject_name(made.get())) == 1);
  MK_ASSERT(X509_set_pubkey(made.get(), key.get()) == 1);
  MK_ASSIGN(const GeneralNames names, general_names(request));
  MK_ASSERT(X509_add1_ext_i2d(made.get(), NID_subject_alt_name, names.get(), 0, 0) == 1);
  const std::string value = "critical,DER:0420" + sha256_hex(key_authorization);  // an OCTET STRING
  const Handle<X509_EXTENSION, X509_EXTENSION_free> identifier(
      X509V3_EXT_nconf(nullptr, nullptr, "1.3.6.1.5.5.7.1.31", c_string(value)));
  MK_ASSERT(identifier && X509_add_ext(made.get(), identifier.get(), -1) == 1);
  MK_ASSERT(X509_sign(made.get(), key.get(), digest_for(key.get())) > 0);
  return KeyPair{certificate_to_pem(made.get()), key_to_pem(key.get())};
}

std::string make_private_key() {
  return key_to_pem(new_key().get());
}

Result<std::string> make_csr(const std::string& key_pem, const CertificateRequest& request) {
  const Key key = read_private_key(key_pem);
  if (!key) return Error(Reason::kInvalid, "the key is not an unencrypted PEM private key");
  const X509Req csr(X509_REQ_new());
  MK_TRY(write_subject(csr.get(), request));
  MK_ASSERT(X509_REQ_set_pubkey(csr.get(), key.get()) == 1);
  MK_ASSIGN(const GeneralNames names, general_names(request));
  const Extensions extensions(sk_X509_EXTENSION_new_null());
  STACK_OF(X509_EXTENSION)* stack = extensions.get();
  if (sk_GENERAL_NAME_num(names.get()) > 0)
    MK_ASSERT(X509V3_add1_i2d(&stack, NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT) == 1);
  sk_X509_EXTENSION_push(
      stack, X509V3_EXT_conf_nid(nullptr, nullptr, NID_ext_key_usage, extended_usage(request.usage)));
  MK_ASSERT(X509_REQ_add_extensions(csr.get(), stack) == 1);
  MK_ASSERT(X509_REQ_sign(csr.get(), key.get(), digest_for(key.get())) > 0);
  const Bio bio(BIO_new(BIO_s_mem()));
  MK_ASSERT(PEM_write_bio_X509_REQ(bio.get(), csr.get()) == 1);
  return bio_text(bio.get());
}

Result<CertificateRequest> parse_csr(const std::string& csr_pem) {
  MK_ASSIGN(const X509Req csr, read_csr(csr_pem));
  CertificateRequest out;
  read_subject(X509_REQ_get_subject_name(csr.get()), out.common_name, out.organizations);
  const Extensions extensions(X509_REQ_get_extensions(csr.get()));
  const GeneralNames names(
      static_cast<GENERAL_NAMES*>(X509V3_get_d2i(extensions.get(), NID_subject_alt_name, nullptr, nullptr)));
  read_general_names(names.get(), out.dns_names, out.ip_addresses);
  const ExtendedUsage usage(static_cast<EXTENDED_KEY_USAGE*>(
      X509V3_get_d2i(extensions.get(), NID_ext_key_usage, nullptr, nullptr)));
  bool client = false, server = false;
  read_extended_usage(usage.get(), client, server);
  out.usage = client && server ? Usage::kBoth : client ? Usage::kClient : Usage::kServer;
  ERR_clear_error();
  return out;
}

Result<std::string> sign_csr(const KeyPair& ca, const std::string& csr_pem,
                             const CertificateRequest& request) {
  MK_ASSIGN(const X509Req csr, read_csr(csr_pem));
  MK_ASSIGN(const Authority authority, open_authority(ca));
  return sign_leaf(authority, X509_REQ_get0_pubkey(csr.get()), request);
}

}  // namespace mk::pki
