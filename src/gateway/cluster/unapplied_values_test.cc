#include "cluster/unapplied_values.h"

#include <catch2/catch.hpp>
#include "cluster/settings.h"
#include "mk/base/strings.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

struct ChartReading {
  explicit ChartReading(const std::string& values) {
    api::Json chart;
    api::set(chart, "spec.valuesContent", api::text(values));
    std::vector<Diagnostic> findings;
    settings = read_settings({}, api::Object(std::move(chart)), {}, findings);
    for (const Diagnostic& each : findings)
      (each.kind == Diagnostic::Kind::kRefused ? losses : notes) += each.message;
  }

  std::string access(int port, int socket) const {
    if (settings.closed_ports.contains(port)) return "closed";
    for (const ClientLimit& each : settings.chart_limits)
      if (each.port == port) return each.admitted.empty() ? "cluster" : ranges_text(each.admitted);
    return std::to_string(socket);
  }
  std::string summary() const {
    return access(kHttpPort, settings.http_port) + " " + access(kHttpsPort, settings.https_port) +
           (losses.empty() ? "" : " loss");
  }

  Settings settings;
  std::string losses, notes;
};

TEST_CASE("ordinary values of Traefik's chart close no port") {
  const ChartReading read(R"(
deployment: {kind: DaemonSet, replicas: 2, podAnnotations: {prometheus.io/port: "8082"}}
image: {repository: rancher/mirrored-library-traefik, tag: 3.3.6}
global: {systemDefaultRegistry: ""}
globalArguments: [--global.sendanonymoususage=false]
additionalArguments: [--api.insecure, --log.level=DEBUG, --serversTransport.insecureSkipVerify=true, --ping,
  --entrypoints.websecure.transport.respondingTimeouts.readTimeout=0, --providers.kubernetescrd,
  "--entrypoints.web.address=:8000/tcp", --entrypoints.websecure.http.tls=true]
enabled: true
hub: {token: "", tokenMountPath: /etc/secrets}
experimental: {plugins: {enabled: false}}
rbac: {enabled: true, namespaced: false}
priorityClassName: system-cluster-critical
tolerations: [{key: CriticalAddonsOnly, operator: Exists}]
nodeSelector: {edge: "true"}
resources: {requests: {cpu: 50m}}
logs: {general: {level: WARN}, access: {enabled: true, format: json}}
metrics: {prometheus: {serviceMonitor: {enabled: true}}}
persistence: {enabled: true, size: 128Mi}
env: [{name: TZ, value: UTC}]
ingressRoute: {dashboard: {enabled: true}}
tlsOptions: {default: {minVersion: VersionTLS12}}
providers:
  kubernetesIngress: {enabled: true, publishedService: {enabled: true}, labelSelector: "", namespaces: []}
  kubernetesGateway: {enabled: true}
  file: {enabled: false, watch: true}
service:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  annotations: {metallb.universe.tf/loadBalancerIPs: 192.0.2.1}
  spec: {externalTrafficPolicy: Local, loadBalancerIP: 192.0.2.1}
ports:
  traefik: {expose: {default: true}}
  web: {port: 8000, expose: {default: true}, redirectTo: {port: websecure, priority: 10}}
  websecure: {asDefault: true, http3: {enabled: true}, tls: {enabled: true, options: ""}})");
  INFO(read.losses);
  CHECK(read.summary() == "80 443");
  CHECK_THAT(read.notes, Catch::Contains("deployment.replicas") && Catch::Contains(" more"));
  CHECK(read.notes.size() < 512);
}

TEST_CASE("any other value of Traefik's chart is applied, or closes the ports that it affects") {
  const std::pair<const char*, const char*> cases[] = {
      {"service: {type: ClusterIP}", "cluster cluster"},
      {"service: {spec: {type: ClusterIP}}", "cluster cluster"},
      {"service: {enabled: false}", "cluster cluster"},
      {"service: {type: NodePort}", "cluster cluster loss"},
      {"{service: {type: NodePort}, ports: {web: {nodePort: 30080}, websecure: {nodePort: 30443}}}",
       "30080 30443"},
      {"{service: {enabled: false}, ports: {websecure: {hostPort: 443}}}", "cluster 443"},
      {"{service: {enabled: false}, nodeSelector: {role: edge}, ports: {web: {hostPort: 80}}}",
       "cluster cluster loss"},
      {"{service: {type: ClusterIP}, hostNetwork: true, ports: {web: {port: 80}}}", "80 8443"},
      {"ports: {web: {expose: {default: false}}}", "cluster 443"},
      {"ports: {web: {expose: false}}", "cluster 443"},
      {"ports: {web: null}", "closed 443"},
      {"deployment: {replicas: 0}", "closed closed loss"},
      {"service: {loadBalancerSourceRanges: [192.0.2.0/24]}", "192.0.2.0/24 192.0.2.0/24"},
      {"service: {spec: {loadBalancerSourceRanges: [office]}}", "cluster cluster loss"},
      {"service: {loadBalancerClass: tailscale}", "cluster cluster loss"},
      {"service: {annotations: {cloud.example/internal: 'true'}}", "cluster cluster loss"},
      {"ports: {websecure: {tls: {options: strict}}}", "80 closed loss"},
      {"ports: {websecure: {asDefault: true}}", "closed 443 loss"},
      {"ports: {web: {hostIP: 127.0.0.1}}", "closed 443 loss"},
      {"ports: {web: {exposedPort: 6443}}", "closed 443 loss"},
      {"ports: {web: {redirectTo: {port: other}}}", "closed 443 loss"},
      {"additionalArguments: ['--entrypoints.web.address=127.0.0.1:80']", "closed 443 loss"},
      {"providers: {kubernetesIngress: {namespaces: [public]}}", "closed closed loss"},
      {"providers: {kubernetesIngress: {enabled: false}}", "closed closed loss"},
      {"extraObjects: [{kind: NetworkPolicy}]", "closed closed loss"},
      {"ofLaterChart: true", "closed closed loss"},
      {"experimental: {plugins: {a: {version: v1}}}", "80 443 loss"}};
  for (const auto& [values, expected] : cases) {
    INFO(values);
    CHECK(ChartReading(values).summary() == expected);
  }
}

}  // namespace
}  // namespace mk::gateway
