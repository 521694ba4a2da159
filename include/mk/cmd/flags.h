#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::cmd {

// The drop-ins in which the install script keeps its flags, and its variables and secrets.
inline constexpr const char *kInstalledFlags = "/install.yaml",
                            *kInstalledVariables = "/install-variables.yaml";

// One setting: a flag, a key of the config file, and an environment variable (MK_<NAME>), all of the same
// name.
struct Flag {
  enum class Kind { kText, kNumber, kBool, kList };
  struct Assignment {
    std::string source;  // a file, "the variable MK_NAME" or "the command line"
    std::string value;   // of a list: one element
  };
  std::string name;  // "data-dir"
  Kind kind;
  std::string help;
  std::string initial;                                  // what holds when nobody sets it
  std::function<Result<void>(const std::string&)> set;  // of a list: called for each element
  std::function<void()> clear;                          // of a list: before a stronger source sets it anew
  std::string group = {}, role = {};                    // FlagSet::group()
  bool named = false;                                   // by the environment or the command line
  std::vector<std::string> given = {};  // by the strongest source that has it, as it was written
  // Of another program: taken from every source, and without effect, unless it asks for what mk does anyway.
  std::string advice = {}, usual = {};
  bool secret = false;  // its value is kept out of process lists, child processes and support bundles
  std::vector<Assignment> assignments = {};  // of all sources, the weakest first
  std::vector<std::string> sources = {};     // of `given`; several if a file appends
  std::vector<Assignment> hidden() const;    // the values that a stronger source has replaced by others
  bool asks_in_vain() const;                 // is it one of these, and asks for something else?
};

// Values in the order of their sources: the file is weakest, then the environment, then the command line. A
// list of a stronger source replaces the weaker one's; a config key with a "+" behind it appends.
class FlagSet {
 public:
  // The flags that follow stand under this heading in help() and tables(). `role`: the only one that they
  // concern;
  // "": everybody.
  FlagSet& group(std::string title, std::string role = "");
  FlagSet& text(std::string name, std::string& target, std::string help);
  FlagSet& number(std::string name, int& target, std::string help);
  FlagSet& boolean(std::string name, bool& target, std::string help);
  FlagSet& list(std::string name, std::vector<std::string>& target, std::string help);
  // A list whose elements may have commas: given one at a time.
  FlagSet& values(std::string name, std::vector<std::string>& target, std::string help);
  // Another spelling of a flag ("-d" for "data-dir").
  FlagSet& alias(std::string spelling, std::string name);

  // Also in this variable of the environment, where that of mk is not set.
  FlagSet& variable(std::string variable, std::string name);
  std::string flag_of(const std::string& variable) const;           // of those; "": none
  const Flag* look_up_variable(const std::string& variable) const;  // mk's own variables too
  FlagSet& secret(const std::string& name);                         // marks a flag that was added
  bool is_secret(const std::string& spelling) const;                // "token", "--token" or "-t"
  std::vector<std::string> secret_variables() const;
  // A flag that another program's users have: accepted, and without effect. `usual` asks for what mk does
  // anyway.
  FlagSet& idle(std::string name, Flag::Kind kind, std::string advice, std::string usual = "");
  // Flags that are not known are skipped too, with what follows them if that is no flag; these are their
  // names.
  void skip_unknown(std::vector<std::string>& unknown) { unknown_ = &unknown; }
  const std::vector<Flag>& all() const { return flags_; }
  const Flag* look_up(const std::string& name) const;

  // Unknown keys are ignored with a warning, as a file serves servers and agents alike.
  Result<void> read_config(const std::string& path);  // and <path>.d/*.yaml in order; need not exist
  Result<void> read_config_text(const std::string& path, const std::string& text);
  const std::vector<std::string>& config_warnings() const { return config_warnings_; }  // logged already
  // The install script cannot tell a misspelled flag, or one without its value, so a start refuses these.
  const std::vector<std::string>& installed_mistakes() const { return installed_mistakes_; }
  // The unknown keys that nearly name a setting, whose protection the owner may rely on. `mk check` fails for
  // them. A start only reports them, because an unattended machine must come back after a reboot.
  const std::vector<std::string>& near_misses() const { return near_misses_; }
  Result<void> read_environment();
  // `positional` gets what is no flag. kInvalid: unknown flag, missing or bad value.
  Result<void> read_arguments(const std::vector<std::string>& arguments, std::vector<std::string>& positional,
                              const std::string& source = "the command line");
  // Was this flag given by the environment or the command line, beyond what a config file says?
  bool is_named(const std::string& name) const;
  // All flags in their groups, without those that concern another role alone.
  std::string help(const std::string& role) const;
  std::string help_of(const std::vector<std::string>& names) const;
  // The same as tables in Markdown, with variables: docs/configuration.md.
  std::string tables() const;

 private:
  Flag* find(const std::string& name);
  static Result<void> set(Flag& flag, const std::string& value, const std::string& source);
  static void clear(Flag& flag, const std::string& source);
  FlagSet& add(Flag flag);
  std::vector<Flag> flags_;
  std::string group_, role_;  // of the flags that are being added
  std::map<std::string, std::string> aliases_;
  std::vector<std::pair<std::string, std::string>> variables_;
  std::vector<std::string> config_warnings_, installed_mistakes_, near_misses_;
  std::vector<std::string>* unknown_ = nullptr;
};

}  // namespace mk::cmd
