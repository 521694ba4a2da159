#include "controller_options.h"

#include "cluster_network.h"
#include "mk/instance/disabled.h"
#include "mk/podnetwork/pod_network.h"
#include "worker.h"

namespace mk::node {

controller::ManagerOptions controller_options(const instance::Options& options,
                                              const instance::NetworkSettings& network) {
  controller::ManagerOptions out;
  out.cis_profile = options.cis();
  out.cluster_cidr = network.cluster;
  out.service_cidr = network.service;
  out.cluster_domain = options.cluster_domain;
  out.load_balancer_pool = network.load_balancer_pool;
  if (options.flannel_backend == podnetwork::kNetworkPlugins) out.node_dns_port = kNodeDnsPort;
  out.has_foreign_proxy = ClusterNetwork::of(options).has_foreign_proxy;
  out.service_lb = !instance::is_disabled(options, "servicelb");
  out.local_storage = !instance::is_disabled(options, "local-storage");
  out.helm_charts = !options.disable_helm_controller;
  out.helm_job_image = options.helm_job_image;
  out.system_default_registry = options.system_default_registry;
  if (instance::binds_one_address(options)) out.api_address = options.bind_address;
  out.api_port = options.https_listen_port;
  return out;
}

}  // namespace mk::node
