#pragma once

#include <string>
#include <vector>

#include "mk/pki/kubeconfig.h"

namespace mk::kubectl {

// The command line client, as `kubectl` behaves: arguments without the program's name in, exit code out.
// Results go to standard output, errors to standard error.
int run_kubectl(std::vector<std::string> arguments);

bool has_command(const std::string& word);  // "get"

// Fails with advice if this user may not read the kubeconfig that a server has written.
Result<void> check_server_kubeconfig_readable(const std::string& path);

// The cluster that kubectl would speak to, and its credentials: by this file and context, or ("") by those
// that the environment and the user's folder name. kNotFound if none names a cluster.
Result<pki::Kubeconfig> find_cluster(const std::string& kubeconfig, const std::string& context);

// The file that kubectl reads without --kubeconfig; "" if it reads none, or merges several.
std::string default_kubeconfig();

}  // namespace mk::kubectl
