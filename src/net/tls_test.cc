#include <catch2/catch.hpp>

#include <arpa/inet.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>

#include "net_fixture.h"

using namespace mk;

namespace {

using Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;

Key make_key() {
  return {EVP_EC_gen("P-256"), EVP_PKEY_free};
}

template <typename Write>
std::string pem_of(Write write) {
  BIO* out = BIO_new(BIO_s_mem());
  write(out);
  char* data = nullptr;
  const auto size = BIO_get_mem_data(out, &data);
  std::string text(data, static_cast<std::size_t>(size));
  BIO_free(out);
  return text;
}

// As scripts make them with few options: nothing but the signature tells one from another of the same name.
std::string certificate(EVP_PKEY* key, EVP_PKEY* signer, const std::string& name, int extension,
                        const char* value) {
  X509* made = X509_new();
  X509_set_version(made, 2);
  ASN1_INTEGER_set(X509_get_serialNumber(made), 7);
  X509_gmtime_adj(X509_getm_notBefore(made), -60);
  X509_gmtime_adj(X509_getm_notAfter(made), 3600);
  X509_set_pubkey(made, key);
  X509_NAME* called = X509_NAME_new();
  if (!name.empty())
    X509_NAME_add_entry_by_txt(called, "CN", MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
  X509_set_subject_name(made, called);
  X509_set_issuer_name(made, called);
  X509_NAME_free(called);
  X509_EXTENSION* more = X509V3_EXT_conf_nid(nullptr, nullptr, extension, value);
  X509_add_ext(made, more, -1);
  X509_EXTENSION_free(more);
  X509_sign(made, signer, EVP_sha256());
  auto pem = pem_of([&](BIO* out) { PEM_write_bio_X509(out, made); });
  X509_free(made);
  return pem;
}

pki::KeyPair issue_for(const std::string& host, const net::Fixture& fixture) {
  pki::CertificateRequest request;
  request.dns_names = {host};
  request.not_before = fixture.now() - 60;
  request.not_after = fixture.now() + 60;
  return pki::issue(fixture.ca, request).value();
}

}  // namespace

TEST_CASE("a server may be called like the authority that signed for it, if that one did") {
  const auto* name = GENERATE("hook", "");
  const Key authority = make_key(), own = make_key(), stranger = make_key();
  for (EVP_PKEY* signer : {authority.get(), stranger.get()}) {
    net::Fixture fixture;
    fixture.server_identity.certificate.certificate_pem =
        certificate(own.get(), signer, name, NID_subject_alt_name, "IP:127.0.0.1");
    fixture.server_identity.certificate.key_pem = pem_of(
        [&](BIO* out) { PEM_write_bio_PrivateKey(out, own.get(), nullptr, nullptr, 0, nullptr, nullptr); });
    fixture.listen([](std::shared_ptr<net::Exchange> exchange) -> rt::Task<> {
      (void)co_await exchange->respond(net::Response(200, "text/plain", "in"));
    });
    auto options = fixture.options();
    options.ca_pem =
        certificate(authority.get(), authority.get(), name, NID_basic_constraints, "critical,CA:TRUE");
    fixture.run([](net::Fixture& with, net::ClientOptions as, bool good) -> rt::Task<> {
      const auto client = with.client(std::move(as));
      const auto got = co_await client->request(net::Request("GET", "/"));
      INFO((got.ok() ? "" : got.error().message()));
      CHECK(got.ok() == good);
    }(fixture, options, signer == authority.get()));
  }
}

TEST_CASE("a host may have a certificate of its own") {
  net::Fixture fixture;
  fixture.server_identity.by_host = {{"one.example", issue_for("one.example", fixture)},
                                     {"*.shop.example", issue_for("*.shop.example", fixture)},
                                     {"one.example", issue_for("never.example", fixture)}};
  fixture.listen([](std::shared_ptr<net::Exchange> exchange) -> rt::Task<> {
    (void)co_await exchange->respond(net::Response(200, "text/plain", "in"));
  });
  const auto body = [&]() -> rt::Task<> {
    const auto answers = [&](std::string host) -> rt::Task<bool> {
      auto options = fixture.options();
      options.server_name = host;
      const auto client = fixture.client(std::move(options));
      net::Request request("GET", "/");
      co_return (co_await client->request(std::move(request))).ok();
    };
    CHECK(co_await answers("one.example"));
    CHECK(co_await answers("two.shop.example"));
    CHECK_FALSE(co_await answers("a.two.shop.example"));
    // OpenSSL checks no name at all after it has refused one.
    CHECK_FALSE(co_await answers(std::string("other\0name", 10)));
    CHECK(co_await answers("localhost"));  // everybody else's
  };
  fixture.run(body());
}

TEST_CASE("a host's certificate is used when its key type differs from that of the default certificate") {
  const Key rsa(EVP_RSA_gen(2048), EVP_PKEY_free), ec = make_key();
  const auto self_signed = [](const Key& key, const char* names) {
    return pki::KeyPair(certificate(key.get(), key.get(), names, NID_subject_alt_name, names),
                        pem_of([&](BIO* out) {
                          PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
                        }));
  };
  const bool host_has_rsa = GENERATE(true, false);
  const pki::KeyPair of_host = self_signed(host_has_rsa ? rsa : ec, "DNS:one.example");
  net::Fixture fixture;
  fixture.server_identity.certificate = self_signed(host_has_rsa ? ec : rsa, "DNS:default.example");
  fixture.server_identity.by_host = {{"one.example", of_host}};
  fixture.listen([](std::shared_ptr<net::Exchange> exchange) -> rt::Task<> {
    (void)co_await exchange->respond(net::Response(200, "text/plain", "in"));
  });
  const auto body = [&]() -> rt::Task<> {
    auto options = fixture.options();
    options.server_name = "one.example";
    options.ca_pem = of_host.certificate_pem;
    const auto client = fixture.client(std::move(options));
    net::Request request("GET", "/");
    const auto got = co_await client->request(std::move(request));
    INFO((got.ok() ? "" : got.error().message()));
    CHECK(got.ok());
  };
  fixture.run(body());
}

TEST_CASE("who connected before the certificates changed sees those of before") {
  net::Fixture fixture;
  const net::TlsIdentity later = fixture.server_identity;
  fixture.server_identity.by_host = {{"one.example", issue_for("one.example", fixture)}};
  fixture.listen([](std::shared_ptr<net::Exchange> exchange) -> rt::Task<> {
    (void)co_await exchange->respond(net::Response(200, "text/plain", "in"));
  });
  auto options = fixture.options();
  options.server_name = "one.example";
  const auto connect = [&fixture, &later]() -> rt::Task<Result<int>> {
    const int made = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(static_cast<std::uint16_t>(fixture.server->port()));
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    CHECK(::connect(made, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0);
    co_await fixture.clock->sleep_for(std::chrono::milliseconds(50));  // the server has it then
    CHECK(fixture.server->set_identity(later).ok());
    co_return made;
  };
  const auto body = [&]() -> rt::Task<> {
    const auto stranger = fixture.client(options);
    options.dial = connect;
    const auto client = fixture.client(options);
    const auto ask = [](net::HttpClient& whom) -> rt::Task<bool> {
      net::Request request("GET", "/");
      co_return (co_await whom.request(std::move(request))).ok();
    };
    const bool before = co_await ask(*client), after = co_await ask(*stranger);
    CHECK(before);
    CHECK_FALSE(after);
  };
  fixture.run(body());
}
