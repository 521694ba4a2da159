#include "advice.h"
#include "mk/compat/k3s_inputs.h"
#include "rules.h"

namespace mk::doctor {

void examine_corefile(const Cluster& cluster, const Events& /*warnings*/, Report& report) {
  // mk's Service has no selector. With one, the owner runs a DNS server that may read the ConfigMap.
  const Object& service = cluster.find("services", "kube-system", "kube-dns");
  if (!service || !corev1::Service(service).spec().selector().empty()) return;
  for (const Object& map : cluster.all("corefiles"))
    for (const compat::K3sUse& each : compat::k3s_uses_without_effect(map))
      report.add({"configmap " + map.key().str(), "K3sInputIgnored",
                  "it has no effect: " + std::string(each.input->advice),
                  inspect(kubectl_in(map.ns(), "get configmap coredns -o yaml"),
                          "delete it once its directives are moved")});
}

}  // namespace mk::doctor
