#include "twin.h"

#include <algorithm>

#include "mk/api/nodes.h"
#include "mk/api/resource.h"

namespace mk::node {
namespace {

constexpr int kLooks = 15;  // seconds; kubelets renew their leases every ten

}  // namespace

rt::Task<Result<void>> check_no_twin(instance::Process& process, client::Client& client, api::Object known,
                                     std::vector<std::string> addresses) {
  const std::string elsewhere(known ? api::node_address(known.json(), "InternalIP") : "");
  if (elsewhere.empty() || std::find(addresses.begin(), addresses.end(), elsewhere) != addresses.end())
    co_return ok();
  const std::string node(known.name());
  std::string first;
  for (int look = 0; look <= kLooks; ++look) {
    if (look > 0) co_await process.clock->sleep_for(std::chrono::seconds(1));
    api::Key lease("kube-node-lease", node);
    const auto found = co_await client.get(api::resources::kLeases, std::move(lease));
    if (!found.ok()) continue;
    const std::string renewed(api::str(found->json(), "spec.renewTime"));
    if (first.empty()) first = renewed;
    if (renewed != first)
      co_return Error(Reason::kConflict, "another machine, " + elsewhere + ", runs as node " + node +
                                             " already: was its disk or card cloned? Run `mk leave` on this "
                                             "machine, and give it a name of its own with --node-name");
  }
  co_return ok();
}

}  // namespace mk::node
