#pragma once

#include <optional>
#include <set>

#include "kit/controller.h"
#include "nodeipam/cidr_set.h"

namespace mk::controller {

// Gives every node its piece of each of the cluster's pod ranges (spec.podCIDR, spec.podCIDRs). What nodes
// have already is marked first, so that a restart never gives a piece twice. A node that is older than the
// cluster's second range gets a piece of that too, behind its first one, which it keeps.
//
// A deleted Node's machine may still run. Its piece is not given to another node while pods have addresses in
// it, and a node that registers again gets its former piece if that is free.
class NodeIpamController : public Controller {
 public:
  explicit NodeIpamController(Context& context);

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  void node_changed(const api::Object& before, const api::Object& after);
  bool lacks_range(const api::Object& node) const;

  std::vector<IpAddress> stray_addresses(const std::string& node) const;
  std::vector<IpAddress> addresses_in_use(const std::string& except);

  client::Informer &nodes_, &pods_;
  // Names of nodes whose pods may have addresses outside their ranges; nullopt until the pods were searched
  // once.
  std::optional<std::set<std::string>> departed_;
  std::vector<CidrSet> pieces_;  // of each family
  // Ranges that were sent to a node, by its name. A write that failed may still have been stored, so they
  // stay reserved until the cache shows the outcome, and a retry sends the same ones.
  std::map<std::string, std::vector<IpRange>> offered_;
};

}  // namespace mk::controller
