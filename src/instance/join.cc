#include "mk/instance/join.h"

#include <algorithm>

#include "mk/api/json.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "mk/base/release.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"
#include "mk/base/version.h"
#include "mk/client/https_client.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/server_files.h"
#include "mk/net/client.h"
#include "mk/pki/token.h"

namespace mk::instance {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

constexpr Log kLog("node");
constexpr std::int64_t kRenewMembershipBefore = 120 * 86400;
constexpr auto kRetryAfter = std::chrono::seconds(3);

std::string state_path(const Options& options) {
  return options.paths().membership();
}

Json to_json(const Membership& membership) {
  JsonObject out;
  out["ca"] = api::text(membership.ca_pem);
  out["clientCertificate"] = api::text(membership.client.certificate_pem);
  out["clientKey"] = api::text(membership.client.key_pem);
  out["servingCertificate"] = api::text(membership.serving.certificate_pem);
  out["servingKey"] = api::text(membership.serving.key_pem);
  out["clusterCIDR"] = api::text(ranges_text(membership.cluster.cluster_cidr));
  out["serviceCIDR"] = api::text(ranges_text(membership.cluster.service_cidr));
  out["clusterDNS"] = api::text(join(membership.cluster.cluster_dns, ","));
  out["clusterDomain"] = api::text(membership.cluster.cluster_domain);
  out["caHashes"] = api::texts(membership.ca_hashes);
  return out;
}

Membership from_json(const Json& json) {
  Membership out;
  out.ca_pem = api::str(json, "ca");
  out.client.certificate_pem = api::str(json, "clientCertificate");
  out.client.key_pem = api::str(json, "clientKey");
  out.serving.certificate_pem = api::str(json, "servingCertificate");
  out.serving.key_pem = api::str(json, "servingKey");
  out.cluster.cluster_cidr = ip_ranges(api::str(json, "clusterCIDR"));
  out.cluster.service_cidr = ip_ranges(api::str(json, "serviceCIDR"));
  out.cluster.cluster_dns = parts_of(api::str(json, "clusterDNS"));
  out.cluster.cluster_domain = api::str(json, "clusterDomain");
  out.ca_hashes = api::strings(json, "caHashes");
  return out;
}

std::optional<Membership> known_membership(const Options& options, const std::string& node_name) {
  const auto text = read_file(state_path(options));
  if (!text.ok()) return std::nullopt;
  const auto json = api::parse_json(*text, own_data());
  if (!json.ok()) return std::nullopt;
  Membership out = from_json(*json);
  const auto info = pki::parse_certificate(out.client.certificate_pem);
  if (!info.ok() || info->common_name != "system:node:" + node_name) return std::nullopt;
  if (options.token.empty()) return out;  // the server decides what it is worth
  const auto token = pki::parse_join_token(options.token);
  const auto& known = out.ca_hashes;
  const bool other_cluster = token.ok() && !token->ca_hash.empty() &&
                             pki::pinned_cas(out.ca_pem, token->ca_hash).empty() &&
                             std::find(known.begin(), known.end(), token->ca_hash) == known.end();
  if (other_cluster) return std::nullopt;
  return out;
}

// Nothing secret may be sent through it.
Result<std::unique_ptr<net::HttpClient>> connect_unverified(Process& process, const std::string& url) {
  if (url.starts_with("http://"))
    return Error(Failure::kBadSetting, "--join " + url + " must begin with https://");
  net::ClientOptions options;
  options.base_url = url;
  options.insecure = true;
  return net::make_http_client(process.loop, *process.clock, std::move(options),
                               {limits::kServiceResponse, "the server to join"});
}

// Each side proves that it has the secret and means this CA, so a server in between can relay neither proof.
rt::Task<Result<void>> verify_by_secret(net::HttpClient& http, std::string url, std::string ca_pem,
                                        std::string secret) {
  const std::string complete =
      "use the complete token (K10...), which the server keeps in its file node-token";
  if (!check_new_token("", secret).ok())
    co_return Error(Failure::kBadSetting,
                    "a token without a CA hash needs 12 characters to verify the server; " + complete);
  const std::string nonce = random_token(32);
  net::Request request("POST", "/v1-mk/proof");
  request.headers.set("Content-Type", "application/json");
  request.body = api::to_json(
      JsonObject{{"nonce", nonce}, {"proof", pki::token_proof(secret, pki::Prover::kClient, ca_pem, nonce)}});
  MK_CO_ASSIGN(const auto answer, co_await http.request(std::move(request)));
  if (answer.status >= 500 || answer.status == 429)
    co_return Error(Reason::kServiceUnavailable, url + " cannot verify the token yet");
  if (answer.status == 200 &&
      pki::equal_secrets(answer.body, pki::token_proof(secret, pki::Prover::kServer, ca_pem, nonce)))
    co_return ok();
  co_return Error(Reason::kUnauthorized, url + " does not know this token; check the token, or " + complete);
}

// A server of an earlier release would admit this machine. One that hides its version is not refused.
rt::Task<Result<void>> check_server_release(net::HttpClient& http, std::string url) {
  MK_CO_ASSIGN(const auto answer, co_await http.request(net::Request("GET", "/version")));
  const Json json = api::parse_json(answer.body, {limits::kServiceResponse, url}).value_or(Json());
  const std::string_view version = api::str(json, "gitVersion");
  if (skips_release(version, kVersion)) co_return skipped_release_error(url, version, kVersion);
  co_return ok();
}

// The server's CA, believed only if the token carries its hash, or if the server proves that it has the
// token.
rt::Task<Result<std::string>> fetch_ca(Process& process, std::string url, pki::JoinToken token) {
  MK_CO_ASSIGN(auto http, connect_unverified(process, url));
  net::Request request("GET", "/cacerts?hash=" + token.ca_hash);
  MK_CO_ASSIGN(auto answer, co_await http->request(std::move(request)));
  if (answer.status != 200)
    co_return Error(Reason::kServiceUnavailable, url + " is not an mk server (it has no /cacerts)");
  MK_CO_TRY(co_await check_server_release(*http, url));
  if (token.ca_hash.empty()) {
    MK_CO_TRY(co_await verify_by_secret(*http, url, answer.body, token.password));
    co_return std::move(answer.body);
  }
  answer.body = pki::pinned_cas(answer.body, token.ca_hash);
  if (answer.body.empty())
    co_return Error(
        Reason::kUnauthorized,
        "the CA of " + url +
            " is not the one the token was made for; is the URL right, and the token of this cluster?");
  co_return std::move(answer.body);
}

// Port 443 is valid for a load balancer, so a URL without a port is tried as it is.
Error with_port_advice(Error error, std::string url) {
  while (url.ends_with('/')) url.pop_back();
  const bool has_port = parse_int(url.substr(url.rfind(':') + 1)).has_value();
  if (has_port || !(error.is(Reason::kServiceUnavailable) || error.is(Reason::kTimeout))) return error;
  return Error(error.reason(), error.message() + "; the URL has no port: did you mean " + url + ":6443?");
}

pki::CertificateRequest request_for(const std::string& node_name, pki::Usage usage) {
  pki::CertificateRequest request;
  request.common_name = "system:node:" + node_name;
  request.organizations = {"system:nodes"};
  request.usage = usage;
  return request;
}

// Posts what this machine wants to be; with `http`'s credentials. `ca_hashes`: of the cluster that these are
// for. With the node password, `last_certificate` is a credential even after it has expired.
rt::Task<Result<Membership>> apply(const Options& options, net::HttpClient& http, Applicant applicant,
                                   std::vector<std::string> ca_hashes, std::string last_certificate) {
  MK_CO_ASSIGN(const std::string password, node_password(options));
  Membership out;
  out.client.key_pem = pki::make_private_key();
  out.serving.key_pem = pki::make_private_key();
  MK_CO_ASSIGN(const std::string client_csr,
               pki::make_csr(out.client.key_pem, request_for(applicant.node_name, pki::Usage::kClient)));
  MK_CO_ASSIGN(const std::string serving_csr,
               pki::make_csr(out.serving.key_pem, request_for(applicant.node_name, pki::Usage::kServer)));
  JsonObject body;
  body["nodeName"] = api::text(applicant.node_name);
  body["nodePassword"] = api::text(password);
  if (!last_certificate.empty()) body["clientCertificate"] = api::text(last_certificate);
  body["clientRequest"] = api::text(client_csr);
  body["servingRequest"] = api::text(serving_csr);
  body["addresses"] = api::texts(applicant.addresses);
  net::Request request("POST", "/v1-mk/node");
  request.headers.set("Content-Type", "application/json");
  request.body = api::to_json(body);
  MK_CO_ASSIGN(auto answer, co_await http.request(std::move(request)));
  if (answer.status != 200)
    co_return client::error_from_response(answer.status, answer.body).wrap("join " + options.join);
  MK_CO_ASSIGN(const Json json, api::parse_json(answer.body, own_data()));
  const Membership given = from_json(json);
  out.ca_pem = api::str(json, "certificateAuthority");
  out.client.certificate_pem = given.client.certificate_pem;
  out.serving.certificate_pem = given.serving.certificate_pem;
  out.cluster = given.cluster;
  out.ca_hashes = std::move(ca_hashes);
  MK_CO_TRY(write_file(state_path(options), api::to_json(to_json(out)), 0600));
  co_return out;
}

rt::Task<Result<Membership>> apply_by_token(Process& process, const Options& options, Applicant applicant) {
  MK_CO_ASSIGN(auto server, co_await connect_by_token(process, options));
  std::vector<std::string> hashes = {pki::ca_hash(server.ca_pem)};
  if (const auto token = pki::parse_join_token(options.token);
      token.ok() && !token->ca_hash.empty() && token->ca_hash != hashes[0])
    hashes.push_back(token->ca_hash);
  co_return co_await apply(options, *server.http, std::move(applicant), std::move(hashes), "");
}

}  // namespace

Result<Membership> read_membership(const Options& options) {
  MK_ASSIGN(const std::string text, read_file(state_path(options)));
  MK_ASSIGN(const Json json, api::parse_json(text, own_data()));
  return from_json(json);
}

Result<std::string> node_password(const Options& options) {
  const std::string path = options.paths().node_password();
  auto known = read_file(path);
  if (known.ok()) return std::string(trim(*known));
  if (!known.error().is(Reason::kNotFound)) return std::move(known).error();
  MK_TRY(make_dirs(options.paths().agent(), 0700));
  const std::string made = random_token(32);
  MK_TRY(write_file(path, made + "\n", 0600));
  return made;
}

rt::Task<Result<TokenClient>> connect_by_token(Process& process, const Options& options) {
  MK_CO_ASSIGN(const auto token, as_setting(pki::parse_join_token(options.token)));
  TokenClient out;
  auto ca_pem = co_await fetch_ca(process, options.join, token);
  if (!ca_pem.ok()) co_return with_port_advice(std::move(ca_pem).error(), options.join);
  out.ca_pem = std::move(*ca_pem);
  net::ClientOptions secure;
  secure.base_url = options.join;
  secure.ca_pem = out.ca_pem;
  secure.token = token.password;
  MK_CO_ASSIGN(out.http, net::make_http_client(process.loop, *process.clock, std::move(secure), own_data()));
  // The CA is known to be the cluster's, so a refused certificate has one of two causes.
  const auto trial = co_await out.http->request(net::Request("GET", "/cacerts"));
  if (!trial.ok() && trial.error().is(Reason::kUnauthorized))
    co_return Error(Reason::kUnauthorized, trial.error().message() + "; add the host of " + options.join +
                                               " to the servers' --tls-san, or correct this machine's clock");
  co_return out;
}

rt::Task<bool> report_other_cluster(Process& process, const Options& options, std::string ca_pem) {
  const auto http = connect_unverified(process, options.join);
  if (!http.ok()) co_return true;
  const auto answer = co_await (*http)->request(net::Request("GET", "/cacerts?all=true"));
  if (!answer.ok() || answer->status != 200 || !pki::parse_certificate(answer->body).ok()) co_return false;
  // Both sides may have several CAs while one is replaced.
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
  bool is_shared = false;
  for (std::size_t at = 0, end = 0; (end = ca_pem.find(kEnd, at)) != std::string::npos;
       at = end + kEnd.size())
    is_shared = is_shared ||
                answer->body.find(trim(std::string_view(ca_pem).substr(at, end - at))) != std::string::npos;
  if (!is_shared && read_own_health_note(HealthNote::kOtherCluster).empty())
    kLog.error("--join names a server of another cluster, which this machine has not joined; see `mk doctor`",
               "server", options.join);
  set_health_note(HealthNote::kOtherCluster, is_shared ? "" : options.join);
  co_return true;
}

rt::Task<Result<Membership>> join_cluster(Process& process, const Options& options, Applicant applicant) {
  if (auto known = known_membership(options, applicant.node_name)) co_return std::move(*known);
  if (options.token.empty())
    co_return Error(
        Failure::kBadSetting,
        "an agent that joins needs a token: `mk token create` on a server prints one for --token-file");

  RetriedWork work("node", "JoinFailed", "cannot join yet");
  for (;;) {
    auto joined = co_await apply_by_token(process, options, applicant);
    // A server that is not there yet is waited for; a wrong token or name is for the person to mend.
    const bool again = !joined.ok() && (joined.error().is(Reason::kServiceUnavailable) ||
                                        joined.error().is(Reason::kTimeout));
    if (!again) co_return joined;
    work.fail(options.join + ": " + joined.error().message());
    co_await process.clock->sleep_for(kRetryAfter);
  }
}

bool wants_renewal(const Membership& membership, std::int64_t now) {
  const auto info = pki::parse_certificate(membership.client.certificate_pem);
  return !info.ok() || now < info->not_before || info->not_after - now < kRenewMembershipBefore;
}

rt::Task<Result<bool>> has_other_authorities(const Membership& membership, net::HttpClient& http) {
  net::Request request("GET", "/cacerts?all=true");
  MK_CO_ASSIGN(const auto answer, co_await http.request(std::move(request)));
  co_return answer.status == 200 && answer.body != membership.ca_pem;
}

rt::Task<Result<Membership>> renew_membership(Process& process, const Options& options, net::HttpClient& http,
                                              const Membership& membership, Applicant applicant) {
  std::vector<std::string> hashes = membership.ca_hashes;
  if (hashes.empty())
    hashes = {pki::ca_hash(membership.ca_pem)};  // of a machine that joined before there were any
  auto renewed =
      co_await apply(options, http, applicant, std::move(hashes), membership.client.certificate_pem);
  // Servers want the token once the Node is deleted or the CA retired.
  const bool by_token = !renewed.ok() && renewed.error().is(Reason::kUnauthorized) && !options.token.empty();
  if (by_token) co_return co_await apply_by_token(process, options, std::move(applicant));
  co_return renewed;
}

}  // namespace mk::instance
