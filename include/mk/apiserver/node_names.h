#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mk/client/client.h"
#include "mk/rt/clock.h"

// Which machine a node's name belongs to, and which machines are shut out. Two kinds of Secret in kube-system
// keep it. NAME.node-password.mk has the hash of the password of the machine that has the name, and a
// server's id if it is one, and whether its Node has existed. NAME.node-removed.mk has the hash of the
// password of a machine that was removed, and until when the certificates that it may have would be good.
namespace mk::apiserver {

// Of a certificate that a node gets.
inline constexpr std::int64_t kNodeCertificateLife = std::int64_t{365} * 86400;

struct NodeClaim {
  NodeClaim(std::string name_, std::string password_)
      : name(std::move(name_)), password(std::move(password_)) {}
  std::string name, password;
  std::uint64_t server = 0;            // who asks is this server, not an agent
  std::vector<std::uint64_t> servers;  // that the cluster has now
};

inline constexpr const char* kNodeClaimType = "mk.io/node-password";

struct StoredNodeClaim {
  std::string name;          // of the node; empty if the Secret is absent or is not a claim
  std::uint64_t server = 0;  // 0: an agent
  bool registered = false;   // the Node has existed since the claim, so its absence means a deletion
  bool held = false;         // the Node was deleted with those of other running servers, so its server stays
};
api::Key node_claim_key(const std::string& node);
api::Key node_removal_key(const std::string& node);
std::string removed_node_of(const api::Object& secret);           // "" unless it records a removal
std::int64_t refuses_until(const api::JsonObject& removal_data);  // seconds since the epoch
StoredNodeClaim read_node_claim(const api::Object& secret);
api::Object with_node_claim(const api::Object& secret, const StoredNodeClaim& claim);

class NodeNames {
 public:
  // `admin` may do everything.
  NodeNames(client::Client& admin, rt::Clock& clock) : admin_(admin), clock_(clock) {}

  // The name belongs to the first machine that claims it, until its Node is deleted. A server also gets the
  // name of a server that is gone, and takes its own back from an agent. kForbidden: another machine's, or
  // this one was removed; the message says what to do.
  rt::Task<Result<void>> claim(NodeClaim claim);
  // Of a server that is no node any more: an agent beside it may have the name.
  rt::Task<Result<void>> release(std::string name, std::uint64_t server);
  // Deletes the Node and shuts its machine out: no server takes its certificates or its password any more.
  // Not of a server that the cluster has now.
  rt::Task<Result<void>> remove(std::string name, std::vector<std::uint64_t> servers);
  // Marks the volumes of that name as those of an earlier machine. `was_used` false: no such machine is on
  // record.
  rt::Task<Result<void>> withhold_volumes(std::string name, bool was_used = true);
  // Writes one of the two kinds of Secret.
  rt::Task<Result<void>> keep(std::string name, api::JsonObject data, bool replace, std::string version = "");

 private:
  rt::Task<Result<bool>> may_take(api::Object claimed, NodeClaim claim);
  rt::Task<Result<void>> shut_out(std::string name, std::string hash);
  rt::Task<Result<api::Object>> find(std::string name);

  client::Client& admin_;
  rt::Clock& clock_;
};

}  // namespace mk::apiserver
