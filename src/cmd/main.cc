#include "mk/cmd/main.h"

#include <sys/prctl.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>

#include "commands.h"
#include "help.h"
#include "init.h"
#include "mk/alerts/service.h"
#include "mk/base/crash.h"
#include "mk/base/heap.h"
#include "mk/cmd/verbs.h"
#include "mk/gateway/gateway.h"
#include "mk/kubectl/kubectl.h"
#include "mk/node/sandboxed_programs.h"
#include "mk/node/source.h"
#include "mk/podnetwork/added_plugins.h"
#include "usage.h"

namespace mk::cmd {
namespace {

// What k3s' users type: "etcd-snapshot save", "ctr images import FILE".
std::vector<std::string> own_words(std::vector<std::string> words) {
  if (words[0] == "etcd-snapshot") words[0] = "snapshot";
  if (words[0] == "check-config") words[0] = "check";
  // mk has one store of images, so containerd's namespace and socket choose nothing.
  while (words[0] == "ctr" && words.size() > 2) {
    const std::string flag = words[1].substr(0, words[1].find('='));
    if (flag != "-n" && flag != "--namespace" && flag != "-a" && flag != "--address") break;
    words.erase(words.begin() + 1, words.begin() + (flag == words[1] ? 3 : 2));
  }
  const bool images = words.size() > 2 && (words[1] == "images" || words[1] == "image" || words[1] == "i");
  if (words[0] != "ctr" || !images ||
      (words[2] != "import" && words[2] != "pull" && words[2] != "ls" && words[2] != "list"))
    return words;
  words.erase(words.begin());
  words[0] = "images";
  return words;
}

}  // namespace

int main(std::vector<std::string> arguments) {
  std::signal(SIGPIPE, SIG_IGN);  // a peer that goes away is an error code, not an end
  // A core dump would hold keys and Secrets. Containers would inherit RLIMIT_CORE, but execve resets this
  // flag.
  ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  // Called by another name (a symlink), mk is that program.
  const std::string self = arguments.empty() ? "mk" : arguments[0].substr(arguments[0].rfind('/') + 1);
  if (self == "mk-init") return run_as_init(std::move(arguments));
  share_heap();
  install_crash_handler();
  rt::enable_sandboxed_processes();
  if (self == "kubectl") return mk::kubectl::run_kubectl({arguments.begin() + 1, arguments.end()});
  if (arguments.size() < 2) {
    std::fputs(general_help().c_str(), stderr);
    return 2;
  }
  if (arguments[1] == "help" && arguments.size() > 2) {
    arguments.erase(arguments.begin() + 1);
    arguments.resize(std::min<std::size_t>(arguments.size(), 3));  // mk COMMAND SUBCOMMAND
    arguments.emplace_back("--help");
  }
  const std::vector<std::string> words = own_words({arguments.begin() + 1, arguments.end()});
  const std::string& name = words[0];
  if (name == "gateway" && words.size() == 2) gateway::run_front(words[1]);            // started by a node
  if (name == "lego" && words.size() == 1) gateway::run_lego();                        // started by a node
  if (name == "examine" && words.size() == 2) alerts::run_examiner(words[1]);          // started by a server
  if (name == "fetch-source" && words.size() == 1) return node::run_source_fetcher();  // likewise
  if (name == "cni-plugin" && words.size() == 2) return podnetwork::run_cni_plugin(words[1]);
  for (const rt::SandboxedProgram* program : node::sandboxed_programs())
    if (name == program->sandbox.name && words.size() == 1) rt::run_sandboxed(*program);
  if (name == "help" || name == "--help" || name == "-h") {
    std::fputs(general_help().c_str(), stdout);
    return 0;
  }
  if (name == "--version") return version({words.begin() + 1, words.end()});
  const Command* const command = find_command(name);
  return command == nullptr ? refuse_unknown_command(name) : command->run({words.begin() + 1, words.end()});
}

}  // namespace mk::cmd
