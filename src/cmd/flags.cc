#include "mk/cmd/flags.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <set>

#include "help.h"
#include "mk/api/settings_file.h"
#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/problems.h"
#include "mk/base/spelling.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::cmd {
namespace {

Error bad(const std::string& text) {
  return Error(Reason::kInvalid, text);
}

std::string variable_of(const std::string& name) {
  std::string out = "MK_";
  for (char c : name)
    out.push_back(c == '-' ? '_' : static_cast<char>(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c));
  return out;
}

std::string nearest_flag(const FlagSet& flags, std::string_view word) {
  word.remove_prefix(std::min(word.find_first_not_of('-'), word.size()));
  std::vector<std::string> names;
  for (const Flag& flag : flags.all())
    if (flag.advice.empty()) names.push_back(flag.name);
  return word.size() < 2 ? "" : nearest_word(word, names);
}

std::string advice_for_unknown_flag(const FlagSet& flags, const std::string& spelled) {
  const std::string meant = nearest_flag(flags, spelled);
  return meant.empty() ? "--help lists them all" : "did you mean --" + meant + "?";
}

std::string usual_spelling(const std::string& key) {
  std::string usual = replace_all(to_lower(key), "_", "-");
  if (usual.ends_with('+')) usual.pop_back();
  return usual.erase(0, usual.find_first_not_of('-'));
}

// The setting that an unknown key nearly names, or "".
std::string meant_setting(const FlagSet& flags, const std::string& key) {
  const std::string usual = usual_spelling(key);
  return flags.look_up(usual) != nullptr ? usual : nearest_flag(flags, usual);
}

std::string advice_for_unknown_key(const FlagSet& flags, const std::string& key) {
  if (key == "mirrors" || key == "configs") return "it belongs in registries.yaml";
  const std::string meant = meant_setting(flags, key);
  if (meant.empty()) return "`mk server --help` lists the settings";
  return meant == usual_spelling(key) ? "write it as \"" + meant + "\"" : "did you mean \"" + meant + "\"?";
}

// The parts of a value, in a spelling that can be compared.
std::vector<std::string> elements_of(Flag::Kind kind, const std::string& value) {
  if (kind == Flag::Kind::kBool) return {value == "1" || to_lower(value) == "true" ? "true" : "false"};
  std::vector<std::string> out;
  if (kind != Flag::Kind::kList && !value.empty()) return {value};
  for (const auto part : split(value, ','))
    if (!trim(part).empty()) out.emplace_back(trim(part));
  return out;
}

constexpr std::size_t kHelpColumn = 38;

// "  --port N      what it is (default 6443)", broken between words.
std::string line_of(const Flag& flag) {
  std::string line = "  --" + flag.name;
  if (flag.kind == Flag::Kind::kText) line += " TEXT";
  if (flag.kind == Flag::Kind::kNumber) line += " N";
  if (flag.kind == Flag::Kind::kList) line += " A,B";
  std::string text = flag.help;
  if (!flag.initial.empty() && flag.kind != Flag::Kind::kBool) text += " (default " + flag.initial + ")";
  return wrap_help(line + " ", kHelpColumn, text);
}

}  // namespace

FlagSet& FlagSet::group(std::string title, std::string role) {
  group_ = std::move(title);
  role_ = std::move(role);
  return *this;
}

FlagSet& FlagSet::add(Flag flag) {
  flag.group = group_;
  flag.role = role_;
  flags_.push_back(std::move(flag));
  return *this;
}

FlagSet& FlagSet::text(std::string name, std::string& target, std::string help) {
  auto set = [&target](const std::string& value) -> Result<void> { return target = value, ok(); };
  return add(Flag{std::move(name), Flag::Kind::kText, std::move(help), target, std::move(set), nullptr});
}

FlagSet& FlagSet::number(std::string name, int& target, std::string help) {
  auto set = [&target, name](const std::string& value) -> Result<void> {
    const auto number = parse_int(value);
    if (!number || *number < 0 || *number > 1'000'000'000)
      return bad("--" + name + " needs a number, not \"" + value + "\"");
    target = static_cast<int>(*number);
    return ok();
  };
  return add(Flag{std::move(name), Flag::Kind::kNumber, std::move(help), std::to_string(target),
                  std::move(set), nullptr});
}

FlagSet& FlagSet::boolean(std::string name, bool& target, std::string help) {
  auto set = [&target, name](const std::string& value) -> Result<void> {
    const std::string plain = to_lower(value);  // "True" is YAML's too, "1" that of variables
    const bool yes = plain == "true" || plain == "1", no = plain == "false" || plain == "0";
    if (!yes && !no) return bad("--" + name + " must be true or false, not \"" + value + "\"");
    target = yes;
    return ok();
  };
  return add(Flag{std::move(name), Flag::Kind::kBool, std::move(help), target ? "true" : "false",
                  std::move(set), nullptr});
}

FlagSet& FlagSet::list(std::string name, std::vector<std::string>& target, std::string help) {
  auto set = [&target](const std::string& value) -> Result<void> {
    for (const auto part : split(value, ',')) {
      if (!trim(part).empty()) target.emplace_back(trim(part));
    }
    return ok();
  };
  auto clear = [&target] { target.clear(); };
  return add(Flag{std::move(name), Flag::Kind::kList, std::move(help), join(target, ","), std::move(set),
                  std::move(clear)});
}

FlagSet& FlagSet::values(std::string name, std::vector<std::string>& target, std::string help) {
  auto set = [&target](const std::string& value) -> Result<void> {
    target.push_back(value);
    return ok();
  };
  auto clear = [&target] { target.clear(); };
  return add(Flag{std::move(name), Flag::Kind::kText, std::move(help), join(target, ","), std::move(set),
                  std::move(clear)});
}

FlagSet& FlagSet::alias(std::string spelling, std::string name) {
  aliases_[std::move(spelling)] = std::move(name);
  return *this;
}

FlagSet& FlagSet::variable(std::string variable, std::string name) {
  variables_.emplace_back(std::move(variable), std::move(name));
  return *this;
}

std::string FlagSet::flag_of(const std::string& variable) const {
  for (const auto& [known, name] : variables_)
    if (known == variable) return name;
  return "";
}

const Flag* FlagSet::look_up_variable(const std::string& variable) const {
  for (const Flag& flag : flags_)
    if (variable_of(flag.name) == variable) return &flag;
  return look_up(flag_of(variable));
}

FlagSet& FlagSet::secret(const std::string& name) {
  Flag* flag = find(name);
  MK_ASSERT(flag != nullptr);
  flag->secret = true;
  return *this;
}

bool FlagSet::is_secret(const std::string& spelling) const {
  const Flag* flag = look_up(spelling.starts_with("--") ? spelling.substr(2) : spelling);
  return flag != nullptr && flag->secret;
}

std::vector<std::string> FlagSet::secret_variables() const {
  std::vector<std::string> out;
  for (const Flag& flag : flags_)
    if (flag.secret) out.push_back(variable_of(flag.name));
  for (const auto& [variable, name] : variables_)
    if (is_secret(name)) out.push_back(variable);
  return out;
}

FlagSet& FlagSet::idle(std::string name, Flag::Kind kind, std::string advice, std::string usual) {
  auto set = [](const std::string&) { return ok(); };
  Flag flag{std::move(name), kind, "", "", std::move(set), nullptr};
  flag.advice = std::move(advice);
  flag.usual = std::move(usual);
  return add(std::move(flag));
}

bool Flag::asks_in_vain() const {
  if (advice.empty() || given.empty()) return false;
  const std::string& value = given.back();
  return value != usual && !value.empty() &&
         !(kind == Kind::kBool && (to_lower(value) == "false" || value == "0"));
}

std::vector<Flag::Assignment> Flag::hidden() const {
  std::vector<Assignment> out;
  for (const Assignment& each : assignments) {
    const auto is_same = [&each](const Assignment& other) {
      return other.source == each.source && other.value == each.value;
    };
    const auto is_in_force = [this, &each](const std::string& text) {
      return std::ranges::count(elements_of(kind, text), each.value) > 0;
    };
    if (std::ranges::count(sources, each.source) == 0 && std::ranges::none_of(given, is_in_force) &&
        std::ranges::none_of(out, is_same))
      out.push_back(each);
  }
  return out;
}

// What was given is remembered: `mk migrate` writes it into another file, and `mk config` shows it.
Result<void> FlagSet::set(Flag& flag, const std::string& value, const std::string& source) {
  if (!flag.clear) {
    flag.given.clear();
    flag.sources.clear();
  }
  flag.given.push_back(value);
  if (std::ranges::count(flag.sources, source) == 0) flag.sources.push_back(source);
  for (std::string& each : elements_of(flag.kind, value))
    flag.assignments.push_back({source, std::move(each)});
  return flag.set(value);
}

void FlagSet::clear(Flag& flag, const std::string& source) {
  if (!flag.clear) return;
  flag.clear();
  flag.given.clear();
  flag.sources = {source};
}

const Flag* FlagSet::look_up(const std::string& name) const {
  return const_cast<FlagSet*>(this)->find(name);
}

Flag* FlagSet::find(const std::string& name) {
  const auto alias = aliases_.find(name);
  const std::string& wanted = alias == aliases_.end() ? name : alias->second;
  const auto found =
      std::find_if(flags_.begin(), flags_.end(), [&](const Flag& flag) { return flag.name == wanted; });
  return found == flags_.end() ? nullptr : &*found;
}

Result<void> FlagSet::read_config(const std::string& path) {
  std::vector<std::string> files;
  if (file_exists(path)) files.push_back(path);
  std::vector<std::string> drop_ins;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(c_string(path + ".d"), ignored)) {
    if (entry.path().extension() == ".yaml" || entry.path().extension() == ".yml")
      drop_ins.push_back(entry.path());
  }
  std::sort(drop_ins.begin(), drop_ins.end());
  files.insert(files.end(), drop_ins.begin(), drop_ins.end());
  for (const auto& file : files) {
    // Only root can read the service's settings, and the commands of other users work without them.
    const bool is_installed = file.ends_with(kInstalledFlags) || file.ends_with(kInstalledVariables);
    if (is_installed && sys::access(file, R_OK) != 0) continue;
    MK_ASSIGN(const std::string text, read_file(file));
    MK_TRY(read_config_text(file, text));
  }
  return ok();
}

Result<void> FlagSet::read_config_text(const std::string& path, const std::string& text) {
  MK_ASSIGN(api::SettingsFile file, api::SettingsFile::parse(path, text));
  std::set<const Flag*> seen;
  for (const api::Setting& entry : file.root().children) {
    const bool append = entry.key.ends_with('+');
    Flag* flag = find(entry.key.substr(0, entry.key.size() - (append ? 1 : 0)));
    if (flag == nullptr) {
      file.warn(entry, "is an unknown key and is ignored; " + advice_for_unknown_key(*this, entry.key));
      if (!meant_setting(*this, entry.key).empty())
        near_misses_.push_back(file.place(entry) + " is an unknown key; " +
                               advice_for_unknown_key(*this, entry.key));
      if (path.ends_with(kInstalledFlags))
        installed_mistakes_.push_back(file.place(entry) + " is an unknown flag; " +
                                      advice_for_unknown_key(*this, entry.key));
      continue;
    }
    // The install script takes a flag without a value for a switch.
    if (path.ends_with(kInstalledFlags) && flag->kind != Flag::Kind::kBool && entry.text == "true" &&
        flag->advice.empty())
      installed_mistakes_.push_back(file.place(entry) + " needs a value");
    if (!seen.insert(flag).second && !append) file.warn(entry, "replaces an earlier line that sets it too");
    MK_ASSIGN(auto values, file.texts(entry));
    if (flag->kind == Flag::Kind::kBool && !entry.text.empty() && !entry.is_null) {
      MK_ASSIGN(const bool on, file.flag(entry));
      values = {on ? "true" : "false"};
    }
    if (!append) clear(*flag, path);
    // k3s has lists where mk has one value: ranges and addresses of IPv4 and IPv6.
    if (!flag->clear && values.size() > 1) values = {join(values, ",")};
    for (const auto& value : values) {
      if (set(*flag, value, path).ok()) continue;
      return file.error(entry,
                        flag->kind == Flag::Kind::kBool ? "must be true or false" : "must be a number");
    }
  }
  for (const std::string& warning : file.warnings()) report_ignored_setting(warning);
  config_warnings_.insert(config_warnings_.end(), file.warnings().begin(), file.warnings().end());
  return ok();
}

Result<void> FlagSet::read_environment() {
  const auto take = [](Flag& flag, const std::string& variable) -> Result<void> {
    const char* value = std::getenv(c_string(variable));
    if (value == nullptr) return ok();
    const std::string source = "the variable " + variable;
    clear(flag, source);
    if (auto done = set(flag, value, source); !done.ok()) return std::move(done).error().wrap(variable);
    flag.named = true;
    return ok();
  };
  for (const auto& [variable, name] : variables_)
    if (Flag* flag = find(name)) MK_TRY(take(*flag, variable));
  for (Flag& flag : flags_)
    if (flag.advice.empty()) MK_TRY(take(flag, variable_of(flag.name)));
  return ok();
}

Result<void> FlagSet::read_arguments(const std::vector<std::string>& arguments,
                                     std::vector<std::string>& positional, const std::string& source) {
  std::vector<const Flag*> cleared;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument.size() < 2 || argument[0] != '-') {
      positional.push_back(argument);
      continue;
    }
    const auto equals = argument.find('=');
    const std::string spelled = argument.substr(0, equals);
    Flag* flag = find(spelled.starts_with("--") ? spelled.substr(2) : spelled);
    if (flag == nullptr && unknown_ != nullptr) {
      unknown_->push_back(spelled);
      const bool has_value =
          equals == std::string::npos && i + 1 < arguments.size() && arguments[i + 1][0] != '-';
      if (has_value) ++i;
      continue;
    }
    if (flag == nullptr)
      return bad("unknown flag " + spelled + "; " + advice_for_unknown_flag(*this, spelled));
    std::string value = "true";
    if (equals != std::string::npos) {
      value = argument.substr(equals + 1);
    } else if (flag->kind != Flag::Kind::kBool) {
      if (i + 1 == arguments.size()) return bad(spelled + " needs a value");
      value = arguments[++i];
    } else if (i + 1 < arguments.size() && (arguments[i + 1] == "true" || arguments[i + 1] == "false")) {
      value = arguments[++i];
    }
    // The command line's list replaces the file's, but may itself be given in several flags.
    if (flag->clear && std::find(cleared.begin(), cleared.end(), flag) == cleared.end()) {
      clear(*flag, source);
      cleared.push_back(flag);
    }
    MK_TRY(set(*flag, value, source));
    flag->named = true;
  }
  return ok();
}

bool FlagSet::is_named(const std::string& name) const {
  return std::any_of(flags_.begin(), flags_.end(),
                     [&](const Flag& flag) { return flag.name == name && flag.named; });
}

std::string FlagSet::help(const std::string& role) const {
  std::string out, group;
  for (const Flag& flag : flags_) {
    if ((!flag.role.empty() && flag.role != role) || !flag.advice.empty()) continue;
    if (flag.group != group) out += "\n" + flag.group + "\n";
    group = flag.group;
    out += line_of(flag);
  }
  return out;
}

std::string FlagSet::help_of(const std::vector<std::string>& names) const {
  std::string out;
  for (const std::string& name : names) {
    const Flag* const flag = look_up(name);
    MK_ASSERT(flag != nullptr);
    out += line_of(*flag);
  }
  return out;
}

std::string FlagSet::tables() const {
  std::string out, group;
  for (const Flag& flag : flags_) {
    if (!flag.advice.empty()) continue;
    if (flag.group != group) {
      const std::string only = flag.role.empty() ? "" : " (" + flag.role + "s)";
      out += "\n### " + flag.group + only +
             "\n\n| flag and key | variable | default | meaning |\n|---|---|---|---|\n";
    }
    group = flag.group;
    const std::string initial = flag.initial.empty() ? "" : "`" + flag.initial + "`";
    out +=
        "| `" + flag.name + "` | `" + variable_of(flag.name) + "` | " + initial + " | " + flag.help + " |\n";
  }
  return out + "\n";
}

}  // namespace mk::cmd
