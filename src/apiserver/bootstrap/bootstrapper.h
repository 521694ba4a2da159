#pragma once

#include <map>
#include <set>
#include <unordered_set>

#include "mk/base/ip.h"
#include "registry/registry.h"

namespace mk::apiserver {

struct BootstrapOptions {
  std::vector<IpRange> service_cidr;   // one of each family that Services have
  std::vector<std::string> addresses;  // of the servers, sorted: endpoints of the kubernetes Service
  std::set<std::string> unready;       // those of them that get no connections
  int port = 6443;
  std::set<std::string> peer_ports;  // of the servers; published so that no Service gets rules for them
  std::map<std::string, std::string> agent_settings;  // labels of these endpoints
  std::vector<std::string> cluster_dns;  // addresses of the Service kube-dns; none: it is not made
  std::unordered_set<std::string> cron_jobs_in_utc;  // see cron_time_zones.h
};

// What every cluster has and no option changes: bootstrap_objects() and bootstrap_policy(). To read them
// takes milliseconds.
struct DefaultObjects {
  std::vector<api::Json> objects, policy;
};
DefaultObjects read_default_objects();

// Writes what every cluster has and puts back what is missing: namespaces, default RBAC policy, priority
// classes, the kubernetes Service with its endpoints, the Service kube-dns. Runs at each start; writes
// nothing when all is there.
rt::Task<Result<void>> bootstrap(Registry& registry, BootstrapOptions options, DefaultObjects defaults);

// Writes only the Endpoints and the EndpointSlice of the kubernetes Service.
rt::Task<Result<void>> put_api_endpoints(Registry& registry, BootstrapOptions options);

}  // namespace mk::apiserver
