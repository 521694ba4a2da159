#include "acme/acme_client.h"

#include <algorithm>

#include "mk/base/hash.h"
#include "mk/base/strings.h"
#include "mk/net/http_proxy.h"
#include "mk/pki/acme.h"
#include "mk/pki/public_key.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

constexpr int kNonceAttempts = 10;
constexpr auto kPollTime = std::chrono::seconds(1);

api::Json json_in(const net::Response& response) {
  auto parsed = api::parse_json(response.body, {limits::kServiceResponse, "the ACME server"});
  return parsed.ok() ? std::move(*parsed) : api::Json();
}

std::string problem_in(const api::Json& object) {
  for (const api::Json& challenge : api::list(object, "challenges"))
    if (const auto detail = api::str(challenge, "error.detail"); !detail.empty()) return std::string(detail);
  return std::string(api::str(object, "error.detail", api::str(object, "detail", "it gave no reason")));
}

std::string order_payload(const std::string& host, const std::string& replaces) {
  const api::JsonObject identifier{{"type", "dns"}, {"value", api::text(host)}};
  api::JsonObject out{{"identifiers", api::JsonArray{api::Json(identifier)}}};
  if (!replaces.empty()) out["replaces"] = api::text(replaces);
  return api::to_json(out);
}

std::string account_payload(const std::string& email) {
  if (email.empty()) return R"({"termsOfServiceAgreed":true})";
  return api::to_json(
      api::JsonObject{{"termsOfServiceAgreed", true}, {"contact", api::texts({"mailto:" + email})}});
}

Result<std::string> request_payload(const std::string& host, const std::string& key) {
  pki::CertificateRequest request;
  request.dns_names = {host};
  MK_ASSIGN(const std::string pem, pki::make_csr(key, request));
  return R"({"csr":")" + base64url_encode(pki::pem_blocks(pem).at(0).content) + R"("})";
}

}  // namespace

rt::Task<Result<net::Response>> AcmeClient::send(std::string method, std::string url, std::string body) {
  MK_CO_ASSIGN(const net::Url parsed, net::parse_url(url));
  if (parsed.scheme != "https") co_return invalid("the ACME server's URL " + url + " is not HTTPS");
  status_ = 0;
  net::ClientOptions options;
  options.base_url = url.substr(0, url.find('/', 8));
  options.ca_pem = settings_.ca_pem;
  MK_CO_TRY(net::use_proxy_of_environment(clock_, options));
  MK_CO_ASSIGN(const auto client, net::make_http_client(loop_, clock_, std::move(options),
                                                        {limits::kServiceResponse, "the ACME server"}));
  net::Request request(std::move(method), parsed.path);
  request.headers.set("User-Agent", "mk");
  if (!body.empty()) request.headers.set("Content-Type", "application/jose+json");
  request.body = std::move(body);
  MK_CO_ASSIGN(net::Response response, co_await client->request(std::move(request)));
  status_ = response.status;
  nonce_ = response.headers.get("Replay-Nonce");
  retry_after_ = std::chrono::seconds(
      response.status >= 400 ? parse_int(response.headers.get("Retry-After")).value_or(0) : 0);
  co_return response;
}

std::string AcmeClient::signed_request(const std::string& url, const std::string& payload) {
  api::JsonObject header{{"alg", "ES256"}, {"nonce", api::text(nonce_)}, {"url", api::text(url)}};
  if (account_url_.empty()) {
    header["jwk"] = api::parse_json(pki::public_jwk(key_), own_data()).value();
  } else {
    header["kid"] = api::text(account_url_);
  }
  const std::string first = base64url_encode(api::to_json(header)), second = base64url_encode(payload);
  return R"({"protected":")" + first + R"(","payload":")" + second + R"(","signature":")" +
         pki::sign_es256(key_, first + "." + second) + R"("})";
}

// An empty payload reads the resource.
rt::Task<Result<net::Response>> AcmeClient::post(std::string url, std::string payload) {
  for (int attempt = 1;; ++attempt) {
    if (nonce_.empty()) MK_CO_TRY(co_await send("HEAD", string_at(directory_, "newNonce"), ""));
    MK_CO_ASSIGN(net::Response response, co_await send("POST", url, signed_request(url, payload)));
    if (response.status / 100 == 2) co_return response;
    const api::Json problem = json_in(response);
    if (attempt == kNonceAttempts || !api::str(problem, "type").ends_with(":badNonce"))
      co_return invalid("the ACME server answered " + std::to_string(response.status) + ": " +
                        problem_in(problem));
  }
}

rt::Task<Result<api::Json>> AcmeClient::await_status(std::string url, std::string wanted) {
  for (;;) {
    MK_CO_ASSIGN(const net::Response response, co_await post(url, ""));
    api::Json object = json_in(response);
    const std::string_view status = api::str(object, "status");
    if (status == wanted) co_return object;
    if (status != "pending" && status != "processing" && status != "ready")
      co_return invalid("the ACME server refused: " + problem_in(object));
    const auto asked =
        std::clamp<std::int64_t>(parse_int(response.headers.get("Retry-After")).value_or(1), 1, 30);
    co_await clock_.sleep_for(asked * kPollTime);
  }
}

rt::Task<Result<void>> AcmeClient::authorize(std::string url, const Publish& publish) {
  MK_CO_ASSIGN(const net::Response response, co_await post(url, ""));
  const api::Json authorization = json_in(response);
  if (api::str(authorization, "status") == "valid") co_return ok();
  for (const api::Json& challenge : api::list(authorization, "challenges")) {
    if (api::str(challenge, "type") != settings_.challenge) continue;
    const std::string token = string_at(challenge, "token");
    if (!is_token(token) || token.find_first_of("`%#") != std::string::npos)
      co_return invalid("the challenge's token is malformed");
    MK_CO_TRY(co_await publish(token, token + "." + base64url_encode(pki::sha256(pki::public_jwk(key_)))));
    MK_CO_TRY(co_await post(string_at(challenge, "url"), "{}"));
    MK_CO_TRY(co_await await_status(url, "valid"));
    co_return ok();
  }
  co_return invalid("the ACME server does not offer the challenge " + settings_.challenge);
}

rt::Task<Result<void>> AcmeClient::read_directory() {
  MK_CO_ASSIGN(const net::Response response, co_await send("GET", settings_.server, ""));
  directory_ = json_in(response);
  if (api::str(directory_, "newOrder").empty())
    co_return invalid(settings_.server + " is not an ACME directory");
  co_return ok();
}

rt::Task<Result<RenewalAdvice>> AcmeClient::advice(std::string id) {
  MK_CO_TRY(co_await read_directory());
  RenewalAdvice out;
  std::string url = string_at(directory_, "renewalInfo");
  if (url.empty()) co_return out;
  url += (url.ends_with('/') ? "" : "/") + id;
  MK_CO_ASSIGN(const net::Response response, co_await send("GET", std::move(url), ""));
  if (response.status == 404) co_return out;  // another CA has issued the certificate
  const api::Json info = json_in(response);
  const auto start = rt::parse_time(api::str(info, "suggestedWindow.start"));
  const auto end = rt::parse_time(api::str(info, "suggestedWindow.end"));
  if (response.status != 200 || !start || !end || *end <= *start)
    co_return invalid("the ACME server answered " + std::to_string(response.status) +
                      " without a valid window");
  const auto seconds = static_cast<std::uint64_t>(rt::unix_seconds(*end) - rt::unix_seconds(*start));
  out.renew_at = rt::unix_seconds(*start) + static_cast<std::int64_t>(hash64(id, 0) % (seconds + 1));
  if (const auto asked = parse_int(response.headers.get("Retry-After")))
    out.ask_again = std::chrono::seconds(std::clamp<std::int64_t>(*asked, 60, 86400));
  co_return out;
}

// The server refuses to replace a certificate of another account, or one that an earlier order has replaced.
rt::Task<Result<net::Response>> AcmeClient::new_order(std::string host, std::string replaces) {
  const std::string url = string_at(directory_, "newOrder");
  if (!replaces.empty() && !api::str(directory_, "renewalInfo").empty()) {
    auto response = co_await post(url, order_payload(host, replaces));
    if (status_ / 100 != 4 || status_ == 429) co_return response;
  }
  co_return co_await post(url, order_payload(host, ""));
}

rt::Task<Result<void>> AcmeClient::open_account() {
  MK_CO_TRY(co_await read_directory());
  // The server returns the existing account of a key that it knows.
  MK_CO_ASSIGN(const net::Response response,
               co_await post(string_at(directory_, "newAccount"), account_payload(settings_.email)));
  account_url_ = response.headers.get("Location");
  co_return ok();
}

rt::Task<Result<pki::KeyPair>> AcmeClient::order_by_dns(std::string host, LegoOrder::Job job) {
  MK_CO_TRY(co_await open_account());
  // lego would sleep through a rate limit, and keep the lock from all other hosts. Let's Encrypt gives lego
  // this same order, so it counts once.
  MK_CO_TRY(co_await new_order(host, ""));
  pki::KeyPair out("", pki::make_private_key());
  pki::CertificateRequest request;
  request.dns_names = {host};
  LegoOrder order{job, host, settings_.server, settings_.ca_pem, pki::sec1_pem(key_), "", settings_.dns};
  MK_CO_ASSIGN(order.request_pem, pki::make_csr(out.key_pem, request));
  LegoReply reply = co_await ask_lego(loop_, std::move(order));
  if (reply.kind != LegoReply::Kind::kDone) {
    retry_after_ = lego_retry_after(reply.text, clock_.now());
    found_name_in_use_ = reply.kind == LegoReply::Kind::kNameInUse;
    co_return invalid(explain_lego_reply(reply, settings_.dns.provider));
  }
  out.certificate_pem = std::move(reply.text);
  const auto info = pki::parse_certificate(out.certificate_pem);
  if (!info.ok() || info->dns_names != request.dns_names || !pki::key_matches(out))
    co_return invalid("lego returned no certificate for the requested name and key");
  co_return out;
}

rt::Task<Result<pki::KeyPair>> AcmeClient::order(std::string host, std::string replaces, Publish publish) {
  MK_CO_TRY(co_await open_account());
  MK_CO_ASSIGN(net::Response response, co_await new_order(host, std::move(replaces)));
  const std::string order_url(response.headers.get("Location"));
  api::Json state = json_in(response);
  for (const std::string& each : api::strings(state, "authorizations"))
    MK_CO_TRY(co_await authorize(each, publish));
  MK_CO_ASSIGN(state, co_await await_status(order_url, "ready"));
  pki::KeyPair out("", pki::make_private_key());
  MK_CO_ASSIGN(std::string payload, request_payload(host, out.key_pem));
  MK_CO_TRY(co_await post(string_at(state, "finalize"), std::move(payload)));
  MK_CO_ASSIGN(state, co_await await_status(order_url, "valid"));
  MK_CO_ASSIGN(response, co_await post(string_at(state, "certificate"), ""));
  out.certificate_pem = std::move(response.body);
  if (!pki::key_matches(out))
    co_return invalid("the ACME server returned no certificate for the requested key");
  co_return out;
}

}  // namespace mk::gateway
