#include "front/node_tunnels.h"

namespace mk::apiserver {
namespace {

constexpr rt::Duration kNextComes = std::chrono::seconds(30);  // after one was used or broke

// The node sends nothing before it is asked: this ends when it is gone.
rt::Task<> until_closed(std::shared_ptr<net::RawStream> stream) {
  (void)co_await stream->read_some(1);
}

}  // namespace

rt::Task<> NodeTunnels::until_taken(std::shared_ptr<Tunnel> tunnel) {
  while (!tunnel->used_by) co_await tunnel->taken.wait();
}

rt::Task<> NodeTunnels::keep(std::string name, std::shared_ptr<net::RawStream> stream) {
  auto& known = nodes_[name];
  if (!known) known = std::make_shared<Node>();
  const auto node = known;
  const auto tunnel = std::make_shared<Tunnel>();
  node->waiting.push_back(tunnel);
  node->arrived.notify_one();
  const Place place(*this, *node, tunnel);
  co_await rt::race(until_closed(stream), until_taken(tunnel));
  if (!tunnel->used_by) co_return;
  if (!(co_await stream->write_all("\n")).ok()) co_return;  // the node connects to its kubelet now
  co_await net::join_streams(std::move(stream), std::move(tunnel->used_by));
}

// Also when its request is cancelled.
NodeTunnels::Place::~Place() {
  if (node_.waiting.remove(tunnel_) == 0) return;
  node_.last = tunnels_.clock_.mono();
  node_.broken = true;
}

bool NodeTunnels::has(const std::string& node) const {
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return false;
  return !found->second->waiting.empty() || clock_.mono() - found->second->last < kNextComes;
}

bool NodeTunnels::is_intact(const std::string& node) const {
  if (!has(node)) return false;
  const Node& known = *nodes_.at(node);
  return !known.waiting.empty() || !known.broken;
}

void NodeTunnels::forget(const std::string& node) {
  if (!is_intact(node)) nodes_.erase(node);
}

rt::Task<Result<int>> NodeTunnels::connect(std::string name) {
  const auto found = nodes_.find(name);
  if (found == nodes_.end())
    co_return Error(Reason::kServiceUnavailable, "node " + name + " has no connection to this server");
  const auto node = found->second;
  while (node->waiting.empty()) co_await node->arrived.wait();
  MK_CO_ASSIGN(auto connection, net::connect_locally(co_await rt::this_executor()));
  const auto tunnel = node->waiting.front();
  node->waiting.pop_front();
  node->last = clock_.mono();
  node->broken = false;
  tunnel->used_by = std::move(connection.stream);
  tunnel->taken.notify_all();
  co_return connection.socket;
}

}  // namespace mk::apiserver
