#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mk/net/forward.h"
#include "steps/problems.h"
#include "table/match_budget.h"
#include "table/table.h"
#include "table/text.h"

// The steps that a route applies to a request before its backend gets it. Every dialect is translated into
// their descriptions (table/step_spec.h).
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
  Problems problems{clock};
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
  bool has_empty_path = false;                  // a step has removed all of it; `request` has "/"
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

  static constexpr std::size_t kExpandedMax = 256 << 10;
  mutable std::size_t expanded = 0;  // bytes that variables were replaced with; further ones are empty
  MatchBudget matching = {};
  bool is_beyond_budget() const { return expanded > kExpandedMax || matching.is_exceeded(); }
};

using Verdict = std::optional<net::Response>;  // nullopt: the request goes on

// Exactly one of the functions is set. The step outlives the flows that it has seen.
struct Step {
  std::function<Verdict(Flow&)> run;
  std::function<rt::Task<Verdict>(Flow&)> run_async = nullptr;
  spec::PortSection section = {};  // a step with a count has no function
};

// kInvalid names what is wrong. Only running the step needs a network or a clock.
Result<Step> compile_step(const StepSpec& description);
// Whether the step counts requests, so that the routes of different objects must not share it.
bool is_limit_step(const StepSpec& description);

net::Response beyond_budget_response();
net::Response plain_response(int status, std::string text);
net::Response redirect_response(int status, std::string location);
Verdict set_path(Flow& flow, std::string path);  // keeps the query; 400 for a path with a dot segment
// Replaces nginx's variables, such as $host and $request_uri. Without a flow it only checks their names.
Result<std::string> expand_variables(std::string_view text, const Flow* flow);

// compile_step() needs one of these for each type.
Result<Step> make_step(const spec::AddPrefix& given);
Result<Step> make_step(const spec::AddressList& given);
Result<Step> make_step(const spec::BasicAuth& given);
Result<Step> make_step(const spec::BodyLimit& given);
Result<Step> make_step(const spec::ClientCertificate& given);
Result<Step> make_step(const spec::Compress& given);
Result<Step> make_step(const spec::ErrorPages& given);
Result<Step> make_step(const spec::FixedResponse& given);
Result<Step> make_step(const spec::ForwardAuth& given);
Result<Step> make_step(const spec::Headers& given);
Result<Step> make_step(const spec::InFlightLimit& given);
Result<Step> make_step(const spec::RateLimit& given);
Result<Step> make_step(const spec::Redirect& given);
Result<Step> make_step(const spec::RedirectRegex& given);
Result<Step> make_step(const spec::RedirectScheme& given);
Result<Step> make_step(const spec::ReplacePath& given);
Result<Step> make_step(const spec::PortSection& given);
Result<Step> make_step(const spec::Retry& given);
Result<Step> make_step(const spec::Rewrite& given);
Result<Step> make_step(const spec::Snippet& given);
Result<Step> make_step(const spec::SnippetRequestHeaders& given);
Result<Step> make_step(const spec::StripPrefix& given);

}  // namespace mk::gateway
