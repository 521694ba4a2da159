#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "table/table.h"

namespace mk::gateway {

// A rule of a Traefik router, such as Host(`a`) && !PathPrefix(`/b`). The syntax is that of Traefik 3, with
// the lists of arguments and the names of Traefik 2.
struct TraefikRule {
  enum class Kind { kAnd, kOr, kNot, kHost, kPath, kPathPrefix, kMethod, kHeader, kQuery, kClient };

  static Result<TraefikRule> parse(std::string_view text);  // kInvalid
  // The hosts() of a rule, without the cost of compiling its expressions. Empty for a malformed rule.
  static std::vector<std::string> hosts_in(std::string_view text);
  bool matches(const Asked& asked) const;
  std::vector<std::string> hosts() const;             // the arguments of Host() that are not negated
  bool needs_named_host() const;                      // whether it matches only requests for hosts()
  Specificity specificity(const Asked& asked) const;  // of the matchers that hold

  Kind kind = Kind::kOr;
  std::vector<TraefikRule> operands;
  std::string name, value;                  // `name` is that of a header or a query parameter
  std::shared_ptr<const re2::RE2> pattern;  // if it is set, it replaces `value` and matches anywhere
  std::vector<IpRange> clients;
};

}  // namespace mk::gateway
