#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "mk/api/json.h"

// What a route does to a request, as plain data. The translations write these structs, and steps/step.h
// compiles them. A member may be a boolean, an integer, an enum, a string of any bytes, a vector or another
// such struct; the codec finds the members by itself.
namespace mk::gateway::spec {

using Texts = std::vector<std::string>;

struct NamedText {
  std::string name = {}, value = {};
};

// Which address counts as that of the client.
struct AddressStrategy {
  bool is_client = false;  // nginx's way: the last address before the trusted proxies
  std::int64_t depth = 0;  // in X-Forwarded-For, from its end
  Texts excluded = {};
  std::int64_t ipv6_subnet = 128;
};

// What a limit counts by: a header, or else the host, or else the address.
struct SourceCriterion {
  std::string header = {};
  bool is_host = false;
  AddressStrategy address = {};
};

struct AddPrefix {
  std::string prefix = {};
};

struct AddressList {
  Texts ranges = {};
  bool denies = false;
  AddressStrategy address = {};
  std::int64_t status = 403;
};

struct BasicAuth {
  std::string users = {};  // a password file
  std::string realm = {}, user_header = {};
  bool removes_header = false;
};

struct BodyLimit {
  std::int64_t bytes = 0;  // 0: no limit
};

struct ClientCertificate {
  enum class Headers { kNone, kNginx, kNginxWithPem, kTraefik };

  std::string ca = {};
  bool is_required = false, must_verify = false;
  std::int64_t depth = 9;
  Headers headers = Headers::kNone;
};

struct Compress {
  std::int64_t size_min = 0;  // 0: the default
  Texts included = {}, excluded = {}, encodings = {};
};

struct ErrorPages {
  std::size_t server = 0;  // in Route::auth_servers
  std::string query = {};
  Texts statuses = {};  // "500" or "500-599"
  std::vector<NamedText> rewrites = {};
};

struct FixedResponse {
  std::string body = {};
};

struct ForwardAuth {
  bool is_nginx = false;       // the URLs have nginx's variables
  std::string method = "GET";  // "": that of the request
  std::string sign_in = {}, snippet = {}, response_pattern = {};
  Texts request_headers = {}, response_headers = {}, cookies = {};
  bool trusts_forwarded = false, keeps_location = false;
  // Translation::add_forward_auth() sets the rest.
  std::size_t server = 0;  // in Route::auth_servers
  std::string scheme = {}, authority = {}, target = {};
  bool is_loopback = false;
};

struct Cors {
  Texts origins = {}, origin_patterns = {}, methods = {}, headers = {}, exposed = {};
  bool credentials = false, varies = false;
  std::int64_t max_age = -1;
};

struct Headers {
  std::vector<NamedText> request = {}, response = {};  // an empty value removes the header
  Cors cors = {};
  Texts allowed_hosts = {};
  std::string hsts = {};
  bool forces_hsts = false;
  std::vector<NamedText> https_signs = {};  // a request with one of these headers counts as HTTPS
};

struct InFlightLimit {
  std::int64_t amount = 0;
  SourceCriterion source = {};
};

struct RateLimit {
  std::int64_t average = 0, period_ms = 1000, burst = 1;  // an average of 0 is no limit
  SourceCriterion source = {};
};

struct Redirect {
  std::string location = {};  // with nginx's variables
  std::int64_t status = 302;
  std::string only_path = {};
};

struct RedirectRegex {
  std::string regex = {}, replacement = {};
  bool is_permanent = false;
};

struct RedirectScheme {
  std::string scheme = {};
  std::int64_t port = 0;    // 0: that of the scheme
  std::int64_t status = 0;  // 0: by the method and `is_permanent`
  bool is_permanent = false;
};

struct ReplacePath {
  bool is_whole = false;  // there is no expression
  std::string regex = {}, replacement = {};
};

// The next `count` steps apply at only one of the two ports of Ingresses.
struct PortSection {
  bool is_for_https = false;
  std::int64_t count = 0;
};

struct Retry {
  std::int64_t attempts = 0;
};

struct Rewrite {
  std::string regex = {}, replacement = {};
};

struct Snippet {
  std::string text = {};
  bool is_of_server = false, is_only_route = false, only_denies = false;
};

struct SnippetRequestHeaders {
  Snippet snippet = {};
};

struct StripPrefix {
  Texts prefixes = {}, patterns = {};
};

}  // namespace mk::gateway::spec

namespace mk::gateway {

using StepSpec =
    std::variant<spec::AddPrefix, spec::AddressList, spec::BasicAuth, spec::BodyLimit,
                 spec::ClientCertificate, spec::Compress, spec::ErrorPages, spec::FixedResponse,
                 spec::ForwardAuth, spec::Headers, spec::InFlightLimit, spec::RateLimit, spec::Redirect,
                 spec::RedirectRegex, spec::RedirectScheme, spec::ReplacePath, spec::Retry, spec::Rewrite,
                 spec::Snippet, spec::SnippetRequestHeaders, spec::StripPrefix, spec::PortSection>;

// The format has no names, so only the same executable can read it. Equal steps have equal encodings.
api::Json encode_step(const StepSpec& step);
StepSpec decode_step(const api::Json& json);  // throws unless encode_step() has made `json`

}  // namespace mk::gateway
