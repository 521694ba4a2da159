#include "mk/kubectl/kubectl.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "mk/base/files.h"
#include "mk/base/user_directories.h"
#include "mk/cmd/verbs.h"
#include "mk/instance/options.h"

namespace mk::cmd {
namespace {

// Does anything lead kubectl to a cluster? Without, it tries one on localhost:8080, as everywhere.
bool names_a_cluster(const std::vector<std::string>& arguments) {
  const char* home = std::getenv("HOME");
  const std::string own = std::string(home == nullptr ? "" : home) + "/.kube/config";
  return std::getenv("KUBECONFIG") != nullptr || std::getenv("KUBERNETES_SERVICE_HOST") != nullptr ||
         file_exists(own) || file_exists(instance::Options().write_kubeconfig) ||
         file_exists(user_config_directory() + "/mk.yaml") ||
         std::any_of(arguments.begin(), arguments.end(), [](const std::string& argument) {
           return argument == "-s" || argument.starts_with("--server") ||
                  argument.starts_with("--kubeconfig");
         });
}

}  // namespace

// `mk kubectl --data-dir D ...` asks the server of that data directory; all else is kubectl's own.
int kubectl(std::vector<std::string> arguments) {
  if (arguments.size() > 1 && arguments[0] == "--data-dir") {
    instance::Options options;
    options.data_dir = arguments[1];
    arguments[0] = "--kubeconfig";
    arguments[1] = options.paths().admin_kubeconfig();
  }
  const bool lost = !names_a_cluster(arguments);
  const int code = mk::kubectl::run_kubectl(std::move(arguments));
  if (code != 0 && lost)
    std::fputs(
        "mk kubectl: no kubeconfig found: a server has one in /etc/mk/mk.yaml; --kubeconfig, --data-dir or "
        "the variable KUBECONFIG select another\n",
        stderr);
  return code;
}

}  // namespace mk::cmd
