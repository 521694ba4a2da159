#include "api_options.h"

#include "mk/base/version.h"
#include "mk/compat/helm.h"
#include "mk/compat/k3s_inputs.h"
#include "mk/compat/longhorn.h"
#include "mk/instance/disabled.h"

namespace mk::node {

Result<void> read_api_arguments(const instance::Options& options, apiserver::AuditOptions& audit,
                                apiserver::AccessOptions& access) {
  access.admission.is_gateway_disabled = instance::is_gateway_disabled(options);
  return apiserver::read_arguments(
      options.kube_apiserver_arg, audit, access,
      options.cis() ? apiserver::Defaults::kCisBenchmark : apiserver::Defaults::kKubernetes);
}

apiserver::ServerOptions api_options(const instance::Options& options,
                                     const instance::NetworkSettings& network) {
  apiserver::ServerOptions out;
  out.static_dir = options.paths().static_files();
  out.bind_address = options.bind_address;
  out.port = options.https_listen_port;
  out.memory_limit = options.memory_limit;
  out.list_limits = api::ListLimits::parse(options.list_limit).value();  // the settings have checked it
  out.memory_meter = make_memory_meter();
  out.cluster_cidr = network.cluster;
  out.service_cidr = network.service;
  out.cluster_dns = network.cluster_dns;
  out.creates_dns_service = !instance::is_disabled(options, "coredns");
  out.cluster_domain = options.cluster_domain;
  out.node_port_first = network.node_port_first;
  out.node_port_last = network.node_port_last;
  out.version = kVersion;
  out.extra_warnings = [&options](const api::Object& object) {
    std::vector<std::string> warnings;
    if (object.kind() == "Deployment") warnings = compat::longhorn_warnings(object);
    for (const compat::K3sUse& each : compat::k3s_uses_without_effect(object))
      if (each.input->component.empty() ||
          !instance::is_disabled(options, std::string(each.input->component)))
        warnings.push_back(each.message());
    return warnings;
  };
  out.hides_placeholders_from = compat::is_helm;
  out.is_copy = options.is_copy;
  out.read_access = [&options]() -> Result<apiserver::AccessOptions> {
    apiserver::AuditOptions audit;
    apiserver::AccessOptions access;
    MK_TRY(read_api_arguments(options, audit, access));
    return access;
  };
  return out;
}

}  // namespace mk::node
