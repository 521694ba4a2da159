#pragma once

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "mk/base/result.h"
#include "mk/instance/options.h"

namespace mk::instance {

// How the servers of a cluster must agree on a value.
enum class Agreement {
  kAdvised,   // a difference is reported
  kRequired,  // a server with another value does not join; later it changes one server at a time
  kAdopted,   // as kRequired, but a server that joins without the flag takes the cluster's value
  kFixed,     // as kAdopted, and the value cannot change
};

// A part of a setting that servers publish to each other, store, and seal into snapshots.
struct SharedValue {
  const char* key;  // in those records, which other releases read too
  Agreement agreement;
  std::string (*of)(const Options& options) = nullptr;  // nullptr: the whole value
};

// One setting of `mk server` and `mk agent`. Its name is its flag and its configuration key, and gives its
// variable (MK_NAME). The type of its member selects the parser, and components read that member.
struct Setting {
  using List = std::vector<std::string>;
  using Member = std::variant<std::string Options::*, int Options::*, bool Options::*, List Options::*,
                              std::string S3Settings::*, bool S3Settings::*>;
  using Value = std::variant<std::string*, int*, bool*, List*>;
  using Check = Result<void> (*)(Options& options);

  Setting(const char* name_, Member member_, const char* help_) : name(name_), member(member_), help(help_) {}

  Setting&& secret() && { return is_secret = true, std::move(*this); }
  // The elements of the list may contain commas, so each needs its own flag.
  Setting&& repeated() && { return is_repeated = true, std::move(*this); }
  Setting&& letter(const char* flag) && { return short_flag = flag, std::move(*this); }
  // k3s has a flag of this name, or of another one, and may have a variable for it.
  Setting&& as_in_k3s() && { return std::move(*this).k3s_name(name); }
  Setting&& k3s_name(const char* flag) && { return k3s_names.push_back(flag), std::move(*this); }
  Setting&& k3s_variable(const char* variable) && { return other_variable = variable, std::move(*this); }
  Setting&& shared(SharedValue value) && { return shared_values.push_back(value), std::move(*this); }
  // Runs after all sources are read. It refuses a bad value, or derives other members from it.
  Setting&& checked(Check function) && { return check = function, std::move(*this); }

  Value in(Options& options) const;
  std::string text(const Options& options) const;  // the elements of a list are joined by commas

  const char* name;
  Member member;
  const char* help;
  bool is_secret = false, is_repeated = false;
  const char *short_flag = nullptr, *other_variable = nullptr;
  std::vector<const char*> k3s_names;
  std::vector<SharedValue> shared_values;
  Check check = nullptr;
};

struct SettingGroup {
  const char* title;
  const char* role;  // "server", or "" for every role
  std::vector<Setting> settings;
};

// In the order of `mk server --help`.
const std::vector<SettingGroup>& setting_groups();

// Did a file, a variable or a flag set it?
bool is_given(const Options& options, std::string_view name);

}  // namespace mk::instance
