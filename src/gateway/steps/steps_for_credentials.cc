// Basic authentication and client certificates.
#include <map>
#include <set>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/pki/public_key.h"
#include "mk/pki/web_clients.h"
#include "steps/step.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kRememberedMax = 1024;  // credentials that were found valid
constexpr int kHashQueueMax = 64;

struct BasicAuth {
  std::map<std::string, std::string> hashes;  // by user
  std::string challenge, user_header;
  bool removes_header = false;
  std::set<std::string> accepted;  // digests of "user:password"
};

// Hashing runs on the process's only thread. After each hash, other requests have as much time as it took.
bool verify_password(StepContext& context, const BasicAuth& auth, const std::string& user,
                     const std::string& password) {
  const rt::MonoTime began = context.clock.mono();
  const auto found = auth.hashes.find(user);
  const bool is_known = found != auth.hashes.end();  // an unknown user takes as long
  const bool matches = pki::password_matches((is_known ? found : auth.hashes.begin())->second, password);
  context.next_hash = context.clock.mono() + (context.clock.mono() - began);
  return is_known && matches;
}

rt::Task<Verdict> authenticate_user(std::shared_ptr<BasicAuth> auth, Flow& flow) {
  const std::string_view header = flow.request.headers.get("Authorization");
  const std::string pair =
      to_lower(header.substr(0, 6)) == "basic " ? base64_decode(trim(header.substr(6))).value_or("") : "";
  const auto colon = pair.find(':');
  const std::string user = pair.substr(0, colon), digest = pki::sha256(pair);
  StepContext& context = flow.context;
  while (colon != std::string::npos && !auth->accepted.contains(digest)) {
    if (context.clock.mono() >= context.next_hash) {
      if (!verify_password(context, *auth, user, pair.substr(colon + 1))) break;
      if (auth->accepted.size() >= kRememberedMax) auth->accepted.clear();
      auth->accepted.insert(digest);
      break;
    }
    if (context.waiting_for_hash >= kHashQueueMax) co_return plain_response(429, "Too Many Requests");
    ++context.waiting_for_hash;
    const std::shared_ptr<void> place(nullptr, [&context](void*) { --context.waiting_for_hash; });
    co_await context.clock.sleep_until(context.next_hash);
  }
  if (!auth->accepted.contains(digest)) {
    net::Response out = plain_response(401, "401 Unauthorized");
    out.headers.set("WWW-Authenticate", auth->challenge);
    co_return out;
  }
  if (auth->removes_header) flow.request.headers.remove("Authorization");
  if (!auth->user_header.empty()) {
    remove_header_spellings(flow.request.headers, auth->user_header);
    flow.request.headers.add(auth->user_header, user);
  }
  co_return std::nullopt;
}

struct ClientCertificates {
  using Headers = spec::ClientCertificate::Headers;

  std::string ca;
  Headers headers = Headers::kNone;
  bool is_required = false, must_verify = false;
  std::size_t chain_max = 0;
  std::map<std::string, std::int64_t> verified_until;  // by the digest of a chain

  Result<void> verify(const std::string& chain, std::int64_t now) {
    const std::string digest = pki::sha256(chain);
    if (const auto found = verified_until.find(digest); found != verified_until.end() && now < found->second)
      return ok();
    MK_TRY(pki::verify_certificate(chain, ca, now));
    MK_ASSIGN(const auto info, pki::parse_certificate(chain));
    if (!info.client_auth) return invalid("the certificate is not meant for client authentication");
    if (verified_until.size() >= kRememberedMax) verified_until.clear();
    verified_until[digest] = std::min(info.not_after, now + 60);
    return ok();
  }

  Verdict run(Flow& flow) {
    const auto* peer = dynamic_cast<const net::TlsPeer*>(&flow.exchange);
    const std::string chain = first_certificates(peer == nullptr ? "" : peer->certificate_chain(), chain_max);
    if (chain.empty() && is_required) {
      // A browser may reuse a connection on which the gateway has not asked for a certificate.
      if (flow.is_encrypted && flow.exchange.asked_host() != flow.host)
        return plain_response(421, "this host needs a connection of its own");
      return plain_response(400, "this host requires a client certificate");
    }
    Result<void> verified = ok();
    if (!chain.empty() && !ca.empty()) verified = verify(chain, rt::unix_seconds(flow.context.clock.now()));
    if (must_verify && !verified.ok())
      return plain_response(400, "the client certificate was refused: " + verified.error().message());
    if (headers == Headers::kNginx || headers == Headers::kNginxWithPem)
      describe_as_nginx(chain, verified, flow.request.headers);
    if (headers == Headers::kTraefik && !chain.empty()) {
      std::vector<std::string> contents;
      for (const auto& block : pki::pem_blocks(chain)) contents.push_back(base64_encode(block.content));
      flow.request.headers.set("X-Forwarded-Tls-Client-Cert", join(contents, ","));
    }
    return std::nullopt;
  }

  void describe_as_nginx(const std::string& chain, const Result<void>& verified, net::Headers& out) const {
    for (const char* name :
         {"Ssl-Client-Verify", "Ssl-Client-Subject-Dn", "Ssl-Client-Issuer-Dn", "Ssl-Client-Cert"})
      remove_header_spellings(out, name);
    out.add("Ssl-Client-Verify", chain.empty()   ? "NONE"
                                 : verified.ok() ? "SUCCESS"
                                                 : "FAILED:" + verified.error().message());
    if (chain.empty()) return;
    auto names = pki::distinguished_names(chain);
    out.add("Ssl-Client-Subject-Dn", std::move(names.subject));
    out.add("Ssl-Client-Issuer-Dn", std::move(names.issuer));
    if (headers == Headers::kNginxWithPem)
      out.add("Ssl-Client-Cert", url_encode(first_certificates(chain, 1)));
  }

  static std::string first_certificates(const std::string& chain, std::size_t count) {
    std::size_t end = 0;
    for (std::size_t i = 0; i < count && end != std::string::npos; ++i)
      end = chain.find("-----BEGIN", end + 1);
    return chain.substr(0, end);
  }
};

}  // namespace

Result<Step> make_step(const spec::BasicAuth& given) {
  auto auth = std::make_shared<BasicAuth>();
  const std::string_view users = without_byte_order_mark(given.users);
  int number = 0;
  for (const std::string_view line : split(users, '\n')) {
    ++number;
    if (trim(line).empty() || trim(line).starts_with('#')) continue;
    const auto fields = split(trim(line), ':');  // a third field is a comment
    const std::string where = "line " + std::to_string(number) + " of the users";
    if (fields.size() < 2 || !is_header_value(fields[0]))
      return invalid(where + " is not USER:HASH in UTF-8");
    if (auto usable = pki::check_password_hash(fields[1]); !usable.ok())
      return std::move(usable).error().wrap(where);
    auth->hashes.emplace(fields[0], fields[1]);
  }
  if (auth->hashes.empty()) return invalid("the list of users is empty");
  auth->challenge = "Basic realm=\"" + replace_all(std::string(trim(given.realm)), "\"", "'") + "\"";
  auth->user_header = given.user_header;
  auth->removes_header = given.removes_header;
  if (!is_header_value(auth->challenge) || (!auth->user_header.empty() && !is_settable(auth->user_header)))
    return invalid("the realm or the name of the header is malformed");
  return Step{nullptr, [auth](Flow& flow) { return authenticate_user(auth, flow); }};
}

Result<Step> make_step(const spec::ClientCertificate& given) {
  auto check = std::make_shared<ClientCertificates>();
  check->ca = given.ca;
  check->headers = given.headers;
  check->is_required = given.is_required;
  check->must_verify = given.must_verify;
  check->chain_max = static_cast<std::size_t>(std::clamp<std::int64_t>(given.depth, 0, 9)) + 1;
  if (check->must_verify && !pki::parse_certificate(check->ca).ok())
    return invalid("the Secret has no CA certificate in ca.crt");
  return Step{[check](Flow& flow) { return check->run(flow); }};
}

}  // namespace mk::gateway
