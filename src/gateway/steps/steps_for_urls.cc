// Redirects, and changes of a request's path.
#include <algorithm>

#include "mk/base/strings.h"
#include "steps/step.h"
#include "table/normalize.h"

namespace mk::gateway {
namespace {

// Browsers repeat other methods than GET only after 307 and 308.
int redirect_status(bool is_permanent, const Flow& flow) {
  if (flow.request.method == "GET") return is_permanent ? 301 : 302;
  return is_permanent ? 308 : 307;
}

Result<std::string> url_text(std::string_view text, std::string_view field) {
  std::string out(trim(text));
  if (!is_header_value(out)) return invalid(std::string(field) + " has a control character");
  return out;
}

}  // namespace

// A change must not create a dot segment, as stripping "/app" from "/app../admin" would.
Verdict set_path(Flow& flow, std::string path) {
  flow.has_empty_path = path.empty();
  path = normalize_escapes(path.starts_with('/') ? path : "/" + path);
  const auto is_dots = [](std::string_view segment) { return segment == "." || segment == ".."; };
  if (!normalize_path(path).ok() || std::ranges::any_of(split(path, '/'), is_dots))
    return plain_response(400, "Bad Request");
  flow.request.target.replace(0, flow.request.path().size(), path);
  return std::nullopt;
}

Result<Step> make_step(const spec::Redirect& given) {
  const std::string location = given.location, path = given.only_path;
  MK_TRY(expand_variables(location, nullptr));
  const auto status = static_cast<int>(given.status);
  return Step{[=](Flow& flow) -> Verdict {
    if (!path.empty() && flow.request.path() != path) return std::nullopt;
    return redirect_response(status, expand_variables(location, &flow).value());
  }};
}

Result<Step> make_step(const spec::RedirectScheme& given) {
  const std::string scheme = given.scheme;
  if (!is_token(scheme)) return invalid("scheme is required");
  const std::int64_t usual = scheme == "https" ? 443 : 80;
  const auto port = given.port == 0 ? usual : given.port;
  const std::string suffix = port == usual ? "" : ":" + std::to_string(port);
  const bool is_permanent = given.is_permanent;
  const auto status = static_cast<int>(given.status);
  return Step{[=](Flow& flow) -> Verdict {
    const bool has_port = suffix.empty() || flow.request.headers.get("Host").ends_with(suffix);
    if (scheme == (flow.is_https ? "https" : "http") && has_port) return std::nullopt;
    return redirect_response(status != 0 ? status : redirect_status(is_permanent, flow),
                             scheme + "://" + flow.host + suffix + flow.request.target);
  }};
}

Result<Step> make_step(const spec::RedirectRegex& given) {
  MK_ASSIGN(const auto pattern, compile_pattern(given.regex));
  MK_ASSIGN(const std::string replacement, url_text(given.replacement, "replacement"));
  const bool is_permanent = given.is_permanent;
  return Step{[=](Flow& flow) -> Verdict {
    const std::string url = (flow.is_encrypted ? "https://" : "http://") +
                            to_lower(flow.request.headers.get("Host")) + flow.request.target;
    auto location = replace_matches(*pattern, url, replacement);
    if (!location || *location == url) return std::nullopt;
    return redirect_response(redirect_status(is_permanent, flow), std::move(*location));
  }};
}

Result<Step> make_step(const spec::StripPrefix& given) {
  std::vector<std::string> prefixes;
  std::vector<std::shared_ptr<const re2::RE2>> patterns;
  for (const std::string& each : given.prefixes) prefixes.push_back(normalize_escapes(trim(each)));
  for (const std::string& each : given.patterns) {
    MK_ASSIGN(auto pattern, compile_pattern(std::string(trim(each))));
    patterns.push_back(std::move(pattern));
  }
  return Step{[=](Flow& flow) -> Verdict {
    const std::string_view path = flow.request.path();
    std::string_view prefix;
    for (const std::string& each : prefixes)
      if (prefix.empty() && path.starts_with(each)) prefix = each;
    for (const auto& each : patterns)
      if (prefix.empty()) prefix = matched_prefix(*each, path);
    if (prefix.empty()) return std::nullopt;
    flow.request.headers.add("X-Forwarded-Prefix", std::string(prefix));
    // Traefik merges the slashes that an earlier step may have doubled.
    std::string rest(path.substr(prefix.size()));
    const auto both_slashes = [](char one, char other) { return one == '/' && other == '/'; };
    rest.erase(std::unique(rest.begin(), rest.end(), both_slashes), rest.end());
    return set_path(flow, std::move(rest));
  }};
}

Result<Step> make_step(const spec::AddPrefix& given) {
  MK_ASSIGN(const std::string prefix, url_text(given.prefix, "prefix"));
  if (prefix.empty()) return invalid("prefix is required");
  return Step{[prefix](Flow& flow) {
    return set_path(flow, flow.has_empty_path ? prefix : prefix + std::string(flow.request.path()));
  }};
}

Result<Step> make_step(const spec::ReplacePath& given) {
  const bool is_whole = given.is_whole;
  MK_ASSIGN(const auto pattern, compile_pattern(std::string(trim(given.regex))));
  MK_ASSIGN(const std::string replacement, url_text(given.replacement, is_whole ? "path" : "replacement"));
  return Step{[=](Flow& flow) -> Verdict {
    auto path = is_whole ? replacement : replace_matches(*pattern, flow.request.path(), replacement);
    if (!path) return std::nullopt;
    flow.request.headers.set("X-Replaced-Path", std::string(flow.request.path()));
    return set_path(flow, std::move(*path));
  }};
}

// nginx's rewrite: the replacement stands for the whole path, may add a query, and may be a URL.
Result<Step> make_step(const spec::Rewrite& given) {
  MK_ASSIGN(const auto pattern, compile_pattern("(?i)^(?:" + given.regex + ").*"));
  MK_ASSIGN(const std::string written, url_text(given.replacement, "replacement"));
  if (matches_part(*make_pattern(R"(\$([^0-9]|$)|\s)"), written))
    return invalid("only the variables $1 to $9 are supported, and no spaces");
  const std::string replacement =
      replace_matches(*make_pattern(R"(\$(\d))"), written, "$${$1}").value_or(written);
  const bool is_url = replacement.starts_with("http://") || replacement.starts_with("https://");
  return Step{[=](Flow& flow) -> Verdict {
    auto target = replace_matches(*pattern, flow.request.path(), replacement);
    if (const auto decoded = target ? std::nullopt : decode_letters(flow.request.path()))
      target = replace_matches(*pattern, *decoded, replacement);
    if (!target) return std::nullopt;
    const std::string query(flow.request.query());
    if (target->ends_with('?')) {  // it drops the request's query
      target->pop_back();
    } else if (!query.empty()) {
      target->append(target->find('?') == std::string::npos ? "?" : "&").append(query);
    }
    if (is_url) return redirect_response(302, std::move(*target));
    flow.request.target = std::move(*target);
    return set_path(flow, std::string(flow.request.path()));
  }};
}

}  // namespace mk::gateway
