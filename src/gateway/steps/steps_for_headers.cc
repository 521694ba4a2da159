// Headers of requests and responses, CORS, and the choice of compression.
#include <algorithm>

#include "mk/base/strings.h"
#include "mk/net/gzip.h"
#include "steps/step.h"
#include "table/changes.h"

namespace mk::gateway {
namespace {

using HeaderList = std::vector<std::pair<std::string, std::string>>;  // an empty value removes the header

Result<HeaderList> checked_headers(const std::vector<spec::NamedText>& given) {
  HeaderList out;
  for (const auto& [name, value] : given) {
    if (!is_token(name) || !is_header_value(trim(value)))
      return invalid("the header " + name + " is malformed");
    if (is_framing(name))
      return invalid("the header " + name + " belongs to the connection and cannot be set");
    out.emplace_back(name, trim(value));
  }
  return out;
}

void apply_headers(const HeaderList& list, net::Headers& headers) {
  for (const auto& [name, value] : list) {
    remove_header_spellings(headers, name);
    if (!value.empty()) headers.add(name, value);
  }
}

class CorsPolicy {
 public:
  Result<void> read(const spec::Cors& given) {
    origins_ = given.origins;
    for (const std::string& each : given.origin_patterns) {
      MK_ASSIGN(auto pattern, compile_pattern(each));
      patterns_.push_back(std::move(pattern));
    }
    credentials_ = given.credentials;
    headers_ = join(given.headers, ",");
    methods_ = join(given.methods, ",");
    exposed_ = join(given.exposed, ",");
    if (credentials_ && exposed_ == "*") exposed_.clear();
    max_age_ = given.max_age;
    varies_ = given.varies;
    if (!is_header_value(headers_ + methods_ + exposed_))
      return invalid("a CORS list has a control character");
    return ok();
  }

  Verdict answer_preflight(const net::Request& request) const {
    const std::string_view method = request.headers.get("Access-Control-Request-Method");
    if (request.method != "OPTIONS" || method.empty() || request.headers.get("Origin").empty() || !is_set())
      return std::nullopt;
    net::Response out;
    const auto allow = [&](const char* name, const std::string& list, std::string_view asked) {
      const std::string_view value = list == "*" && credentials_ ? asked : list;  // "*" excludes credentials
      if (!value.empty()) out.headers.set(name, std::string(value));
    };
    allow("Access-Control-Allow-Headers", headers_, request.headers.get("Access-Control-Request-Headers"));
    allow("Access-Control-Allow-Methods", methods_, method);
    if (max_age_ >= 0) out.headers.set("Access-Control-Max-Age", std::to_string(max_age_));
    add_to(out.headers, std::string(request.headers.get("Origin")));
    return out;
  }

  void add_to(net::Headers& headers, const std::string& origin) const {
    const bool is_named =
        std::ranges::count(origins_, origin) > 0 ||
        std::ranges::any_of(patterns_, [&](const auto& each) { return matches_part(*each, origin); });
    const bool allows_any = std::ranges::count(origins_, "*") > 0;
    if (!origin.empty() && (is_named || (allows_any && credentials_))) {
      headers.set("Access-Control-Allow-Origin", origin);
    } else if (allows_any && !credentials_) {
      headers.set("Access-Control-Allow-Origin", "*");
    }
    if (credentials_) headers.set("Access-Control-Allow-Credentials", "true");
    if (!exposed_.empty()) headers.set("Access-Control-Expose-Headers", exposed_);
    if (varies_ && headers.get("Vary") != "Origin") headers.add("Vary", "Origin");
  }

 private:
  bool is_set() const {
    return credentials_ || varies_ || max_age_ >= 0 || !origins_.empty() || !patterns_.empty() ||
           !headers_.empty() || !methods_.empty() || !exposed_.empty();
  }

  std::vector<std::string> origins_;
  std::vector<std::shared_ptr<const re2::RE2>> patterns_;
  std::string headers_, methods_, exposed_;
  std::int64_t max_age_ = -1;
  bool credentials_ = false, varies_ = false;
};

struct HeaderChanges {
  HeaderList request, response, https_signs;
  CorsPolicy cors;
  std::vector<std::string> allowed_hosts;
  std::string hsts;
  bool forces_hsts = false;

  Verdict run(Flow& flow) const {
    net::Headers& sent = flow.request.headers;
    if (!allowed_hosts.empty() && std::ranges::count(allowed_hosts, to_lower(sent.get("Host"))) == 0)
      return plain_response(500, "Bad Host");
    if (auto preflight = cors.answer_preflight(flow.request)) return preflight;
    const auto is_sent = [&sent](const auto& sign) { return sent.get(sign.first) == sign.second; };
    const bool has_hsts =
        !hsts.empty() && (forces_hsts || flow.is_https || std::ranges::any_of(https_signs, is_sent));
    flow.response_changes.emplace_back(
        [this, has_hsts, origin = std::string(sent.get("Origin"))](net::Headers& headers) {
          apply_headers(response, headers);
          if (has_hsts) headers.set("Strict-Transport-Security", hsts);
          cors.add_to(headers, origin);
        });
    apply_headers(request, sent);
    return std::nullopt;
  }
};

}  // namespace

Result<Step> make_step(const spec::Headers& given) {
  auto changes = std::make_shared<HeaderChanges>();
  MK_ASSIGN(changes->request, checked_headers(given.request));
  MK_ASSIGN(changes->response, checked_headers(given.response));
  MK_ASSIGN(changes->https_signs, checked_headers(given.https_signs));
  MK_TRY(changes->cors.read(given.cors));
  for (const std::string& host : given.allowed_hosts) changes->allowed_hosts.push_back(to_lower(host));
  changes->hsts = given.hsts;
  changes->forces_hsts = given.forces_hsts;
  return Step{[changes](Flow& flow) { return changes->run(flow); }};
}

Result<Step> make_step(const spec::Compress& given) {
  const auto media_types = [](std::vector<std::string> out) {
    for (std::string& each : out) each = to_lower(trim(each.substr(0, each.find(';'))));
    return out;
  };
  auto options = std::make_shared<Compression>();
  options->size_min = static_cast<std::size_t>(given.size_min > 0 ? given.size_min : 1024);
  options->included = media_types(given.included);
  options->excluded = media_types(given.excluded);
  const bool has_gzip = given.encodings.empty() || std::ranges::count(given.encodings, "gzip") > 0;
  return Step{[options, has_gzip](Flow& flow) -> Verdict {
    if (!has_gzip || flow.request.method == "HEAD") return std::nullopt;
    if (net::accepts_gzip(flow.request.headers.get("Accept-Encoding"))) flow.compression = options.get();
    flow.response_changes.emplace_back([](net::Headers& headers) { headers.add("Vary", "Accept-Encoding"); });
    return std::nullopt;
  }};
}

}  // namespace mk::gateway
