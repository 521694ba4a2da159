#pragma once

#include <fmt/core.h>

#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::kubectl {

enum class FlagSupport {
  kImplemented,
  kUnlisted,  // works, but help omits it because kubectl's command has no such flag
  kNoEffect,  // accepted with a warning
  kRefused,
};

// Flags as kubectl's parser (pflag) reads them: --name value, --name=value, -n value, -nvalue, -n=value,
// clusters of boolean shorthands (-it), "--" ends the flags, flags and positional arguments mix.
class Flags {
 public:
  using Setter = std::function<Result<void>(const std::string&)>;

  // Names are constants, as are implied values: callers stay small.
  Flags& text(const char* name, char shorthand, std::string& target);
  Flags& number(const char* name, char shorthand, std::int64_t& target);
  Flags& boolean(const char* name, char shorthand, bool& target);
  Flags& list(const char* name, char shorthand,
              std::vector<std::string>& target);  // split at commas, repeatable
  Flags& array(const char* name, char shorthand,
               std::vector<std::string>& target);  // repeatable, taken whole
  // The value may be left out: `--name` alone means `implied`.
  Flags& optional_text(const char* name, char shorthand, std::string& target, const char* implied);
  Flags& custom(const char* name, char shorthand, const char* implied, Setter set);
  // Declares a flag without a target. unsupported_flags.cc must give the reason.
  Flags& ignored(const char* name, char shorthand, bool takes_value);
  // Changes how a flag is treated. A flag that was not declared is added only if it is refused.
  void restrict(const char* name, FlagSupport support, const char* reason, std::ostream& warnings);

  struct Shown {
    const char* name;
    char shorthand;
    bool takes_value;
    FlagSupport support;
    const char* reason;
  };
  std::vector<Shown> shown() const;  // in the order in which they were added

  struct Parsed {
    std::vector<std::string> positional;
    std::optional<std::size_t> dash;  // how many of them stood before "--"
    std::string flags;                // " --name=value" for each that was given, without the value of a token
  };
  // "unknown flag: --x", "flag needs an argument: --x", `invalid argument "x" for "-n, --namespace" flag:
  // ...`
  Result<Parsed> parse(const std::vector<std::string>& arguments) const;
  // Stops at the first positional argument and leaves the rest in `rest`: for `kubectl exec POD command -x`.
  Result<Parsed> parse_until_positional(const std::vector<std::string>& arguments,
                                        std::size_t positional_max) const;

  // The index of the first positional argument; flags this set does not know are taken to have no value
  // unless written with "=". What cobra does to find the command.
  std::optional<std::size_t> first_positional(const std::vector<std::string>& arguments) const;

 private:
  struct Flag {
    const char* name;
    char shorthand;
    const char* implied;  // the value when none is written; nullptr: one is needed
    Setter set;
    FlagSupport support = FlagSupport::kImplemented;
    const char* reason = "";
  };
  const Flag* find(std::string_view name) const;
  const Flag* find(char shorthand) const;
  Result<void> apply(const Flag& flag, const std::string& value, Parsed& out) const;
  Result<void> parse_long(const std::vector<std::string>& arguments, std::size_t& at, Parsed& out) const;
  Result<void> parse_short(const std::vector<std::string>& arguments, std::size_t& at, Parsed& out) const;
  Flags& add(Flag flag);

  std::vector<Flag> flags_;
};

Error usage_error(std::string message);
Error usage_error(const char* message);
Error format_usage_error(fmt::string_view format, fmt::format_args arguments);
template <class... Arguments>
requires(sizeof...(Arguments) > 0) Error
    usage_error(fmt::format_string<const Arguments&...> format, const Arguments&... arguments) {
  return format_usage_error(format, fmt::make_format_args(arguments...));
}

}  // namespace mk::kubectl
