#pragma once

#include "facts.h"
#include "mk/policyrules/policy.h"

namespace mk::doctor {

// The NetworkPolicies of the cluster, as a node reads them. Each namespace is read once, at its first use.
class IngressPolicies {
 public:
  using Admits = std::function<bool(const policyrules::Rule& rule)>;

  explicit IngressPolicies(const Cluster& cluster) : cluster_(cluster) {}

  // The policies that isolate the pod, or none if one of their rules admits the connection.
  std::vector<Object> blocking(const Object& pod, const Admits& admits);

 private:
  const Cluster& cluster_;
  std::map<std::string, std::vector<std::pair<Object, policyrules::Policy>>, std::less<>> by_namespace_;
};

// The pod is on the host's network, or its node enforces no policies.
bool ignores_policies(const Cluster& cluster, corev1::Pod pod);
Names names_of(const std::vector<Object>& policies);

}  // namespace mk::doctor
