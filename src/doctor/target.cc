#include "mk/doctor/target.h"

#include <algorithm>
#include <filesystem>

#include "mk/base/strings.h"
#include "rules.h"

namespace mk::doctor {
namespace {

// The other commands of mk act on the machine that runs them.
constexpr std::string_view kApiCommands[] = {
    "mk kubectl ",   "mk members",      "mk node ",          "mk token ",        "mk volume ",
    "mk backup now", "mk backup check", "mk backup restore", "mk snapshot save", "mk doctor --network"};

// The size of a line's first command. Quoted words are users' text, in which a separator means nothing.
std::size_t first_command_size(std::string_view line) {
  bool is_quoted = false;
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '\'') is_quoted = !is_quoted;
    if (is_quoted) continue;
    const std::string_view rest = line.substr(i);
    if (rest.starts_with(" && ") || rest.starts_with(" | ") || rest.starts_with(kCommentMark)) return i;
    if (line[i] == '\\') ++i;
  }
  return line.size();
}

std::string command_with(std::string_view command, const std::string& flags) {
  const auto begins = [command](std::string_view each) { return command.starts_with(each); };
  return std::string(command) + (std::ranges::any_of(kApiCommands, begins) ? flags : "");
}

std::string prose_with(std::string_view text, const std::string& flags) {
  std::vector<std::string> parts;
  for (const std::string_view part : split(text, '`'))
    parts.push_back(parts.size() % 2 == 1 ? command_with(part, flags) : std::string(part));
  return join(parts, "`");
}

std::string cure_with(std::string_view cure, const std::string& flags) {
  std::string out;
  for (std::string_view rest = cure;;) {
    const std::size_t size = first_command_size(rest);
    out += command_with(rest.substr(0, size), flags);
    rest.remove_prefix(size);
    // The file is not on the machine that such a comment names.
    if (rest.starts_with(std::string(kCommentMark) + "on ")) return std::string(cure);
    if (rest.empty() || rest.starts_with(kCommentMark)) return out + prose_with(rest, flags);
    const std::string_view separator = rest.substr(0, rest.find(' ', 1) + 1);
    out += separator;
    rest.remove_prefix(separator.size());
  }
}

}  // namespace

void name_target(Finding& finding, const Target& target) {
  std::string flags;
  if (!target.kubeconfig.empty())
    flags += " --kubeconfig " + shell_word(std::filesystem::absolute(target.kubeconfig).string());
  if (!target.context.empty()) flags += " --context " + shell_word(target.context);
  finding.cure = cure_with(finding.cure, flags);
  finding.what = prose_with(finding.what, flags);
  for (Finding& each : finding.consequences) name_target(each, target);
}

}  // namespace mk::doctor
