#include "cluster/unapplied_values.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "table/patterns.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

enum class ValueEffect : std::uint8_t { kHarmless, kLost, kCloses };

// The first row whose expression matches the beginning of "PATH=VALUE" decides.
struct ValueRow {
  ValueEffect effect;
  const char* pattern;
};
constexpr ValueRow kValueRows[] = {
    {ValueEffect::kHarmless, R"([^=]*=$)"},  // the chart's templates take "" for an absent value
    {ValueEffect::kCloses, R"(deployment\.enabled=false|(deployment\.)?replicas=0$)"},
    {ValueEffect::kHarmless, R"((enabled=true|experimental\.plugins\.enabled=false)$)"},
    // Traefik's pod and its installation. Traefik reads no setting from variables while it has arguments.
    {ValueEffect::kHarmless,
     R"((image|imagepullsecrets|commonlabels|deployment|poddisruptionbudget|updatestrategy|rollingupdate)[.=])"},
    {ValueEffect::kHarmless,
     R"((replicas|autoscaling|resources|affinity|nodeselector|tolerations|topologyspreadconstraints)[.=])"},
    {ValueEffect::kHarmless,
     R"((priorityclassname|(pod)?securitycontext|podsecuritypolicy|pod(annotations|labels)|dnspolicy)[.=])"},
    {ValueEffect::kHarmless,
     R"(((readiness|liveness|startup)probe|persistence|volumes|additionalvolume(s|mounts)|env|envfrom)[.=])"},
    {ValueEffect::kHarmless,
     R"((serviceaccount(annotations)?|hostnetwork|(name|fullname|namespace|version|instancelabel)override)[.=])"},
    {ValueEffect::kHarmless, R"(rbac\.(enabled|aggregateto|secretresourcenames|namespaced=false))"},
    {ValueEffect::kHarmless, R"((global|pilot|ocsp|core\.defaultrulesyntax|ingressclass|gatewayclass)[.=])"},
    {ValueEffect::kHarmless, R"((core\.[^=]*|providers\.(file|knative)\.[^=]*)=false$)"},
    {ValueEffect::kCloses, R"(hub\.(token=|enabled=true))"},  // Traefik Hub's other values need these
    {ValueEffect::kHarmless, R"((hub|oci_meta)\.)"},
    // What Traefik tells about itself.
    {ValueEffect::kHarmless, R"((logs?|accesslog|metrics|tracing|ping|api|dashboard|ingressroute)[.=])"},
    {ValueEffect::kHarmless, R"(entrypoints\.(traefik|metrics)\.)"},
    // Traefik's Gateway ends with it, and so do the routes that are attached to it.
    {ValueEffect::kHarmless, R"((gateway|providers\.kubernetesgateway)[.=])"},
    {ValueEffect::kLost, R"(experimental\.(local)?plugins\.)"},  // a route that uses a plugin answers 403
    {ValueEffect::kHarmless,
     R"(experimental\.(abortonpluginfailure|fastproxy|http3|kubernetesgateway|otlplogs|knative)[.=])"},
    {ValueEffect::kHarmless, R"(providers\.(providersthrottleduration|file\.watch)=)"},
    {ValueEffect::kHarmless,
     R"(providers\.kubernetes(crd|ingress)((\.enabled)?=true|\.ingressclass=traefik)$)"},
    {ValueEffect::kHarmless,
     R"(providers\.kubernetes(crd|ingress)\.(publishedservice|ingressendpoint|allowemptyservices)[.=])"},
    {ValueEffect::kHarmless,
     R"(providers\.kubernetes(crd|ingress)\.(nativelbbydefault|throttleduration|strictprefixmatching)=)"},
    {ValueEffect::kHarmless, R"(providers\.kubernetes(crd|ingress)\.disable[a-z]*=false$)"},
    {ValueEffect::kHarmless, R"(providers\.kubernetesingressnginx[.=])"},
    {ValueEffect::kHarmless,
     R"((tcp)?serverstransport\.(insecureskipverify|maxidleconnsperhost|forwardingtimeouts|dial[a-z]*)[.=])"},
    {ValueEffect::kLost, R"(serverstransport\.rootcas)"},
    {ValueEffect::kLost, R"(cert(ificates)?resolvers\.[^=]*(dnschallenge|eab\.|tailscale))"},
    {ValueEffect::kHarmless, R"((cert(ificates)?resolvers|tlsstore)\.)"},
    // A route that refers to a missing object answers 403. Other kinds, such as policies, act by themselves.
    {ValueEffect::kHarmless,
     R"(extraobjects\.kind=(Middleware(TCP)?|Ingress(Route(TCP|UDP)?)?|ServersTransport|TLSStore|Service)$)"},
    {ValueEffect::kHarmless,
     R"(extraobjects\.kind=((External|Sealed)?Secret|ConfigMap|Certificate|(Cluster)?Issuer|[A-Za-z]*Monitor)$)"},
    {ValueEffect::kCloses, R"(extraobjects\.kind=)"},
    {ValueEffect::kHarmless, R"(extraobjects\.)"},
    // The Service. Further Services and addresses only add ways in.
    {ValueEffect::kCloses, R"(service\.labels\.svccontroller\.)"},
    {ValueEffect::kHarmless,
     R"(service\.(enabled|single|nameoverride|labels|additionalservices|internal)[.=])"},
    {ValueEffect::kHarmless,
     R"(service\.(spec\.)?(type|(ex|in)ternaltrafficpolicy|ipfamil(ies|ypolicy)|externalips|loadbalancerip)=)"},
    {ValueEffect::kHarmless,
     R"(service\.(spec\.)?(clusterips?|sessionaffinity(config)?|allocateloadbalancernodeports)[.=])"},
    {ValueEffect::kHarmless, R"(service\.(spec\.)?(healthchecknodeport|trafficdistribution)=)"},
    {ValueEffect::kHarmless,
     R"(service\.annotations(tcp|udp)?\.(metallb\.|kube-vip\.io/|lbipam\.cilium\.io/|io\.cilium/lb-ipam))"},
    {ValueEffect::kHarmless,
     R"(service\.annotations(tcp|udp)?\.(external-dns\.|prometheus\.io/|argocd\.|purelb\.io/))"},
    // An entry point. take_chart_ports() has judged those fields that say where it is reachable.
    {ValueEffect::kHarmless,
     R"(entrypoints\.[^.]+\.(enabled|port|(exposed|host|node|target|container)port|expose|(app)?protocol)[.=])"},
    {ValueEffect::kHarmless,
     R"(entrypoints\.[^.]+\.(address=(0\.0\.0\.0|\[::\])?:|hostip=(0\.0\.0\.0|::)$))"},
    {ValueEffect::kHarmless,
     R"(entrypoints\.[^.]+\.(asdefault|transport|udp|http2|http3|observability|reuseport|allowacmebypass)[.=])"},
    {ValueEffect::kHarmless, R"(entrypoints\.[^.]+\.(forwardedheaders|proxyprotocol)\.)"},
    {ValueEffect::kHarmless,
     R"(entrypoints\.[^.]+\.http\.(maxheader[a-z]*=|sanitizepath=|encodequerysemicolons=))"},
    {ValueEffect::kHarmless, R"(entrypoints\.[^.]+\.http\.encodedcharacters\.[a-z]*=true$)"},
    {ValueEffect::kHarmless, R"(entrypoints\.[^.]+\.(http\.)?tls(\.enabled)?=false$)"},
    {ValueEffect::kHarmless, R"(entrypoints\.websecure\.(http\.)?tls((\.enabled)?=|\.domains))"},
    {ValueEffect::kHarmless,
     R"(entrypoints\.websecure\.(http\.)?tls\.options=(default|kube-system-default@kubernetescrd)$)"},
    {ValueEffect::kHarmless,
     R"(entrypoints\.web\.(http\.)?redirections\.entrypoint\.(scheme=https$|permanent=|priority=))"},
    // The other entry points have only TCP and UDP routes, which the options for HTTP do not concern.
    {ValueEffect::kCloses, R"(entrypoints\.web(secure)?\.)"},
    {ValueEffect::kHarmless, R"(entrypoints\.[^.]+\.(http|tls|middlewares|redirectto|redirections)[.=])"}};

void close_for(const std::string& path, UnappliedValues& out) {
  const auto parts = split(path, '.');
  if (parts.size() > 2 && parts[0] == "entrypoints") {
    out.closed.emplace(parts[1]);
  } else if (path.starts_with("service.")) {
    out.closes_service = true;
  } else {
    out.closes_all = true;
  }
}

void add_path(const std::string& path, std::vector<std::string>& paths) {
  if (paths.empty() || paths.back() != path) paths.push_back(path);
}

}  // namespace

UnappliedValues judge_unapplied_values(const ChartValues& values) {
  UnappliedValues out;
  if (values.empty()) return out;
  std::vector<std::shared_ptr<const re2::RE2>> patterns;
  for (const ValueRow& row : kValueRows)
    patterns.push_back(make_pattern("^(?:" + std::string(row.pattern) + ")"));
  for (const auto& [path, value] : values) {
    const std::string text = std::string(path).append("=").append(value);
    const auto found = std::ranges::find_if(
        patterns, [&text](const auto& each) { return each && matches_part(*each, text); });
    switch (found == patterns.end() ? ValueEffect::kCloses : kValueRows[found - patterns.begin()].effect) {
      case ValueEffect::kHarmless:
        add_path(path, out.harmless);
        break;
      case ValueEffect::kLost:
        add_path(path, out.lost);
        break;
      case ValueEffect::kCloses:
        add_path(path, out.closing);
        close_for(path, out);
        break;
    }
  }
  return out;
}

std::string list_paths(const std::vector<std::string>& paths) {
  constexpr std::size_t kListMax = 220;
  if (std::string all = join(paths, ", "); all.size() <= kListMax) return all;
  std::vector<std::string> groups;
  for (const std::string& path : paths) {
    const auto dot = path.find('.');
    add_path(path.substr(0, dot == std::string::npos ? dot : path.find('.', dot + 1)), groups);
  }
  std::size_t left_out = 0;
  for (std::size_t size = join(groups, ", ").size(); groups.size() > 1 && size > kListMax; ++left_out) {
    size -= groups.back().size() + 2;
    groups.pop_back();
  }
  return join(groups, ", ") + (left_out == 0 ? "" : " and " + std::to_string(left_out) + " more");
}

}  // namespace mk::gateway
