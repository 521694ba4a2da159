#include "dnsendpoints/node_hosts_controller.h"

#include <set>

#include "kit/objects.h"
#include "mk/base/ip.h"

namespace mk::controller {
namespace {

api::Key node_hosts_key() {
  return {"kube-system", "mk-node-hosts"};
}

// A node writes its own status, so only its authenticated name and one valid address of each family are used.
std::string hosts_file(const api::Objects& nodes) {
  std::set<std::string> lines;
  for (const api::Object& node : nodes) {
    std::set<IpFamily> families;
    for (const auto entry : corev1::Node(node).status().addresses()) {
      const auto address = IpAddress::parse(entry.address());
      if (address && entry.type() == corev1::NodeAddressType::kInternalIp &&
          families.insert(address->family()).second)
        lines.insert(address->str() + " " + std::string(node.name()) + "\n");
    }
  }
  std::string out;
  for (const std::string& line : lines) out += line;
  return out;
}

}  // namespace

NodeHostsController::NodeHostsController(Context& context_)
    : Controller(context_, "node-hosts-controller", 1),
      nodes_(watch(api::resources::kNodes,
                   [this](const api::Object& before, const api::Object& after) {
                     if (!unchanged<corev1::Node>(before, after,
                                                  [](auto node) { return node.status().addresses().json(); }))
                       enqueue_batched(node_hosts_key(), std::ssize(nodes_));
                     return Keys();
                   })),
      maps_(watch_named(api::resources::kConfigMaps, node_hosts_key().name,
                        [](const api::Object&, const api::Object&) { return Keys{node_hosts_key()}; })) {}

rt::Task<Result<void>> NodeHostsController::reconcile(api::Key key) {
  const std::string text = hosts_file(nodes_.all());
  const api::Object found = maps_.get(key);
  if (found ? corev1::ConfigMap(found).data()["NodeHosts"] == text : text.empty()) co_return ok();
  api::Draft<corev1::ConfigMap> map(found);
  map.set_kind();
  map.metadata().name().set(key.name);
  map.data()["NodeHosts"].set(text);
  const api::Object wanted = map.finish();
  const auto& maps = api::resources::kConfigMaps;
  const auto written =
      co_await (found ? client().update(maps, wanted, "", {}) : client().create(maps, key.ns, wanted, {}));
  // If the ConfigMap exists already, the informer is about to deliver it.
  if (!written.ok() && !written.error().is(Reason::kAlreadyExists)) co_return written.error();
  co_return ok();
}

}  // namespace mk::controller
