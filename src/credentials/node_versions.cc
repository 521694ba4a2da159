#include "node_versions.h"

#include "mk/api/resource.h"
#include "mk/base/version.h"

namespace mk::credentials {

rt::Task<Result<void>> check_node_versions(client::Client& admin, std::string change) {
  MK_CO_ASSIGN(const auto nodes, co_await admin.list(api::resources::kNodes, "", client::ListOptions()));
  for (const auto& node : nodes.items) {
    const auto version = api::str(node.json(), "status.nodeInfo.kubeletVersion");
    if (!version.empty() && version != kVersion)
      co_return Error(Reason::kConflict, "node " + std::string(node.name()) + " runs " +
                                             std::string(version) + "; " + change + " when all nodes run " +
                                             std::string(kVersion));
  }
  co_return ok();
}

}  // namespace mk::credentials
