#include "table/traefik_rule.h"

#include <re2/re2.h>

#include <algorithm>

#include "mk/base/strings.h"
#include "table/match_budget.h"
#include "table/normalize.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

using RuleKind = TraefikRule::Kind;
constexpr int kRuleDepthMax = 32;
constexpr std::size_t kRuleSizeMax = 16 << 10;

struct Matcher {
  std::string_view name;  // in lower case
  RuleKind kind;
  bool is_pattern = false;
};
constexpr Matcher kMatchers[] = {{"host", RuleKind::kHost},
                                 {"hostheader", RuleKind::kHost},
                                 {"hostregexp", RuleKind::kHost, true},
                                 {"path", RuleKind::kPath},
                                 {"pathregexp", RuleKind::kPath, true},
                                 {"pathprefix", RuleKind::kPathPrefix},
                                 {"method", RuleKind::kMethod},
                                 {"header", RuleKind::kHeader},
                                 {"headers", RuleKind::kHeader},
                                 {"headerregexp", RuleKind::kHeader, true},
                                 {"headersregexp", RuleKind::kHeader, true},
                                 {"query", RuleKind::kQuery},
                                 {"queryregexp", RuleKind::kQuery, true},
                                 {"clientip", RuleKind::kClient}};

std::string_view without_final_dot(std::string_view host) {
  return host.ends_with('.') ? host.substr(0, host.size() - 1) : host;
}

Result<TraefikRule> make_leaf(const Matcher& matcher, std::string name, const std::string& value) {
  static const re2::RE2 kPlaceholder(R"((^|[^pP])\{[A-Za-z_]\w*[:}])");
  TraefikRule out;
  out.kind = matcher.kind;
  out.name = std::move(name);
  out.value = value;
  if (out.name.empty() && matches_part(kPlaceholder, value))
    return invalid(value + " has a placeholder of Traefik 2; use HostRegexp or PathRegexp");
  if (matcher.is_pattern) {
    MK_ASSIGN(out.pattern, compile_pattern(value));
  } else if (out.kind == RuleKind::kHost) {
    out.value = to_lower(without_final_dot(value));
  } else if (out.kind == RuleKind::kMethod) {
    out.value = to_lower(value);
  } else if (out.kind == RuleKind::kClient) {
    MK_ASSIGN(out.clients, parse_ranges({value}));
  } else if (out.kind == RuleKind::kPath || out.kind == RuleKind::kPathPrefix) {
    if (!value.starts_with('/')) return invalid("the path " + value + " does not begin with a slash");
    out.value = normalize_escapes(value);
  }
  return out;
}

class RuleParser {
 public:
  RuleParser(std::string_view text, bool skips_patterns) : rest_(text), skips_patterns_(skips_patterns) {}

  Result<TraefikRule> whole() {
    MK_ASSIGN(TraefikRule out, joined(RuleKind::kOr, 0));
    if (!trim(rest_).empty()) return expected("&& or ||");
    return out;
  }

 private:
  bool take(std::string_view token) {
    rest_ = trim(rest_);
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  Error expected(const std::string& what) const {
    return invalid("expected " + what + (rest_.empty() ? " at the end" : " before " + std::string(rest_)));
  }

  Result<TraefikRule> joined(RuleKind kind, int depth) {
    TraefikRule out;
    out.kind = kind;
    do {
      MK_ASSIGN(TraefikRule next, kind == RuleKind::kOr ? joined(RuleKind::kAnd, depth) : operand(depth));
      out.operands.push_back(std::move(next));
    } while (take(kind == RuleKind::kOr ? "||" : "&&"));
    if (out.operands.size() == 1) return std::move(out.operands.front());
    return out;
  }

  Result<TraefikRule> operand(int depth) {
    if (depth > kRuleDepthMax) return invalid("the rule is nested more than 32 levels deep");
    if (take("!")) {
      MK_ASSIGN(TraefikRule negated, operand(depth + 1));
      TraefikRule out;
      out.kind = RuleKind::kNot;
      out.operands.push_back(std::move(negated));
      return out;
    }
    if (!take("(")) return call();
    MK_ASSIGN(TraefikRule out, joined(RuleKind::kOr, depth + 1));
    if (!take(")")) return expected(")");
    return out;
  }

  Result<std::string> argument() {
    const bool is_raw = take("`");
    if (!is_raw && !take("\"")) return expected("a string in backticks");
    std::string out;
    for (std::size_t at = 0; at < rest_.size(); ++at) {
      if (rest_[at] == (is_raw ? '`' : '"')) {
        rest_.remove_prefix(at + 1);
        return out;
      }
      if (!is_raw && rest_[at] == '\\' && (++at == rest_.size() || (rest_[at] != '\\' && rest_[at] != '"')))
        return expected("a string in backticks");
      out += rest_[at];
    }
    return expected("the end of the string");
  }

  Result<TraefikRule> call() {
    const std::string_view name = rest_.substr(0, rest_.find_first_of("( \t\r\n"));
    const auto* matcher = std::ranges::find(kMatchers, to_lower(name), &Matcher::name);
    if (matcher == std::end(kMatchers) || !take(name) || !take("("))
      return expected("a matcher such as Host");
    std::vector<std::string> arguments;
    do {
      MK_ASSIGN(std::string next, argument());
      arguments.push_back(std::move(next));
    } while (take(","));
    if (!take(")")) return expected(")");
    if (skips_patterns_ && matcher->is_pattern) return TraefikRule();
    const bool is_query = matcher->kind == RuleKind::kQuery;
    if (is_query && arguments.size() == 1) {
      const auto equals = std::min(arguments[0].find('='), arguments[0].size());
      arguments = {arguments[0].substr(0, equals),
                   arguments[0].substr(std::min(equals + 1, arguments[0].size()))};
    }
    if (is_query || matcher->kind == RuleKind::kHeader) {
      if (arguments.size() != 2 || arguments[0].empty() || arguments[0].find('=') != std::string::npos)
        return invalid(std::string(name) + " needs a name and a value");
      return make_leaf(*matcher, arguments[0], arguments[1]);
    }
    TraefikRule out;
    for (const std::string& each : arguments) {
      MK_ASSIGN(TraefikRule leaf, make_leaf(*matcher, "", each));
      out.operands.push_back(std::move(leaf));
    }
    return out;
  }

  std::string_view rest_;
  const bool skips_patterns_;
};

}  // namespace

Result<TraefikRule> TraefikRule::parse(std::string_view text) {
  if (text.size() > kRuleSizeMax) return invalid("the rule is longer than 16 KiB");
  return RuleParser(text, false).whole();
}

std::vector<std::string> TraefikRule::hosts_in(std::string_view text) {
  if (text.size() > kRuleSizeMax) return {};
  const auto rule = RuleParser(text, true).whole();
  return rule.ok() ? rule->hosts() : std::vector<std::string>();
}

bool TraefikRule::needs_named_host() const {
  if (kind == Kind::kAnd) return std::ranges::any_of(operands, &TraefikRule::needs_named_host);
  if (kind == Kind::kOr) return std::ranges::all_of(operands, &TraefikRule::needs_named_host);
  return kind == Kind::kHost && !pattern;
}

Specificity TraefikRule::specificity(const Asked& asked) const {
  Specificity out;
  if (kind == Kind::kHost) out.host = pattern ? Specificity::kHostPattern : Specificity::of_host(value);
  if (kind == Kind::kPathPrefix || (kind == Kind::kPath && !pattern))
    out.path = Specificity::of_path(value, kind == Kind::kPath);
  for (const TraefikRule& each : operands) {
    if (kind == Kind::kAnd) {
      const Specificity part = each.specificity(asked);
      out = {std::max(out.host, part.host), std::max(out.path, part.path)};
    } else if (kind == Kind::kOr && each.matches(asked)) {
      out = std::max(out, each.specificity(asked));
    }
  }
  return out;
}

bool TraefikRule::matches(const Asked& asked) const {
  const auto holds = [&asked](const TraefikRule& each) { return each.matches(asked); };
  const auto fits = [this](std::string_view text) {
    return pattern ? matches_part(*pattern, text) : text == value;
  };
  if (!MatchBudget::allows(asked.request.target.size())) return false;
  switch (kind) {
    case Kind::kAnd:
      return std::ranges::all_of(operands, holds);
    case Kind::kOr:
      return std::ranges::any_of(operands, holds);
    case Kind::kNot:
      return std::ranges::none_of(operands, holds);
    case Kind::kHost: {
      const std::string_view host = without_final_dot(asked.host);
      return fits(host) || (!pattern && value.starts_with("*.") && fits_host(value, host));
    }
    case Kind::kPath: {
      const auto decoded = pattern ? decode_letters(asked.request.path()) : std::nullopt;
      return fits(asked.request.path()) || (decoded && fits(*decoded));
    }
    case Kind::kPathPrefix:
      return asked.request.path().starts_with(value);
    case Kind::kMethod:
      return to_lower(asked.request.method) == value;
    case Kind::kHeader:
      return std::ranges::any_of(header_values(asked.request.headers, name), fits);
    case Kind::kQuery:
      return std::ranges::any_of(net::Query(asked.request.query()).all(name), fits);
    case Kind::kClient:
      return net::is_in_ranges(asked.peer, clients);
  }
  return false;
}

std::vector<std::string> TraefikRule::hosts() const {
  if (kind == Kind::kHost && !pattern) return {value};
  std::vector<std::string> out;
  if (kind == Kind::kNot) return out;
  for (const TraefikRule& each : operands)
    for (std::string& host : each.hosts()) out.push_back(std::move(host));
  return out;
}

}  // namespace mk::gateway
