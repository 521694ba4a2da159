#include "k3s_service.h"

#include <algorithm>
#include <map>
#include <set>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/cmd/shell_words.h"

namespace mk::cmd {
namespace {

constexpr const char* kScripts = "/etc/init.d/";
// In systemd's order of precedence.
constexpr const char* kUnitDirectories[] = {"/etc/systemd/system/", "/run/systemd/system/",
                                            "/usr/local/lib/systemd/system/", "/usr/lib/systemd/system/",
                                            "/lib/systemd/system/"};

// The value of command_args="..." in an OpenRC script.
std::string_view command_args(std::string_view script) {
  constexpr std::string_view kMark = "command_args=\"";
  const auto at = script.rfind(kMark);
  if (at == std::string_view::npos) return "";
  script.remove_prefix(at + kMark.size());
  for (std::size_t i = 0; i < script.size(); ++i) {
    if (script[i] == '\\')
      ++i;
    else if (script[i] == '"')
      return script.substr(0, i);
  }
  return script;
}

// The lines NAME=VALUE of a file, without comments and with continued lines joined.
std::vector<std::pair<std::string, std::string>> assignments_in(const std::string& path) {
  std::string text = read_file(path).value_or("") + "\n\n", whole;
  std::vector<std::pair<std::string, std::string>> out;
  for (auto line : split(without_byte_order_mark(text), '\n')) {
    line = trim(line);
    if (line.starts_with('#') || line.starts_with(';')) continue;
    whole += line;
    if (line.ends_with('\\')) {
      whole.back() = ' ';
      continue;
    }
    if (const auto equals = whole.find('='); equals != std::string::npos)
      out.emplace_back(trim(whole.substr(0, equals)), trim(whole.substr(equals + 1)));
    whole.clear();
  }
  return out;
}

// From "server" or "agent" on; output that a script leads into a file is none of them.
std::vector<std::string> role_and_flags(std::vector<std::string> words) {
  const auto role = std::find_if(words.begin(), words.end(),
                                 [](const std::string& word) { return word == "server" || word == "agent"; });
  words.erase(words.begin(), role);
  const auto output = std::find_if(words.begin(), words.end(), [](const std::string& word) {
    return word.starts_with(">") || word.starts_with("2>");
  });
  words.erase(output, words.end());
  return words;
}

void set_service_variable(std::string_view name, const std::string& value, K3sService& out) {
  std::erase_if(out.variables, [name](const auto& each) { return each.first == name; });
  out.variables.emplace_back(name, value);
}

// Lines like K3S_TOKEN='secret'.
void read_variables(const std::string& path, K3sService& out) {
  for (const auto& [name, value] : assignments_in(path))
    set_service_variable(trim(name.starts_with("export ") ? name.substr(7) : name),
                         join(words_of(value), " "), out);
}

// The unit's file, then its drop-ins in the order of their names.
std::vector<std::string> files_of_unit(const std::string& root, const std::string& unit) {
  std::vector<std::string> out;
  std::map<std::string, std::string> drop_ins;
  for (const char* directory : kUnitDirectories) {
    const std::string path = root + directory + unit;
    if (out.empty() && !read_file(path).value_or("").empty()) out.push_back(path);  // a masked unit is empty
    for (const auto& name : names_in(path + ".d"))
      if (name.ends_with(".conf")) drop_ins.emplace(name, path + ".d/" + name);
  }
  for (const auto& [name, path] : drop_ins) out.push_back(path);
  return out;
}

// systemd replaces the word $NAME with the words of the value, and ${NAME} within a word with the value.
std::vector<std::string> expand_command(const std::string& command, const K3sService& service) {
  std::map<std::string, std::string> values(service.variables.begin(), service.variables.end());
  std::vector<std::string> words = words_of(command), out;
  if (words.size() == 3 && words[0].ends_with("sh") && words[1].ends_with('c')) words = words_of(words[2]);
  for (std::string& word : words) {
    if (word.starts_with('$') && !word.starts_with("${") && !word.starts_with("$$")) {
      for (auto& each : words_of(values[word.substr(1)])) out.push_back(std::move(each));
      continue;
    }
    for (auto at = word.find('$'); at != std::string::npos; at = word.find('$', at)) {
      if (const auto end = word.find('}', at); word[at + 1] == '{' && end != std::string::npos) {
        const std::string& value = values[word.substr(at + 2, end - at - 2)];
        word.replace(at, end + 1 - at, value);
        at += value.size();
      } else if (word[++at] == '$') {
        word.erase(at, 1);
      }
    }
    out.push_back(std::move(word));
  }
  return out;
}

K3sService read_unit(const std::string& root, const std::string& unit) {
  K3sService out;
  out.name = unit.substr(0, unit.rfind('.'));
  std::map<std::string, std::vector<std::string>> settings;
  for (const auto& path : files_of_unit(root, unit))
    for (const auto& [name, value] : assignments_in(path)) {
      settings[name].push_back(
          replace_all(replace_all(replace_all(value, "%N", out.name), "%n", unit), "%%", "%"));
      if (value.empty()) settings[name].clear();
    }
  for (const auto& word : words_of(join(settings["Environment"], " ")))
    if (const auto equals = word.find('='); equals != std::string::npos)
      set_service_variable(word.substr(0, equals), word.substr(equals + 1), out);
  if (!settings.contains("EnvironmentFile"))  // those of k3s' install script
    settings["EnvironmentFile"] = {"/etc/default/" + out.name, "/etc/sysconfig/" + out.name,
                                   kUnitDirectories[0] + unit + ".env"};
  for (const auto& path : settings["EnvironmentFile"])
    read_variables(root + path.substr(path.starts_with('-') ? 1 : 0), out);
  if (const auto& commands = settings["ExecStart"]; !commands.empty())
    out.words = role_and_flags(expand_command(commands.back(), out));
  return out;
}

void consider(K3sService candidate, K3sService& out) {
  if (candidate.words.empty()) return;
  if (out.words.empty() || (out.words[0] == "agent" && candidate.words[0] == "server"))
    out = std::move(candidate);
}

}  // namespace

K3sService find_k3s_service(const std::string& root) {
  K3sService out;
  std::set<std::string> units, enabled;
  for (const char* directory : kUnitDirectories)
    for (const auto& file : names_in(root + directory))
      if (file.starts_with("k3s") && file.ends_with(".service")) units.insert(file);
  // A distribution's package installs the units of both roles.
  for (const auto& file : names_in(root + kUnitDirectories[0] + "multi-user.target.wants"))
    if (units.contains(file) && !read_unit(root, file).words.empty()) enabled.insert(file);
  for (const auto& unit : enabled.empty() ? units : enabled) consider(read_unit(root, unit), out);
  auto scripts = names_in(root + kScripts);
  std::sort(scripts.begin(), scripts.end());
  for (const auto& file : scripts) {
    if (!file.starts_with("k3s")) continue;
    K3sService found;
    found.name = file;
    const std::string script = read_file(root + kScripts + file).value_or("");
    found.words = role_and_flags(words_of(command_args(script)));
    read_variables(root + "/etc/rancher/k3s/" + file + ".env", found);
    consider(std::move(found), out);
  }
  return out;
}

}  // namespace mk::cmd
