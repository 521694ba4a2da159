#include "mk/cmd/main.h"

#include <sys/prctl.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>

#include "init.h"
#include "mk/base/crash.h"
#include "mk/base/heap.h"
#include "mk/cmd/verbs.h"
#include "mk/gateway/gateway.h"
#include "mk/kubectl/kubectl.h"
#include "mk/node/sandboxed_programs.h"
#include "usage.h"

namespace mk::cmd {
namespace {

struct Verb {
  const char* name;
  const char* help;
  int (*run)(std::vector<std::string> arguments);
  const char* subcommands = nullptr;
};

constexpr Verb kVerbs[] = {
    {"server", "run a server: the control plane of a cluster, and a node", server},
    {"agent", "run a node that joins a cluster", agent},
    {"run", "run a program against a throwaway cluster, without root", run_program},
    {"kubectl", "run Kubernetes' command line client", kubectl},
    {"console", "show the cluster in a browser", console},
    {"images", "manage the images of this node", images, "import, list, remove, prune"},
    {"devices", "list the devices of this machine and the pods that use them", devices, "list"},
    {"token", "manage join tokens", token, "create, generate, list, delete, rotate"},
    {"node", "remove a node and revoke its certificates", nodes, "remove"},
    {"members", "manage the servers of the cluster", members, "list, lead, remove"},
    {"snapshot", "back up and restore the cluster's state", snapshot, "save, list, restore, delete, prune"},
    {"backup", "back up and restore the whole site, with its volumes", backups,
     "now, list, check, restore, delete, password"},
    {"volume", "manage local and mirrored volumes", volumes, "list, move, recover"},
    {"secrets-encrypt", "manage the encryption of Secrets on disk", secrets_encrypt,
     "status, enable, disable, rotate-keys"},
    {"certificate", "manage certificates, CAs and service account keys", certificate,
     "check, rotate, rotate-ca, retire-ca, rotate-service-account-key, retire-service-account-keys"},
    {"migrate", "migrate the k3s cluster on this machine to mk, or roll back", migrate},
    {"check", "check whether this machine meets mk's requirements", check},
    {"doctor", "diagnose cluster problems and suggest commands", doctor},
    {"support-bundle", "collect diagnostic data, without secrets", support_bundle},
    {"cleanup", "with mk stopped: kill this node's pods and release their resources", cleanup},
    {"leave", "with mk stopped: give up this machine's membership, and keep its volumes", leave},
    {"stop-pods", "with mk stopped: terminate this node's pods gracefully", stop_pods},
    {"crictl", "inspect this node's containers with crictl", crictl},
    {"completion", "print a shell completion script", completion, "bash, zsh"},
    {"version", "print the version and the commit it was built from", version},
};

// What k3s' users type: "etcd-snapshot save", "ctr images import FILE".
std::vector<std::string> own_words(std::vector<std::string> words) {
  if (words[0] == "etcd-snapshot") words[0] = "snapshot";
  if (words[0] == "check-config") words[0] = "check";
  const bool images = words.size() > 2 && (words[1] == "images" || words[1] == "image" || words[1] == "i");
  if (words[0] != "ctr" || !images || (words[2] != "import" && words[2] != "ls" && words[2] != "list"))
    return words;
  words.erase(words.begin());
  words[0] = "images";
  if (words[1] == "ls") words[1] = "list";
  return words;
}

int usage(std::FILE* where) {
  std::fputs("mk: a Kubernetes cluster in one executable\n\n", where);
  for (const Verb& verb : kVerbs) {
    std::fprintf(where, "  mk %-15s %s\n", verb.name, verb.help);
    if (verb.subcommands != nullptr) std::fprintf(where, "%21s(%s)\n", "", verb.subcommands);
  }
  std::fputs("\n`mk COMMAND --help` explains a command and its flags.\n", where);
  return where == stdout ? 0 : 2;
}

}  // namespace

std::vector<std::string> verb_names() {
  std::vector<std::string> out;
  for (const Verb& verb : kVerbs) out.emplace_back(verb.name);
  return out;
}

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
  if (arguments.size() < 2) return usage(stderr);
  const std::vector<std::string> words = own_words({arguments.begin() + 1, arguments.end()});
  const std::string& name = words[0];
  if (name == "gateway" && words.size() == 2) gateway::run_front(words[1]);  // started by a node
  for (const rt::SandboxedProgram* program : node::sandboxed_programs())
    if (name == program->sandbox.name && words.size() == 1) rt::run_sandboxed(*program);
  if (name == "help" || name == "--help" || name == "-h") return usage(stdout);
  if (name == "--version") return version({words.begin() + 1, words.end()});
  for (const Verb& verb : kVerbs) {
    if (name == verb.name) return verb.run({words.begin() + 1, words.end()});
  }
  std::fprintf(stderr, "mk: unknown command \"%s\"\n", name.c_str());
  return usage(stderr);
}

}  // namespace mk::cmd
