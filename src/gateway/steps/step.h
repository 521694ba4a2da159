#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mk/net/forward.h"
#include "table/table.h"
#include "table/text.h"

// The steps that a route applies to a request before its backend gets it. Every dialect is translated into
// them. A step is described by a JSON object with a "type"; types and fields are those of Traefik's
// middlewares where it has one, with the content of Secrets in place of their names.
namespace mk::gateway {

// Marks the request to an authentication server behind this gateway. It ends a loop if that server's route is
// protected too. Its value is kOfNamedHost if the protected route names a host.
inline constexpr const char* kAuthRequestHeader = "X-Mk-Auth-Request";
inline constexpr const char* kOfNamedHost = "host";
inline constexpr const char* kAuthTenantHeader = "X-Mk-Auth-Tenant";  // that of the protected route

// What the requests of one process share.
struct StepContext {
  rt::Clock& clock;
  net::Forwarder& forwarder;
  rt::MonoTime next_hash = {};  // no password is hashed before this time
  int waiting_for_hash = 0, compressing = 0;
};

struct Compression {
  std::size_t size_min = 0;
  std::vector<std::string> included, excluded;  // media types, in lower case
};

// Replaces the responses of later steps and of the backend.
struct ErrorPages {
  std::function<bool(int status)> takes;
  std::function<rt::Task<net::Response>(int status)> fetch;
  std::size_t outer_changes;  // the first of Flow::response_changes, which apply to the page too
};

// One request on its way through the steps.
struct Flow {
  StepContext& context;
  const net::Exchange& exchange;
  const Route& route;
  net::Request request = {};                    // as the backend will get it
  std::string host = {};                        // that chose the route
  std::string authority = {};                   // `host`, and the port if the client sent one
  std::string target = {};                      // normalized, before any step has changed it
  bool is_encrypted = false;                    // the connection to the gateway is
  bool is_https = false;                        // that of the client is, as far as a trusted proxy tells
  std::string peer = {};                        // the other end of the connection
  std::string client = {};                      // the last address before the trusted proxies
  std::vector<std::string> forwarded_for = {};  // from a trusted proxy; without `peer`

  std::vector<std::function<void(net::Headers&)>> response_changes = {};  // they run from last to first
  std::vector<ErrorPages> error_pages = {};
  const Compression* compression = nullptr;
  std::int64_t body_max = 0;  // 0: no limit
  rt::Duration response_timeout{0};
  std::size_t attempts = 0;                      // 0: the default
  std::vector<std::shared_ptr<void>> held = {};  // released when the request ends
};

using Verdict = std::optional<net::Response>;  // nullopt: the request goes on

// Exactly one of the functions is set. The step outlives the flows that it has seen.
struct Step {
  std::function<Verdict(Flow&)> run;
  std::function<rt::Task<Verdict>(Flow&)> run_async = nullptr;
};

// kInvalid names what is wrong. Only running the step needs a network or a clock.
Result<Step> compile_step(const api::Json& description);
// Whether the step counts requests, so that the routes of different objects must not share it.
bool is_limit_step(const api::Json& description);

net::Response plain_response(int status, std::string text);
net::Response redirect_response(int status, std::string location);
Verdict set_path(Flow& flow, std::string path);  // keeps the query; 400 for a path with a dot segment
// Replaces nginx's variables, such as $host and $request_uri. Without a flow it only checks their names.
Result<std::string> expand_variables(std::string_view text, const Flow* flow);

// One function for each type; compile_step() has the list.
Result<Step> make_redirect(const api::Json& description);
Result<Step> make_redirect_scheme(const api::Json& description);
Result<Step> make_redirect_regex(const api::Json& description);
Result<Step> make_strip_prefix(const api::Json& description);
Result<Step> make_add_prefix(const api::Json& description);
Result<Step> make_replace_path(const api::Json& description);
Result<Step> make_rewrite(const api::Json& description);
Result<Step> make_headers(const api::Json& description);
Result<Step> make_compress(const api::Json& description);
Result<Step> make_address_list(const api::Json& description);
Result<Step> make_basic_auth(const api::Json& description);  // "users" is in base64: it may be any bytes
Result<Step> make_forward_auth(const api::Json& description);
Result<Step> make_client_certificate(const api::Json& description);
Result<Step> make_error_pages(const api::Json& description);
Result<Step> make_snippet(const api::Json& description);
Result<Step> make_snippet_request_headers(const api::Json& description);
Result<Step> make_rate_limit(const api::Json& description);
Result<Step> make_in_flight_limit(const api::Json& description);

}  // namespace mk::gateway
