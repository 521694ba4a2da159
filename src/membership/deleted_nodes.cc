#include "deleted_nodes.h"

#include <algorithm>

#include "mk/api/resource.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"

namespace mk::membership {
namespace {

constexpr Log kLog("node");
// A running server is removed only as the direct result of a deletion, never long after it.
constexpr auto kDeletionIsRecent = std::chrono::seconds(10);
constexpr auto kUnreachableBeforeRemoval = std::chrono::seconds(30);
constexpr auto kDeletedTogether = std::chrono::seconds(60);

client::ListOptions only_claims() {
  client::ListOptions out;
  out.field_selector = std::string("type=") + apiserver::kNodeClaimType;
  return out;
}

}  // namespace

DeletedNodes::DeletedNodes(instance::Process& process, client::Client& admin, ServerGroup& servers,
                           std::string own_name, rt::Group& group)
    : clock_(*process.clock),
      admin_(admin),
      servers_(servers),
      own_name_(std::move(own_name)),
      nodes_(admin, clock_, *process.random, api::resources::kNodes, "", {}),
      claims_(admin, clock_, *process.random, api::resources::kSecrets, "kube-system", only_claims()) {
  const auto enqueue = [this](std::string_view name) -> Pending& {
    ++changes_;
    changed_.notify_all();
    return pending_[std::string(name)] = Pending();
  };
  nodes_.on_change([this, enqueue](const api::Object& before, const api::Object& after) {
    if (!before) {
      enqueue(after.name());
      deleted_together_.erase(std::string(after.name()));
    }
    if (!after) {
      enqueue(before.name()).deleted_at = clock_.mono();
      note_deletion(std::string(before.name()));
    }
  });
  claims_.on_change([enqueue](const api::Object&, const api::Object& after) {
    if (const auto name = apiserver::read_node_claim(after).name; !name.empty()) enqueue(name);
  });
  nodes_.start(group);
  claims_.start(group);
  group.spawn("react to deleted nodes", run());
}

// A server that is no member counts as running, because the leader may have removed it already.
void DeletedNodes::note_deletion(const std::string& name) {
  const auto server = apiserver::read_node_claim(claims_.get(apiserver::node_claim_key(name))).server;
  if (server == 0) return;
  const auto member = servers_.find(server);
  if (member && !member->reachable) return;
  const auto now = clock_.mono();
  if (member && running_deleted_at_ && now - *running_deleted_at_ < kDeletedTogether)
    deleted_together_.insert(name);
  running_deleted_at_ = now;
}

std::vector<Finding> DeletedNodes::findings() const {
  std::vector<Finding> out;
  for (const api::Object secret : claims_.all()) {
    const auto claim = apiserver::read_node_claim(secret);
    if (!claim.held || !servers_.find(claim.server)) continue;
    out.push_back(
        {"server " + claim.name, "RemovalHeld",
         "its Node was deleted together with that of another running server, so it stays a member",
         Advice::decision({AdviceStep::on_cluster("mk node remove {}", {claim.name})},
                          "if it is to leave; otherwise restart mk there, which creates the Node again")});
  }
  return out;
}

rt::Task<> DeletedNodes::run() {
  co_await nodes_.wait_synced();
  co_await claims_.wait_synced();
  for (;;) {
    while (pending_.empty()) co_await changed_.wait();
    const std::uint64_t at_start = changes_;
    // Handlers only add or reset entries, so the iterator stays valid.
    for (auto each = pending_.begin(); each != pending_.end();) {
      const std::uint64_t before = changes_;
      const auto progress = co_await reconcile(each->first, each->second);
      if (!progress.ok())
        kLog.debug("cannot reconcile a node's claim, will retry", "node", each->first, "error",
                   progress.error().message());
      const bool done = progress.ok() && *progress == Progress::kDone && before == changes_;
      each = done ? pending_.erase(each) : std::next(each);
    }
    if (at_start == changes_) co_await rt::race(changed_.wait(), clock_.sleep_for(std::chrono::seconds(2)));
  }
}

rt::Task<Result<DeletedNodes::Progress>> DeletedNodes::reconcile(std::string name, Pending& pending) {
  const api::Key node_key("", name), claim_key = apiserver::node_claim_key(name);
  const api::Object secret = claims_.get(claim_key);
  if (!secret) co_return Progress::kDone;
  auto claim = apiserver::read_node_claim(secret);
  const bool exists = static_cast<bool>(nodes_.get(node_key));
  const bool was_held = claim.held;
  if (claim.server == servers_.self().id && name != own_name_) {
    claim.server = 0;  // this server was renamed, so deleting its former Node must not remove it
  } else {
    const bool settled = exists ? claim.registered && !claim.held
                                : claim.held || !claim.registered || !servers_.find(claim.server);
    if (settled) co_return Progress::kDone;
    if (!servers_.is_leading()) {
      pending.unreachable_since.reset();
      co_return Progress::kLater;
    }
    // The two caches may be of different ages.
    const auto node = co_await admin_.get(api::resources::kNodes, node_key);
    if (!node.ok() && !node.error().is(Reason::kNotFound)) co_return node.error();
    if (node.ok() != exists) co_return Progress::kLater;
    claim.registered = true;
    claim.held = !exists && deleted_together_.contains(name);
  }
  if (exists || claim.server == 0 || claim.held) {
    api::Object changed = apiserver::with_node_claim(secret, claim);
    MK_CO_TRY(
        co_await admin_.update(api::resources::kSecrets, std::move(changed), "", client::WriteOptions()));
    if (claim.held && !was_held)
      kLog.warn("the Nodes of several running servers were deleted together, so this server stays a member",
                "node", name, "to_remove_it", "mk node remove " + name);
    co_return Progress::kDone;
  }
  if (const auto allowed = check_removal(claim.server, pending); !allowed.ok()) {
    if (!std::exchange(pending.reported, true))
      kLog.warn("the server of a deleted node stays a member", "node", name, "why",
                allowed.error().message());
    co_return Progress::kLater;
  }
  kLog.info("removing the server of a deleted node from the cluster", "node", name, "id", claim.server);
  MK_CO_TRY(co_await servers_.remove(claim.server));
  co_return Progress::kDone;
}

Result<void> DeletedNodes::check_removal(std::uint64_t server, Pending& pending) const {
  const auto member = servers_.find(server);
  const auto now = clock_.mono();
  if (!member || member->reachable)
    pending.unreachable_since.reset();
  else if (!pending.unreachable_since)
    pending.unreachable_since = now;

  auto allowed = check_quorum_without(servers_.list(), server);
  for (const api::Object secret : claims_.all()) {
    const auto other = apiserver::read_node_claim(secret);
    if (other.server == server && nodes_.get(api::Key("", other.name)))
      allowed = Error(Reason::kConflict, "it also has the node " + other.name);
  }
  if (!allowed.ok()) {
    pending.deleted_at.reset();
    return allowed;
  }
  if (pending.deleted_at && now - *pending.deleted_at < kDeletionIsRecent) return ok();
  if (pending.unreachable_since && now - *pending.unreachable_since >= kUnreachableBeforeRemoval) return ok();
  return Error(Reason::kConflict, "it is removed once it has been unreachable for 30 seconds");
}

}  // namespace mk::membership
