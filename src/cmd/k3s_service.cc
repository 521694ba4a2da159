#include "k3s_service.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/cmd/shell_words.h"

namespace mk::cmd {
namespace {

constexpr const char *kUnits = "/etc/systemd/system/", *kScripts = "/etc/init.d/";

// What stands behind `mark` up to the end of the line, which a backslash continues; or, of a script, up to
// the quote that ends it.
std::string_view behind(std::string_view text, std::string_view mark, bool quoted) {
  const auto at = text.rfind(mark);
  if (at == std::string_view::npos) return "";
  text.remove_prefix(at + mark.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\')
      ++i;
    else if (text[i] == (quoted ? '"' : '\n'))
      return text.substr(0, i);
  }
  return text;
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

// Lines like K3S_TOKEN='secret'.
void read_variables(const std::string& path, K3sService& out) {
  const std::string text = read_file(path).value_or("");
  for (const auto line : split(text, '\n')) {
    const auto equals = line.find('=');
    if (equals == std::string_view::npos || line.starts_with('#')) continue;
    const auto value = words_of(line.substr(equals + 1));
    std::string_view name = trim(line.substr(0, equals));
    if (name.starts_with("export ")) name = trim(name.substr(7));
    out.variables.emplace_back(name, value.empty() ? "" : value.front());
  }
}

void consider(K3sService candidate, K3sService& out) {
  if (candidate.words.empty()) return;
  if (out.words.empty() || (out.words[0] == "agent" && candidate.words[0] == "server"))
    out = std::move(candidate);
}

}  // namespace

K3sService find_k3s_service(const std::string& root) {
  K3sService out;
  auto units = names_in(root + kUnits), scripts = names_in(root + kScripts);
  std::sort(units.begin(), units.end());
  std::sort(scripts.begin(), scripts.end());
  for (const auto& file : units) {
    constexpr std::string_view kEnding = ".service";
    if (!file.starts_with("k3s") || !file.ends_with(kEnding)) continue;
    K3sService found;
    found.name = file.substr(0, file.size() - kEnding.size());
    const std::string unit = read_file(root + kUnits + file).value_or("");
    found.words = role_and_flags(words_of(behind(unit, "ExecStart=", false)));
    for (const std::string& variables :
         {"/etc/default/" + found.name, "/etc/sysconfig/" + found.name, std::string(kUnits) + file + ".env"})
      read_variables(root + variables, found);
    consider(std::move(found), out);
  }
  for (const auto& file : scripts) {
    if (!file.starts_with("k3s")) continue;
    K3sService found;
    found.name = file;
    const std::string script = read_file(root + kScripts + file).value_or("");
    found.words = role_and_flags(words_of(behind(script, "command_args=\"", true)));
    read_variables(root + "/etc/rancher/k3s/" + file + ".env", found);
    consider(std::move(found), out);
  }
  return out;
}

}  // namespace mk::cmd
