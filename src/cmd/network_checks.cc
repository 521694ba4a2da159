#include "network_checks.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "admin.h"
#include "mk/api/conditions.h"
#include "mk/api/node_annotations.h"
#include "mk/base/strings.h"
#include "progress.h"

namespace mk::cmd {
namespace {

constexpr std::chrono::seconds kNetworkCheckWait{45};

// The names of the Ready nodes, or of those among them that still have the request.
Result<std::vector<std::string>> ready_nodes(const KubeconfigChoice& kubeconfig, bool only_asked) {
  MK_ASSIGN(const api::Json list, ask_server(kubeconfig, Question{"GET", "/api/v1/nodes"}));
  std::vector<std::string> out;
  for (const api::Json& node : api::list(list, "items"))
    if (api::condition_holds(node, "Ready") &&
        (!only_asked || api::object(node, "metadata.annotations").contains(api::kCheckNetwork)))
      out.emplace_back(api::str(node, "metadata.name"));
  return out;
}

}  // namespace

Result<std::vector<std::string>> repeat_network_checks(const KubeconfigChoice& kubeconfig) {
  const api::JsonObject annotations{
      {api::kCheckNetwork, std::to_string(std::chrono::system_clock::now().time_since_epoch().count())}};
  const std::string patch =
      api::to_json(api::JsonObject{{"metadata", api::JsonObject{{"annotations", annotations}}}});
  MK_ASSIGN(std::vector<std::string> waiting, ready_nodes(kubeconfig, false));
  for (const std::string& node : waiting)
    MK_TRY(ask_server(kubeconfig, Question{"PATCH", "/api/v1/nodes/" + node, patch}));
  const auto deadline = std::chrono::steady_clock::now() + kNetworkCheckWait;
  Progress progress("waiting");
  while (!waiting.empty() && std::chrono::steady_clock::now() < deadline) {
    progress.set("waiting for " + join(waiting, ", "));
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
    MK_ASSIGN(waiting, ready_nodes(kubeconfig, true));
  }
  return waiting;
}

}  // namespace mk::cmd
