#include "cluster_versions.h"

#include <fmt/format.h>

#include "mk/api/resource.h"
#include "mk/base/version.h"

namespace mk::credentials {

rt::Task<Result<void>> check_cluster_versions(client::Client& admin, ListServerVersions servers,
                                              std::string change) {
  MK_CO_ASSIGN(const auto nodes, co_await admin.list(api::resources::kNodes, "", client::ListOptions()));
  for (const auto& node : nodes.items) {
    const auto version = api::str(node.json(), "status.nodeInfo.kubeletVersion");
    if (!version.empty() && version != kVersion)
      co_return Error(Reason::kConflict, "node " + std::string(node.name()) + " runs " +
                                             std::string(version) + "; " + change + " when all nodes run " +
                                             std::string(kVersion));
  }
  // A server with --disable-agent has no Node. One that is down must not prevent the retirement of a leaked
  // key.
  for (const auto& [address, version] : servers())
    if (version != kVersion)
      co_return Error(Reason::kConflict,
                      fmt::format("the server at {} runs {}; {} when all servers run {}", address,
                                  version.empty() ? "an earlier release" : version, change, kVersion));
  co_return ok();
}

}  // namespace mk::credentials
