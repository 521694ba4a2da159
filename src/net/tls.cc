#include "tls.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <string_view>

#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "trusted_roots.h"

namespace mk::net {
namespace {

template <auto Free>
struct Deleter {
  template <class T>
  void operator()(T* object) const {
    Free(object);
  }
};
using Bio = std::unique_ptr<BIO, Deleter<BIO_free_all>>;
using X509Ptr = std::unique_ptr<X509, Deleter<X509_free>>;
using Key = std::unique_ptr<EVP_PKEY, Deleter<EVP_PKEY_free>>;

struct FreeChain {
  void operator()(STACK_OF(X509) * chain) const { sk_X509_pop_free(chain, X509_free); }
};
using Chain = std::unique_ptr<STACK_OF(X509), FreeChain>;

constexpr std::string_view kHttp2OrHttp11("\x02h2\x08http/1.1", 12);

Bio memory_bio(const std::string& text) {
  return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}
X509Ptr next_certificate(BIO* bio) {
  return X509Ptr(PEM_read_bio_X509(bio, nullptr, nullptr, nullptr));
}

Key read_key(const std::string& pem) {
  const Bio text = memory_bio(pem);
  const auto no_passphrase = [](char*, int, int, void*) { return -1; };
  return Key(PEM_read_bio_PrivateKey(text.get(), nullptr, no_passphrase, nullptr));
}

int socket_read(BIO* bio, char* data, int size) {
  auto* end = static_cast<SocketEnd*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  if (!end->ahead.empty()) {
    const std::size_t count = end->ahead.copy(data, static_cast<std::size_t>(size));
    end->ahead.erase(0, count);
    if (end->ahead.empty()) end->ahead.shrink_to_fit();
    return static_cast<int>(count);
  }
  if (end->detached_output != nullptr) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const ssize_t got = end->socket.receive(data, static_cast<std::size_t>(size));
  if (got == 0) end->at_end = true;
  if (got >= 0) return static_cast<int>(got);
  if (errno == EAGAIN || errno == EINTR) {
    BIO_set_retry_read(bio);
  } else {
    end->error = errno;
  }
  return -1;
}

int socket_write(BIO* bio, const char* data, int size) {
  auto* end = static_cast<SocketEnd*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  if (end->detached_output != nullptr) {
    end->detached_output->append(data, static_cast<std::size_t>(size));
    return size;
  }
  const int flags = MSG_NOSIGNAL | (end->more_follows ? MSG_MORE : 0);
  const ssize_t put = ::send(end->socket.fd(), data, static_cast<std::size_t>(size), flags);
  if (put >= 0) return static_cast<int>(put);
  if (errno != EAGAIN && errno != EINTR) end->error = errno;
  BIO_set_retry_write(bio);  // After a write that has failed for good, OpenSSL 4 would refuse to read.
  return -1;
}

long socket_control(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

BIO_METHOD* socket_method() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "mk socket");
    BIO_meth_set_read(made, socket_read);
    BIO_meth_set_write(made, socket_write);
    BIO_meth_set_ctrl(made, socket_control);
    return made;
  }();
  return method;
}

int accept_any_certificate(X509_STORE_CTX* context, void*) {
  X509_STORE_CTX_set_error(context, X509_V_OK);
  return 1;
}

constexpr std::string_view kAlpnAcme(
    "\x0a"
    "acme-tls/1");
char acme_mark;  // its address is the application data of a connection that validates an ACME challenge

int choose_protocol(SSL* ssl, const unsigned char** out, unsigned char* out_size,
                    const unsigned char* offered, unsigned offered_size, void*) {
  const bool is_acme = SSL_get_app_data(ssl) == &acme_mark;
  if (!is_acme && SSL_get_app_data(ssl) != nullptr) return SSL_TLSEXT_ERR_NOACK;  // choose_no_protocol()
  const std::string_view protocols = is_acme ? kAlpnAcme : kHttp2OrHttp11;
  const auto* ours = reinterpret_cast<const unsigned char*>(protocols.data());
  const int found = SSL_select_next_proto(const_cast<unsigned char**>(out), out_size, ours,
                                          static_cast<unsigned>(protocols.size()), offered, offered_size);
  return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

// What a server shows to clients that ask for one host. It is read for the first of them, as it takes seven
// times its text then, and a server may have thousands that hardly anybody asks for.
class HostCertificate {
 public:
  explicit HostCertificate(pki::KeyPair pair) : pair_(std::move(pair)) {}

  bool show(SSL* ssl) {
    if (!leaf_) read();
    // OpenSSL keeps one certificate per key type, and would still offer the server's default one.
    SSL_certs_clear(ssl);
    const bool shown =
        leaf_ && key_ && SSL_use_cert_and_key(ssl, leaf_.get(), key_.get(), chain_.get(), 1) == 1;
    ERR_clear_error();
    return shown;
  }

 private:
  void read();

  pki::KeyPair pair_;  // until then
  X509Ptr leaf_;
  Chain chain_;
  Key key_;
};

void HostCertificate::read() {
  const pki::KeyPair pair = std::exchange(pair_, pki::KeyPair());
  const Bio certificates = memory_bio(pair.certificate_pem);
  leaf_ = next_certificate(certificates.get());
  chain_.reset(sk_X509_new_null());
  while (X509Ptr next = next_certificate(certificates.get())) sk_X509_push(chain_.get(), next.release());
  key_ = read_key(pair.key_pem);
}

struct Hosts {
  std::map<std::string, std::shared_ptr<HostCertificate>> certificates, acme;
  std::map<std::string, HostTls> options;
};

// Returns the entry of the host, or else that of the longest wildcard above it.
template <class Map>
auto find_host(const Map& hosts, const std::string& host) {
  auto found = hosts.find(host);
  for (auto dot = host.find('.'); found == hosts.end() && dot != std::string::npos;
       dot = host.find('.', dot + 1))
    found = hosts.find("*" + host.substr(dot));
  return found;
}

// Returns an extension of the ClientHello without its first `skipped` bytes, or "".
std::string_view hello_extension(SSL* ssl, unsigned type, std::size_t skipped) {
  const unsigned char* data = nullptr;
  std::size_t size = 0;
  if (SSL_client_hello_get0_ext(ssl, type, &data, &size) != 1 || size < skipped) return {};
  return {reinterpret_cast<const char*>(data) + skipped, size - skipped};
}

// This callback runs before OpenSSL chooses the version and the cipher suite.
int apply_host_options(SSL* ssl, int*, void* argument) {
  const auto& hosts = *static_cast<const Hosts*>(argument);
  const std::string host = to_lower(hello_extension(ssl, TLSEXT_TYPE_server_name, 5));
  if (hosts.acme.contains(host) &&
      hello_extension(ssl, TLSEXT_TYPE_application_layer_protocol_negotiation, 2) == kAlpnAcme) {
    SSL_set_app_data(ssl, &acme_mark);
    return SSL_CLIENT_HELLO_SUCCESS;
  }
  auto found = find_host(hosts.options, host);
  if (found == hosts.options.end()) found = hosts.options.find("");
  if (found == hosts.options.end()) return SSL_CLIENT_HELLO_SUCCESS;
  const auto& [policy, asks_for_certificate] = found->second;
  if (policy.requires_tls13) SSL_set_min_proto_version(ssl, TLS1_3_VERSION);
  if (!policy.tls12_ciphers.empty() && SSL_set_cipher_list(ssl, c_string(policy.tls12_ciphers)) != 1)
    return SSL_CLIENT_HELLO_ERROR;
  if (asks_for_certificate) {
    SSL_set_verify(ssl, SSL_VERIFY_PEER, [](int, X509_STORE_CTX*) { return 1; });
    // A resumed session would lack the client's intermediate certificates.
    SSL_set_options(ssl, SSL_OP_NO_TICKET);
    SSL_set_num_tickets(ssl, 0);
  }
  return SSL_CLIENT_HELLO_SUCCESS;
}

// Where a context has them. Connections may hold on to a context after their server has a new one.
int place_of_hosts() {
  static const int place = SSL_CTX_get_ex_new_index(
      0, nullptr, nullptr, nullptr,
      [](void*, void* hosts, CRYPTO_EX_DATA*, int, long, void*) { delete static_cast<Hosts*>(hosts); });
  return place;
}

int choose_certificate(SSL* ssl, int* alert, void* argument) {
  const auto& all = *static_cast<const Hosts*>(argument);
  const auto& hosts = SSL_get_app_data(ssl) == &acme_mark ? all.acme : all.certificates;
  const char* asked = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
  if (asked == nullptr) return SSL_TLSEXT_ERR_NOACK;
  const auto found = find_host(hosts, to_lower(asked));
  if (found == hosts.end() || found->second->show(ssl)) return SSL_TLSEXT_ERR_OK;
  *alert = SSL_AD_INTERNAL_ERROR;
  return SSL_TLSEXT_ERR_ALERT_FATAL;
}

TlsContext make_context(const SSL_METHOD* method) {
  TlsContext context(SSL_CTX_new(method), SSL_CTX_free);
  MK_ASSERT(context);
  SSL_CTX* const raw = context.get();
  SSL_CTX_set_min_proto_version(raw, TLS1_2_VERSION);
  SSL_CTX_set_cipher_list(raw, "ECDHE+AESGCM:ECDHE+CHACHA20");
  SSL_CTX_set_options(raw, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_mode(
      raw, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_read_ahead(raw, 1);  // one recv() takes header and payload of a record
  return context;
}

Result<void> use_pair(SSL_CTX* context, const pki::KeyPair& pair) {
  const Bio chain = memory_bio(pair.certificate_pem);
  const X509Ptr leaf = next_certificate(chain.get());
  if (!leaf || SSL_CTX_use_certificate(context, leaf.get()) != 1)
    return Error(Reason::kInvalid,
                 "the TLS certificate is not a usable PEM certificate: " + tls_error_text());
  while (const X509Ptr next = next_certificate(chain.get())) SSL_CTX_add1_chain_cert(context, next.get());
  ERR_clear_error();
  const Key key = read_key(pair.key_pem);
  if (!key)
    return Error(Reason::kInvalid, "the TLS key is not an unencrypted PEM private key: " + tls_error_text());
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1)
    return Error(Reason::kInvalid, "the TLS certificate and key do not match: " + tls_error_text());
  return ok();
}

Result<void> trust(SSL_CTX* context, const std::string& ca_pem) {
  const Bio bundle = memory_bio(ca_pem);
  int count = 0;
  for (; const X509Ptr ca = next_certificate(bundle.get()); ++count)
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), ca.get());
  ERR_clear_error();
  if (count == 0) return Error(Reason::kInvalid, "the CA bundle holds no PEM certificate");
  return ok();
}

// What this machine trusts. OpenSSL looks where the distribution has it that it was built for, into a folder
// from which it reads only what it needs.
void trust_as_machine(SSL_CTX* context) {
  if (!given_machine_roots().empty() && trust(context, given_machine_roots()).ok()) return;
  SSL_CTX_set_default_verify_paths(context);
  if (sys::access(X509_get_default_cert_dir(), R_OK) == 0) return;
  if (const std::string roots = trusted_roots(); !roots.empty())
    SSL_CTX_load_verify_file(context, c_string(roots));
  ERR_clear_error();
}

// OpenSSL takes a certificate for self-signed when its issuer is called like itself (or both have no name)
// and nothing in it tells their keys apart. Go, and so Kubernetes, looks among the trusted ones who signed
// it.
int accept_namesake(int good, X509_STORE_CTX* context) {
  if (good == 1 || X509_STORE_CTX_get_error(context) != X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT) return good;
  X509* certificate = X509_STORE_CTX_get_current_cert(context);
  STACK_OF(X509)* issuers = X509_STORE_CTX_get1_certs(context, X509_get_issuer_name(certificate));
  for (int i = 0; i < sk_X509_num(issuers) && good == 0; ++i) {
    X509* issuer = sk_X509_value(issuers, i);
    const bool may_sign = X509_check_ca(issuer) != 0 &&
                          X509_get_ext_by_NID(issuer, NID_name_constraints, -1) < 0 &&
                          X509_cmp_current_time(X509_get0_notBefore(issuer)) < 0 &&
                          X509_cmp_current_time(X509_get0_notAfter(issuer)) > 0;
    if (may_sign && X509_verify(certificate, X509_get0_pubkey(issuer)) == 1) good = 1;
  }
  sk_X509_pop_free(issuers, X509_free);
  ERR_clear_error();
  if (good == 1) X509_STORE_CTX_set_error(context, X509_V_OK);
  return good;
}

}  // namespace

std::string tls_error_text() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  const char* reason = code == 0 ? nullptr : ERR_reason_error_string(code);
  return reason ? reason : "unknown error";
}

Result<TlsContext> make_server_context(const TlsIdentity& identity, const TlsPolicy& policy,
                                       const EdgeOptions& edge) {
  TlsContext context = make_context(TLS_server_method());
  if (policy.requires_tls13) SSL_CTX_set_min_proto_version(context.get(), TLS1_3_VERSION);
  if (!policy.tls12_ciphers.empty() &&
      SSL_CTX_set_cipher_list(context.get(), c_string(policy.tls12_ciphers)) != 1)
    return Error(Reason::kInvalid, "the TLS cipher suites are not available: " + tls_error_text());
  MK_TRY(use_pair(context.get(), identity.certificate));
  SSL_CTX_set_alpn_select_cb(context.get(), choose_protocol, nullptr);
  SSL_CTX_set_num_tickets(context.get(), 1);
  constexpr unsigned char kSessions[] = "mk";
  SSL_CTX_set_session_id_context(context.get(), kSessions, sizeof kSessions - 1);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);  // tickets only: nothing kept here
  if (!identity.client_ca_pem.empty()) {
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_cert_verify_callback(context.get(), accept_any_certificate, nullptr);
  }
  if (identity.by_host.empty() && edge.hosts.empty() && edge.acme_certificates.empty()) return context;
  auto hosts = std::make_unique<Hosts>();
  std::map<std::string_view, std::shared_ptr<HostCertificate>> known;  // many hosts may share one
  for (const auto& [host, pair] : identity.by_host) {
    auto& shown = known[pair.certificate_pem];
    if (!shown) shown = std::make_shared<HostCertificate>(pair);
    hosts->certificates.emplace(host, shown);
  }
  for (const auto& [host, pair] : edge.acme_certificates)
    hosts->acme.emplace(host, std::make_shared<HostCertificate>(pair));
  hosts->options = edge.hosts;
  if (!hosts->acme.empty() || !hosts->options.empty())
    SSL_CTX_set_client_hello_cb(context.get(), apply_host_options, hosts.get());
  SSL_CTX_set_tlsext_servername_callback(context.get(), choose_certificate);
  SSL_CTX_set_tlsext_servername_arg(context.get(), hosts.get());
  SSL_CTX_set_ex_data(context.get(), place_of_hosts(), hosts.release());
  return context;
}

Result<TlsContext> make_client_context(const ClientTls& options) {
  TlsContext context = make_context(TLS_client_method());
  if (!options.certificate.certificate_pem.empty()) MK_TRY(use_pair(context.get(), options.certificate));
  SSL_CTX_set_alpn_protos(context.get(), reinterpret_cast<const unsigned char*>(kAlpnHttp1.data()),
                          static_cast<unsigned>(kAlpnHttp1.size()));
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  if (options.insecure) return context;
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, accept_namesake);
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context.get()), X509_V_FLAG_PARTIAL_CHAIN);
  if (options.ca_pem.empty()) {
    trust_as_machine(context.get());
  } else {
    MK_TRY(trust(context.get(), options.ca_pem));
  }
  return context;
}

void offer_protocols(SSL* ssl, std::string_view protocols) {
  SSL_set_alpn_protos(ssl, reinterpret_cast<const unsigned char*>(protocols.data()),
                      static_cast<unsigned>(protocols.size()));
}

void choose_no_protocol(SSL* ssl) {
  static char marked;
  SSL_set_app_data(ssl, &marked);
}

bool negotiated_http2(SSL* ssl) {
  if (ssl == nullptr) return false;
  const unsigned char* name = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(ssl, &name, &size);
  return std::string_view(reinterpret_cast<const char*>(name), size) == "h2";
}

std::string host_asked_for(SSL* ssl) {
  const char* host = ssl == nullptr ? nullptr : SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
  return host == nullptr ? std::string() : to_lower(host);
}

std::string peer_certificates(SSL* ssl) {
  const X509Ptr leaf(ssl == nullptr ? nullptr : SSL_get1_peer_certificate(ssl));
  if (!leaf) return {};
  const Bio out(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509(out.get(), leaf.get());
  // On the server's side the chain comes without the leaf.
  STACK_OF(X509)* chain = SSL_get_peer_cert_chain(ssl);
  for (int i = 0; chain != nullptr && i < sk_X509_num(chain); ++i)
    PEM_write_bio_X509(out.get(), sk_X509_value(chain, i));
  char* data = nullptr;
  const long size = BIO_get_mem_data(out.get(), &data);
  return std::string(data, static_cast<std::size_t>(size));
}

Ssl make_ssl(const TlsContext& context, SocketEnd& end) {
  Ssl ssl(SSL_new(context.get()));
  MK_ASSERT(ssl);
  BIO* bio = BIO_new(socket_method());
  BIO_set_data(bio, &end);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl.get(), bio, bio);
  return ssl;
}

void expect_server(SSL* ssl, const std::string& host) {
  unsigned char binary[16];
  X509_VERIFY_PARAM* const param = SSL_get0_param(ssl);
  if (sys::inet_pton(AF_INET, host, binary) == 1 || sys::inet_pton(AF_INET6, host, binary) == 1) {
    X509_VERIFY_PARAM_set1_ip_asc(param, c_string(host));
    return;
  }
  X509_VERIFY_PARAM_set_hostflags(param,
                                  X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  X509_VERIFY_PARAM_set1_host(param, c_string(host), host.size());
  ask_for_host(ssl, host);
}

void ask_for_host(SSL* ssl, const std::string& host) {
  if (!has_nul(host)) SSL_set_tlsext_host_name(ssl, c_string(host));
}

bool has_one_of(SSL* ssl, const std::vector<std::string>& names) {
  const X509Ptr leaf(SSL_get1_peer_certificate(ssl));
  if (!leaf) return false;
  const std::unique_ptr<GENERAL_NAMES, Deleter<GENERAL_NAMES_free>> all(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(leaf.get(), NID_subject_alt_name, nullptr, nullptr)));
  const auto has_uri = [&all](const std::string& uri) {
    for (int i = 0; all && i < sk_GENERAL_NAME_num(all.get()); ++i) {
      const GENERAL_NAME* name = sk_GENERAL_NAME_value(all.get(), i);
      if (name->type != GEN_URI) continue;
      const ASN1_IA5STRING* text = name->d.uniformResourceIdentifier;
      if (std::string_view(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                           static_cast<std::size_t>(ASN1_STRING_length(text))) == uri)
        return true;
    }
    return false;
  };
  return std::any_of(names.begin(), names.end(), [&](const std::string& name) {
    if (name.find(':') != std::string::npos) return has_uri(name);
    // OpenSSL writes ".example" for any name below.
    const std::string host = name.starts_with("*.") ? name.substr(1) : name;
    constexpr unsigned kFlags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT |
                                X509_CHECK_FLAG_SINGLE_LABEL_SUBDOMAINS;
    return X509_check_host(leaf.get(), host.data(), host.size(), kFlags, nullptr) == 1;
  });
}

}  // namespace mk::net
