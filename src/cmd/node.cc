#include <cstdio>

#include "admin.h"
#include "mk/cmd/verbs.h"
#include "rotate_tokens.h"
#include "usage.h"

// `mk node remove`: shuts a machine out.
namespace mk::cmd {

int nodes(std::vector<std::string> arguments) {
  AdminFlags flags;
  bool lost = false;
  flags.flags().boolean("lost", lost,
                        "also rotate the join tokens, in case the machine's disk is lost or stolen");
  const Invocation call = read_invocation("node", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  const KubeconfigChoice kubeconfig = flags.kubeconfig();
  const auto removed = ask_server(kubeconfig, Question{"DELETE", "/mk/v1/nodes/" + call.operands[0]});
  if (!removed.ok()) return fail("node", removed.error());
  std::printf("removed %s; its certificates are no longer accepted\n", call.operands[0].c_str());
  if (lost) return rotate_tokens(kubeconfig, true, true, "");
  std::puts("The machine may still hold a join token: if the machine is lost, run `mk token rotate` too.");
  return 0;
}

}  // namespace mk::cmd
