#include "steps/snippet.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "steps/nginx_syntax.h"
#include "table/changes.h"

namespace mk::gateway {
namespace {

// These only change nginx's logs and its own signature, or are what the gateway does anyway.
constexpr std::string_view kIdleDirectives[] = {"access_log", "log_not_found", "proxy_http_version",
                                                "server_tokens"};

Error unsupported_directive(const NginxDirective& directive) {
  const std::string arguments = directive.arguments.empty() ? "" : " " + join(directive.arguments, " ");
  return invalid("the directive \"" + directive.name + arguments + "\" is not supported here");
}

Result<void> add_snippet_header(std::vector<SnippetHeader>& list, std::string_view name,
                                std::string_view value) {
  if (!is_settable(name) || name.find('*') != std::string_view::npos)
    return invalid("the header " + std::string(name) + " cannot be set");
  MK_TRY(expand_variables(value, nullptr));
  list.push_back({std::string(name), std::string(value)});
  return ok();
}

Result<void> read_request_header(const NginxDirective& directive, SnippetBlock& out) {
  if (directive.name != "proxy_set_header" || directive.arguments.size() != 2)
    return unsupported_directive(directive);
  const std::string name = to_lower(directive.arguments[0]);
  const std::string& value = directive.arguments[1];
  // The gateway passes upgrades and the chain of addresses by itself.
  if (name == "connection" || (name == "upgrade" && value == "$http_upgrade") ||
      (name == "x-forwarded-for" && value == "$proxy_add_x_forwarded_for"))
    return ok();
  return add_snippet_header(out.request_headers, directive.arguments[0], value);
}

Result<void> read_response_headers(const NginxDirective& directive, SnippetBlock& out) {
  const std::vector<std::string>& words = directive.arguments;
  if (directive.name == "add_header") {
    if (words.size() != 2 && (words.size() != 3 || words[2] != "always"))
      return unsupported_directive(directive);
    return add_snippet_header(out.added_headers, words[0], words[1]);
  }
  for (const std::string_view each : words) {
    if (each.starts_with('-')) return unsupported_directive(directive);  // a condition
    const auto colon = std::min(each.find(':'), each.size());
    const bool has_value = directive.name == "more_set_headers" && colon < each.size();
    MK_TRY(add_snippet_header(out.set_headers, each.substr(0, colon),
                              has_value ? trim(each.substr(colon + 1)) : ""));
  }
  return ok();
}

Result<void> read_return(const NginxDirective& directive, SnippetBlock& out) {
  constexpr int kCloseConnection = 444;
  const std::vector<std::string>& words = directive.arguments;
  const bool is_url = words.size() == 1 && (words[0].starts_with("http") || words[0].starts_with("$scheme"));
  const auto status = is_url ? 302 : parse_int(words[0]).value_or(0);
  if (status < 200 || status > 599 || words.size() > 2) return unsupported_directive(directive);
  const std::string text = is_url || words.size() == 2 ? words.back() : "";
  for (const std::string_view line : split(text, '\n')) MK_TRY(expand_variables(line, nullptr));
  if (status / 100 == 3 && !is_header_value(text)) return unsupported_directive(directive);
  out.actions.push_back({nullptr, text, status == kCloseConnection ? 403 : static_cast<int>(status)});
  return ok();
}

Result<void> read_rewrite(const NginxDirective& directive, bool may_break, bool may_leave,
                          SnippetBlock& out) {
  const std::vector<std::string>& words = directive.arguments;
  if (words.size() != 2 && words.size() != 3) return unsupported_directive(directive);
  const std::string flag = words.size() == 3 ? words[2] : "";
  const bool is_url =
      words[1].starts_with("http://") || words[1].starts_with("https://") || words[1].starts_with("$scheme");
  const int status = flag == "permanent" ? 301 : flag == "redirect" || is_url ? 302 : 0;
  if (status == 0 && !flag.empty() && flag != "last" && flag != "break")
    return unsupported_directive(directive);
  if (status == 0 && !may_leave && !(may_break && flag == "break"))
    return invalid(
        "a rewrite that may lead to another route is supported only on a host with the single path /");
  MK_ASSIGN(auto pattern, compile_pattern(words[0]));
  if (words[1].find(' ') != std::string::npos) return unsupported_directive(directive);
  MK_TRY(
      expand_variables(replace_matches(*make_pattern(R"(\$\d)"), words[1], "/").value_or(words[1]), nullptr));
  out.actions.push_back({std::move(pattern), words[1], status, !flag.empty()});
  return ok();
}

// Reads what a location of a server snippet may have too.
Result<void> read_answer(const NginxDirective& directive, SnippetBlock& out) {
  const std::string& name = directive.name;
  const std::vector<std::string>& words = directive.arguments;
  if (directive.has_block || words.empty()) return unsupported_directive(directive);
  if (std::ranges::count(kIdleDirectives, name) > 0) return ok();
  if (name == "add_header" || name == "more_set_headers" || name == "more_clear_headers")
    return read_response_headers(directive, out);
  if (name == "return") return read_return(directive, out);
  if (words.size() != 1) return unsupported_directive(directive);
  if (name == "default_type" && is_header_value(words[0])) {
    out.content_type = words[0];
  } else if (name == "allow" || name == "deny") {
    MK_ASSIGN(auto clients, parse_ranges(words[0] == "all" ? std::vector<std::string>() : words));
    out.access.push_back({std::move(clients), name == "allow"});
  } else {
    return unsupported_directive(directive);
  }
  return ok();
}

Result<SnippetLocation> read_location(const NginxDirective& directive) {
  const std::vector<std::string>& words = directive.arguments;
  if (!directive.has_block || words.empty() || words.size() > 2) return unsupported_directive(directive);
  const std::string modifier = words.size() == 2 ? words[0] : "";
  SnippetLocation out;
  out.path = words.back();
  if (modifier == "~" || modifier == "~*") {
    out.match = SnippetLocation::Match::kPattern;
    MK_ASSIGN(out.pattern, compile_pattern((modifier == "~" ? "" : "(?i)") + out.path));
  } else if (!out.path.starts_with('/') || (!modifier.empty() && modifier != "=" && modifier != "^~")) {
    return unsupported_directive(directive);
  } else if (!modifier.empty()) {
    out.match = modifier == "=" ? SnippetLocation::Match::kExact : SnippetLocation::Match::kPreferredPrefix;
  }
  for (const NginxDirective& each : directive.block) MK_TRY(read_answer(each, out.block));
  return out;
}

}  // namespace

Result<Snippet> Snippet::parse(std::string_view text, Context context, bool is_only_route) {
  MK_ASSIGN(const auto directives, parse_nginx_directives(text));
  Snippet out;
  for (const NginxDirective& each : directives) {
    if (context == Context::kServer && each.name == "location") {
      MK_ASSIGN(SnippetLocation location, read_location(each));
      out.locations.push_back(std::move(location));
    } else if (each.has_block) {
      return unsupported_directive(each);
    } else if (context == Context::kAuthRequest || each.name == "proxy_set_header") {
      MK_TRY(read_request_header(each, out.block));
    } else if (each.name == "proxy_hide_header" && each.arguments.size() == 1 &&
               is_settable(each.arguments[0])) {
      out.block.hidden_headers.push_back(each.arguments[0]);
    } else if (each.name == "rewrite") {
      MK_TRY(read_rewrite(each, context == Context::kLocation, is_only_route, out.block));
    } else {
      MK_TRY(read_answer(each, out.block));
    }
  }
  return out;
}

bool Snippet::asks_for_protection(std::string_view text) {
  const auto words = make_pattern(
      R"((^|[\s;{}])(deny|allow|internal|satisfy|limit_except|valid_referers|secure_link|auth_|ssl_verify|ssl_client|access_by|modsecurity|return\s+[45]))");
  return !words || matches_part(*words, text);
}

const SnippetLocation* Snippet::find_location(const std::string& decoded_path) const {
  using Match = SnippetLocation::Match;
  const SnippetLocation *prefix = nullptr, *pattern = nullptr;
  for (const SnippetLocation& each : locations) {
    if (each.match == Match::kExact) {
      if (decoded_path == each.path) return &each;
    } else if (each.match == Match::kPattern) {
      if (pattern == nullptr && matches_part(*each.pattern, decoded_path)) pattern = &each;
    } else if (decoded_path.starts_with(each.path) &&
               (prefix == nullptr || prefix->path.size() < each.path.size())) {
      prefix = &each;
    }
  }
  return pattern == nullptr || (prefix != nullptr && prefix->match == Match::kPreferredPrefix) ? prefix
                                                                                               : pattern;
}

void set_snippet_headers(const std::vector<SnippetHeader>& headers, const Flow& flow, net::Headers& out) {
  for (const SnippetHeader& each : headers) {
    std::string value = expand_variables(each.value, &flow).value();
    remove_header_spellings(out, each.name);
    if (!value.empty()) out.add(each.name, std::move(value));
  }
}

}  // namespace mk::gateway
