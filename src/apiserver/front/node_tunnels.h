#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>

#include "mk/net/client.h"
#include "mk/rt/clock.h"
#include "mk/rt/event.h"

namespace mk::apiserver {

// Connections that nodes have opened to this server, for what it wants of their kubelets: it cannot open one
// itself to a node behind NAT, or behind a firewall. Each is used once, and the node opens the next.
class NodeTunnels {
 public:
  explicit NodeTunnels(rt::Clock& clock) : clock_(clock) {}

  // Keeps the stream until it is used up or the node closes it.
  rt::Task<> keep(std::string node, std::shared_ptr<net::RawStream> stream);
  // The node has one open, or used to a moment ago.
  bool has(const std::string& node) const;
  // The node has one open, or is replacing one that this server has used.
  bool is_intact(const std::string& node) const;
  // Stops waiting for the replacement of a broken tunnel.
  void forget(const std::string& node);
  // A socket that leads to the node's kubelet. Waits for a tunnel while there is none.
  rt::Task<Result<int>> connect(std::string node);

 private:
  struct Tunnel {
    std::unique_ptr<net::RawStream> used_by;  // none: it waits
    rt::Event taken;
  };
  struct Node {
    std::list<std::shared_ptr<Tunnel>> waiting;
    rt::MonoTime last{};  // when one was there
    bool broken = false;  // the last one was closed before its use
    rt::Event arrived;
  };
  class Place {  // of a tunnel that waits
   public:
    Place(NodeTunnels& tunnels, Node& node, std::shared_ptr<Tunnel> tunnel)
        : tunnels_(tunnels), node_(node), tunnel_(std::move(tunnel)) {}
    ~Place();
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;

   private:
    NodeTunnels& tunnels_;
    Node& node_;
    std::shared_ptr<Tunnel> tunnel_;
  };
  static rt::Task<> until_taken(std::shared_ptr<Tunnel> tunnel);

  rt::Clock& clock_;
  std::map<std::string, std::shared_ptr<Node>> nodes_;
};

}  // namespace mk::apiserver
