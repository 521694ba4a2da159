#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "mk/instance/process.h"
#include "mk/net/client.h"
#include "mk/rt/group.h"

namespace mk::node {

// Lets servers reach this machine's kubelet that cannot connect to it: a connection is kept open to each, and
// what the server sends through it goes to the kubelet. A server that needs none says so.
class KubeletTunnels {
 public:
  struct Kubelet {
    std::function<bool()> runs;
    std::function<std::string()> address;
    int port = 0;
  };

  // `connection`: how servers are spoken to; its URL is not used.
  KubeletTunnels(instance::Process& process, net::ClientOptions connection, Kubelet kubelet,
                 int heartbeat_seconds)
      : process_(process),
        connection_(std::move(connection)),
        kubelet_(std::move(kubelet)),
        heartbeat_seconds_(heartbeat_seconds) {}

  void set_servers(const std::vector<std::string>& urls);
  void set_certificates(pki::KeyPair own, std::string ca_pem) {
    connection_.client_certificate = std::move(own);
    connection_.ca_pem = std::move(ca_pem);
  }
  rt::Task<> stop() { return group_.stop(); }

 private:
  rt::Task<> offer_always(std::string url);
  rt::Task<rt::Duration> offer(std::string url);
  rt::Task<> lead_to_kubelet(std::shared_ptr<net::RawStream> stream);

  instance::Process& process_;
  net::ClientOptions connection_;
  const Kubelet kubelet_;
  const int heartbeat_seconds_;
  std::set<std::string> servers_, offered_;  // URLs: that there are, and that have a task
  rt::Group group_{process_.loop.executor()};
};

}  // namespace mk::node
