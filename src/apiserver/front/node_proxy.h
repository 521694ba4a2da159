#pragma once

#include <map>
#include <memory>
#include <string>

#include "cacher/cacher.h"
#include "front/endpoint_proxy.h"
#include "front/node_tunnels.h"
#include "http/call.h"
#include "mk/apiserver/server.h"
#include "mk/net/client.h"

namespace mk::apiserver {

// The way to the nodes: logs, exec, attach and port-forward of pods, and the proxies. To kubelets the API
// server presents its own client certificate; who may do what has been decided before.
class NodeProxy {
 public:
  NodeProxy(rt::Loop& loop, rt::Clock& clock, Cacher& cacher, const Certificates& certificates);
  ~NodeProxy();

  // True if this call is one of ours.
  static bool handles(const RequestInfo& info);
  rt::Task<> handle(Call& call);
  void set_certificates(const Certificates& certificates);
  // POST /v1-mk/tunnel, with a node's certificate: the node offers a way to its kubelet. Refused with
  // kConflict while this server has one by itself.
  static bool is_tunnel(const RequestInfo& info) { return info.path == "/v1-mk/tunnel"; }
  rt::Task<> accept_tunnel(Call& call);
  // The client for a node's kubelet; lives as long as this.
  Result<net::HttpClient*> kubelet_of(const std::string& node);
  void set_own_kubelet(std::string node, net::Dial dial) {
    own_node_ = std::move(node), dial_own_ = std::move(dial);
  }
  // From now on, this server connects only to its own node and to those that renew their Lease here.
  void avoid_silent_nodes() { avoids_until_ = cacher_.store().revision(); }

 private:
  struct Target {
    net::HttpClient* kubelet = nullptr;
    std::string path;    // with query
    std::string prefix;  // of links; "": they stay
  };
  Result<Target> target(const Call& call);
  Result<net::HttpClient*> direct_client(const std::string& node);
  Result<net::HttpClient*> make_client(const std::string& node, const std::string& url, net::Dial dial);
  rt::Task<bool> reaches(std::string node);
  bool means_endpoint(const RequestInfo& info) const;
  Result<std::string> pod_path(const Call& call, const api::Object& pod) const;

  rt::Loop& loop_;
  rt::Clock& clock_;
  Cacher& cacher_;
  pki::KeyPair client_;
  std::string ca_pem_, own_node_;
  net::Dial dial_own_;
  std::optional<store::Revision> avoids_until_;
  std::map<std::string, std::unique_ptr<net::HttpClient>> kubelets_;  // by node and the way to it
  EndpointProxy endpoints_;
  NodeTunnels tunnels_;
};

}  // namespace mk::apiserver
