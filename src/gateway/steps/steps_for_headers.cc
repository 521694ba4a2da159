// Headers of requests and responses, CORS, and the choice of compression.
#include <algorithm>

#include "mk/base/strings.h"
#include "mk/net/gzip.h"
#include "steps/step.h"
#include "table/changes.h"

namespace mk::gateway {
namespace {

using HeaderList = std::vector<std::pair<std::string, std::string>>;  // an empty value removes the header

Result<void> add_checked(HeaderList& list, const std::string& name, const std::string& value) {
  if (!is_token(name) || !is_header_value(trim(value)))
    return invalid("the header " + name + " is malformed");
  if (is_framing(name)) return invalid("the header " + name + " belongs to the connection and cannot be set");
  list.emplace_back(name, trim(value));
  return ok();
}

Result<HeaderList> read_header_map(const api::Json& description, std::string_view field) {
  HeaderList out;
  for (const auto& each : api::object(description, field))
    MK_TRY(add_checked(out, std::string(each.key()),
                       each.value().is_string() ? std::string(each.value().get_string())
                       : each.value().is_null() ? ""
                                                : api::to_json(each.value())));
  return out;
}

void apply_headers(const HeaderList& list, net::Headers& headers) {
  for (const auto& [name, value] : list) {
    remove_header_spellings(headers, name);
    if (!value.empty()) headers.add(name, value);
  }
}

// The headers that make a browser stricter, except HSTS.
Result<void> add_browser_headers(const api::Json& description, HeaderList& out) {
  struct Option {
    const char *header, *text_field, *flag_field = nullptr, *flag_value = "";
  };
  static constexpr Option kOptions[] = {
      {"X-Frame-Options", "customFrameOptionsValue", "frameDeny", "DENY"},
      {"X-Content-Type-Options", nullptr, "contentTypeNosniff", "nosniff"},
      {"X-Xss-Protection", "customBrowserXSSValue", "browserXssFilter", "1; mode=block"},
      {"Content-Security-Policy", "contentSecurityPolicy"},
      {"Content-Security-Policy-Report-Only", "contentSecurityPolicyReportOnly"},
      {"Referrer-Policy", "referrerPolicy"},
      {"Permissions-Policy", "permissionsPolicy"}};
  for (const Option& each : kOptions) {
    std::string value = each.text_field == nullptr ? "" : string_at(description, each.text_field);
    if (value.empty() && each.flag_field != nullptr && api::flag(description, each.flag_field))
      value = each.flag_value;
    if (!value.empty()) MK_TRY(add_checked(out, each.header, replace_all(value, "\n", " ")));
  }
  return ok();
}

class CorsPolicy {
 public:
  Result<void> read(const api::Json& description) {
    origins_ = api::strings(description, "accessControlAllowOriginList");
    for (const std::string& each : api::strings(description, "accessControlAllowOriginListRegex")) {
      MK_ASSIGN(auto pattern, compile_pattern(each));
      patterns_.push_back(std::move(pattern));
    }
    credentials_ = api::flag(description, "accessControlAllowCredentials");
    headers_ = join(api::strings(description, "accessControlAllowHeaders"), ",");
    methods_ = join(api::strings(description, "accessControlAllowMethods"), ",");
    exposed_ = join(api::strings(description, "accessControlExposeHeaders"), ",");
    if (credentials_ && exposed_ == "*") exposed_.clear();
    max_age_ = api::num(description, "accessControlMaxAge", -1);
    varies_ = api::flag(description, "addVaryHeader");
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

Result<Step> make_headers(const api::Json& description) {
  auto changes = std::make_shared<HeaderChanges>();
  MK_ASSIGN(changes->request, read_header_map(description, "customRequestHeaders"));
  MK_ASSIGN(changes->response, read_header_map(description, "customResponseHeaders"));
  MK_ASSIGN(changes->https_signs, read_header_map(description, "sslProxyHeaders"));
  MK_TRY(add_browser_headers(description, changes->response));
  MK_TRY(changes->cors.read(description));
  if (!api::flag(description, "isDevelopment")) {
    for (const std::string& host : api::strings(description, "allowedHosts"))
      changes->allowed_hosts.push_back(to_lower(host));
    if (const auto seconds = api::num(description, "stsSeconds"); seconds > 0)
      changes->hsts = "max-age=" + std::to_string(seconds) +
                      (api::flag(description, "stsIncludeSubdomains") ? "; includeSubDomains" : "") +
                      (api::flag(description, "stsPreload") ? "; preload" : "");
    changes->forces_hsts = api::flag(description, "forceSTSHeader");
  }
  return Step{[changes](Flow& flow) { return changes->run(flow); }};
}

Result<Step> make_compress(const api::Json& description) {
  const auto media_types = [&description](const char* field) {
    std::vector<std::string> out = api::strings(description, field);
    for (std::string& each : out) each = to_lower(trim(each.substr(0, each.find(';'))));
    return out;
  };
  auto options = std::make_shared<Compression>();
  const auto size_min = api::num(description, "minResponseBodyBytes");
  options->size_min = static_cast<std::size_t>(size_min > 0 ? size_min : 1024);
  options->included = media_types("includedContentTypes");
  options->excluded = media_types("excludedContentTypes");
  const auto encodings = api::strings(description, "encodings");
  const bool has_gzip = encodings.empty() || std::ranges::count(encodings, "gzip") > 0;
  return Step{[options, has_gzip](Flow& flow) -> Verdict {
    if (!has_gzip || flow.request.method == "HEAD") return std::nullopt;
    if (net::accepts_gzip(flow.request.headers.get("Accept-Encoding"))) flow.compression = options.get();
    flow.response_changes.emplace_back([](net::Headers& headers) { headers.add("Vary", "Accept-Encoding"); });
    return std::nullopt;
  }};
}

}  // namespace mk::gateway
