#include <cstdio>
#include <cstdlib>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/cmd/verbs.h"
#include "usage.h"

// `mk completion bash|zsh`: verbs, and the flags of a server; behind `mk kubectl` kubectl's own answers.
namespace mk::cmd {
namespace {

constexpr char kShellScript[] = R"(source <(mk kubectl completion bash)
__start_mk() {
  local current=${COMP_WORDS[COMP_CWORD]}
  if [[ ${COMP_WORDS[1]} == kubectl && $COMP_CWORD -gt 1 ]]; then __start_kubectl; return; fi
  COMPREPLY=()
  if [[ $COMP_CWORD -eq 1 ]]; then COMPREPLY=($(compgen -W "VERBS" -- "$current"))
  elif [[ $current == -* ]]; then COMPREPLY=($(compgen -W "FLAGS" -- "$current")); fi
}
complete -o default -F __start_mk mk
)";
constexpr char kForZsh[] =
    "autoload -U +X compinit && compinit\nautoload -U +X bashcompinit && bashcompinit\n";

// As k3s has it: -i puts it into the shell's own file, once.
int install_completion(const std::string& shell) {
  const char* home = std::getenv("HOME");
  const std::string path = std::string(home == nullptr ? "/root" : home) + "/." + shell + "rc";
  const std::string line = "source <(mk completion " + shell + ")\n";
  const std::string known = read_file(path).value_or("");
  if (known.find(line) != std::string::npos) return 0;
  const auto written = write_file(path, known + (known.empty() || known.ends_with('\n') ? "" : "\n") + line);
  if (written.ok()) return 0;
  std::fprintf(stderr, "mk completion: %s\n", written.error().message().c_str());
  return 1;
}

}  // namespace

int completion(std::vector<std::string> arguments) {
  const std::string shell = arguments.empty() ? "" : arguments[0];
  const bool installs = arguments.size() == 2 && arguments[1] == "-i";
  if ((shell != "bash" && shell != "zsh") || (arguments.size() != 1 && !installs)) {
    const bool wants_help = !arguments.empty() && (arguments.back() == "--help" || arguments.back() == "-h");
    std::fputs("usage: mk completion bash|zsh [-i]    prints the shell completion script; -i installs it\n",
               wants_help ? stdout : stderr);
    return wants_help ? 0 : 2;
  }
  if (installs) return install_completion(shell);
  std::string flags;
  const NodeFlags known;
  for (const Flag& flag : known.flags().all())
    if (flag.advice.empty()) flags += "--" + flag.name + " ";
  const std::string script =
      replace_all(replace_all(kShellScript, "VERBS", join(verb_names(), " ")), "FLAGS", flags);
  std::printf("%s%s", shell == "zsh" ? kForZsh : "", script.c_str());
  return 0;
}

}  // namespace mk::cmd
