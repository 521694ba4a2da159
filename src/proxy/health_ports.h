#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "mk/net/server.h"
#include "mk/rt/group.h"
#include "model.h"

namespace mk::proxy {

// The healthCheckNodePort of Services whose traffic stays on the node that it reaches: load balancers in
// front of the cluster ask there whether this node has a pod of the Service. For everyone, as with
// kube-proxy.
class HealthPorts {
 public:
  HealthPorts(rt::Loop& loop, rt::Clock& clock, std::string address)
      : loop_(loop), clock_(clock), address_(std::move(address)), closing_(loop.executor()) {}

  // What a Service, which may be gone, wants now; `ports`: as read_service has them.
  void update(const api::Key& key, const api::Object& service, const std::vector<ServicePort>& ports);
  // Call this after each attempt to write the rules. A port opens only then, because the rules keep it from
  // unpublished addresses. While they cannot be written, load balancers are told to use other nodes.
  void set_proxy_healthy(bool healthy);
  // The Services whose ports could not be opened. After update(), they are tried again.
  const std::set<std::string>& unserved() const { return unserved_; }
  rt::Task<> stop();

 private:
  struct Door {
    std::unique_ptr<net::HttpServer> server;  // null until it is open
    int port = 0;
    std::size_t endpoints = 0;  // of this node, ready
  };

  void open(const api::Key& key, Door& door);
  void close(const std::string& service);
  rt::Task<> answer(std::shared_ptr<net::Exchange> exchange, api::Key service) const;

  rt::Loop& loop_;
  rt::Clock& clock_;
  std::string address_;
  std::map<std::string, Door> doors_;  // by Service
  std::set<api::Key> waiting_;         // for the rules
  std::set<std::string> unserved_;
  bool proxy_healthy_ = true;
  rt::Group closing_;
};

}  // namespace mk::proxy
