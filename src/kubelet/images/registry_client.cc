#include "images/registry_client.h"

#include "mk/api/json.h"
#include "mk/base/strings.h"

namespace mk::kubelet {
namespace {

constexpr int kResumesMax = 5;  // of one blob within one pull

constexpr const char* kAccept =
    "Accept: application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "
    "application/vnd.docker.distribution.manifest.list.v2+json, "
    "application/vnd.docker.distribution.manifest.v2+json";

// The registry's own words: {"errors":[{"message":...}]}.
std::string registry_text(const std::string& body) {
  const auto parsed = api::parse_json(body);
  if (!parsed.ok()) return "";
  for (const auto& error : api::list(*parsed, "errors")) {
    const auto message = api::str(error, "message");
    const auto code = api::str(error, "code");
    if (!message.empty() || !code.empty()) return " (" + std::string(message.empty() ? code : message) + ")";
  }
  return "";
}

}  // namespace

std::map<std::string, std::string> parse_challenge(std::string_view rest) {
  std::vector<std::map<std::string, std::string>> all;
  constexpr std::string_view kBetween = " \t,";
  while (true) {
    rest.remove_prefix(std::min(rest.find_first_not_of(kBetween), rest.size()));
    if (rest.empty()) break;
    const auto end = std::min(rest.find_first_of(" \t,="), rest.size());
    const std::string word = to_lower(rest.substr(0, end));
    rest.remove_prefix(end);
    if (!rest.starts_with('=')) {  // a scheme, which parameters follow
      all.push_back({{"", word}});
      continue;
    }
    rest.remove_prefix(1);
    std::string value;
    if (rest.starts_with('"')) {  // may contain commas
      const auto quote = rest.find('"', 1);
      if (quote == std::string_view::npos) break;
      value = rest.substr(1, quote - 1);
      rest.remove_prefix(quote + 1);
    } else {
      value = rest.substr(0, rest.find_first_of(kBetween));
      rest.remove_prefix(value.size());
    }
    if (!all.empty()) all.back()[word] = value;
  }
  for (auto& challenge : all)
    if (challenge.at("") == "bearer") return std::move(challenge);
  if (all.empty()) return {{"", ""}};
  return std::move(all.front());
}

RegistryClient::RegistryClient(const net::Curl& transport, Endpoint endpoint,
                               std::optional<RegistryAuth> auth, std::string registry)
    : transport_(transport),
      endpoint_(std::move(endpoint)),
      auth_(std::move(auth)),
      registry_(std::move(registry)) {}

std::string RegistryClient::url(const std::string& kind, const std::string& what) const {
  std::string out = endpoint_.base + "/" + endpoint_.repository + "/" + kind + "/" + what;
  if (endpoint_.mirror)
    out += "?ns=" + url_encode(registry_);  // tells a mirror of many registries which one is meant
  if (!endpoint_.query.empty()) out += "?" + endpoint_.query;
  return out;
}

net::CurlRequest RegistryClient::request_to(std::string url) const {
  net::CurlRequest request;
  request.url = std::move(url);
  request.tls = endpoint_.tls;
  request.trust_hint = "set tls.ca_file or tls.insecure_skip_verify for this host in registries.yaml";
  return request;
}

Error RegistryClient::explain(const net::CurlAnswer& answer, const std::string& what) const {
  const std::string where = endpoint_.host + "/" + endpoint_.repository + ": ";
  const std::string said = registry_text(answer.body);
  switch (answer.status) {
    case 401:
    case 403:
      return Error(Reason::kForbidden,
                   where + "pull access denied, repository does not exist or may require authorization" +
                       said +
                       (auth_ ? ": the credentials were not accepted"
                              : ": no credentials given (imagePullSecrets or registries.yaml)"));
    case 404:
      return Error(Reason::kNotFound, where + what + ": not found" + said);
    case 429:
      return Error(Reason::kTooManyRequests,
                   where + "the registry limits the rate of pulls" + said + "; log in or use a mirror");
    default:
      return Error(Reason::kServiceUnavailable,
                   where + what + ": unexpected status " + std::to_string(answer.status) + said);
  }
}

Result<std::string> RegistryClient::fetch_token(const std::map<std::string, std::string>& parameters) {
  const auto get = [&](const char* key) {
    const auto found = parameters.find(key);
    return found == parameters.end() ? std::string() : found->second;
  };
  const std::string realm = get("realm");
  if (!realm.starts_with("https://") && !realm.starts_with("http://"))
    return Error(Reason::kServiceUnavailable,
                 endpoint_.host + ": asks for a token without saying where (realm)");
  std::string scope = get("scope");
  if (scope.empty()) scope = "repository:" + endpoint_.repository + ":pull";
  const std::string query = "service=" + url_encode(get("service")) + "&scope=" + url_encode(scope);
  net::CurlRequest request = request_to(realm);
  if (auth_ && !auth_->identity_token.empty()) {
    request.form = "grant_type=refresh_token&client_id=mk&" + query +
                   "&refresh_token=" + url_encode(auth_->identity_token);
  } else {
    request.url += (realm.find('?') == std::string::npos ? "?" : "&") + query;
    if (auth_)
      request.headers.push_back("Authorization: Basic " +
                                base64_encode(auth_->username + ":" + auth_->password));
  }
  MK_ASSIGN(const net::CurlAnswer answer, transport_.perform(request));
  if (answer.status != 200) return explain(answer, "token");
  MK_ASSIGN(const api::Json json, api::parse_json(answer.body));
  auto token = api::str(json, "token");
  if (token.empty()) token = api::str(json, "access_token");
  if (token.empty()) return Error(Reason::kServiceUnavailable, realm + ": answered without a token");
  return std::string(token);
}

Result<void> RegistryClient::authenticate(const std::string& challenge) {
  const auto parameters = parse_challenge(challenge);
  std::string value;
  if (parameters.at("") == "bearer") {
    MK_ASSIGN(const std::string token, fetch_token(parameters));
    value = "Bearer " + token;
  } else if (auth_ && !auth_->username.empty()) {
    value = "Basic " + base64_encode(auth_->username + ":" + auth_->password);
  } else {
    return ok();  // nothing to offer: the 401 stands
  }
  const std::lock_guard lock(mutex_);
  authorization_ = std::move(value);
  return ok();
}

// Answers a 401 once: with what the registry asks for (also when a token has expired on the way).
Result<net::CurlAnswer> RegistryClient::call(net::CurlRequest& request) {
  const auto base = request.headers;
  const auto once = [&] {
    request.headers = base;
    const std::lock_guard lock(mutex_);
    if (!authorization_.empty()) request.headers.push_back("Authorization: " + authorization_);
  };
  once();
  MK_ASSIGN(net::CurlAnswer answer, transport_.perform(request));
  const auto challenge = answer.headers.find("www-authenticate");
  if (answer.status != 401 || challenge == answer.headers.end()) return answer;
  MK_TRY(authenticate(challenge->second));
  once();
  return transport_.perform(request);
}

Result<FetchedManifest> RegistryClient::manifest(const std::string& version) {
  net::CurlRequest request = request_to(url("manifests", version));
  request.headers.push_back(kAccept);
  MK_ASSIGN(net::CurlAnswer answer, call(request));
  if (answer.status != 200) return explain(answer, "manifest " + version);
  FetchedManifest out;
  out.digest = sha256_digest(answer.body);
  out.body = std::move(answer.body);
  if (valid_digest(version) && out.digest != version)
    return Error(Reason::kInvalid, endpoint_.host + ": asked for manifest " + version +
                                       ", got one with digest " + out.digest + "; nothing was kept");
  return out;
}

std::optional<RegistryAuth> RegistryClient::used_credentials() {
  const std::lock_guard lock(mutex_);
  return authorization_.empty() ? std::nullopt : auth_;
}

Result<std::string> RegistryClient::look_up(const std::string& version) {
  net::CurlRequest request = request_to(url("manifests", version));
  request.method = "HEAD";
  request.headers.push_back(kAccept);
  MK_ASSIGN(const net::CurlAnswer answer, call(request));
  if (answer.status != 200) return explain(answer, "manifest " + version);
  const auto digest = answer.headers.find("docker-content-digest");
  return digest == answer.headers.end() || !valid_digest(digest->second) ? std::string() : digest->second;
}

Result<void> RegistryClient::download(const Descriptor& descriptor, BlobWriter& writer,
                                      PullCounter& counter) {
  net::CurlRequest request = request_to(url("blobs", descriptor.digest));
  const std::int64_t have = writer.size();
  if (have > 0) request.headers.push_back("Range: bytes=" + std::to_string(have) + "-");
  bool first = true;
  request.sink = [&](int status, std::string_view bytes) -> Result<void> {
    if (std::exchange(first, false) && status != 206 && have > 0) {
      counter.received -= have;
      MK_TRY(writer.restart());
    }
    if (descriptor.size > 0 && writer.size() + static_cast<std::int64_t>(bytes.size()) > descriptor.size)
      return Error(Reason::kInvalid,
                   endpoint_.host + ": blob " + descriptor.digest + " is longer than its manifest says");
    counter.received += static_cast<std::int64_t>(bytes.size());
    return writer.write(bytes);
  };
  MK_ASSIGN(const net::CurlAnswer answer, call(request));
  if (answer.status == 416) return writer.restart();  // our partial file is not what the registry has
  if (answer.status != 200 && answer.status != 206) return explain(answer, "blob " + descriptor.digest);
  return ok();
}

Result<void> RegistryClient::blob(const Descriptor& descriptor, const BlobStore& store,
                                  PullCounter& counter) {
  if (store.has(descriptor.digest)) return ok();
  auto writer = store.writer(descriptor.digest);
  MK_TRY(writer.open());
  counter.received += writer.size();
  for (int attempt = 0;; ++attempt) {
    const std::int64_t before = writer.size();
    if (descriptor.size > 0 && before == descriptor.size) break;
    auto result = download(descriptor, writer, counter);
    if (!result.ok() && result.error().is(Reason::kInvalid)) writer.discard();
    // A broken connection is worth another try only while it brings us further.
    const bool broken = !result.ok() && result.error().is(Reason::kServiceUnavailable);
    if (broken && writer.size() > before && attempt < kResumesMax) continue;
    if (!result.ok()) return result;
    if (descriptor.size <= 0 || writer.size() >= descriptor.size) break;
    if (attempt >= kResumesMax)
      return Error(Reason::kServiceUnavailable,
                   endpoint_.host + ": blob " + descriptor.digest + " ends early, again and again");
  }
  auto committed = writer.commit();
  if (!committed.ok()) return std::move(committed).error().wrap(endpoint_.host);
  return ok();
}

}  // namespace mk::kubelet
