#include "openapi/document.h"

// The texts of kubectl explain for Services, Ingresses and NetworkPolicies; words.cc has the format.
namespace mk::api {
namespace {

constexpr std::string_view kNetworkWords = R"words(
core.v1.Service|A Service gives a set of pods one stable address and DNS name, and distributes connections among those that are Ready.
core.v1.ServiceSpec|
allocateLoadBalancerNodePorts|Whether a LoadBalancer Service gets node ports automatically. Default: true.
clusterIP|The Service's address inside the cluster, which cannot be changed. By default the API server allocates one. None makes the Service headless: its DNS name resolves to the pods' addresses.
clusterIPs|The cluster addresses, one for each entry of ipFamilies. The first equals clusterIP.
externalIPs|Deprecated. Further addresses at which nodes accept traffic for the Service. You must route them to the nodes yourself.
externalName|The DNS name that a Service of the type ExternalName is an alias for.
externalTrafficPolicy|Where traffic for node ports and external addresses goes. Cluster (default) uses all pods and hides the client's address. Local uses only the pods of the receiving node, and keeps the address.
healthCheckNodePort|The port at which each node tells load balancers whether it has a pod of the Service. A LoadBalancer Service with externalTrafficPolicy Local gets one automatically.
internalTrafficPolicy|Where traffic for the cluster IP goes. Cluster (default) uses all pods. Local uses only the pods on the client's node, and drops the traffic if there are none.
ipFamilies|The Service's address families in order: IPv4, IPv6 or both. The first cannot be changed. By default they follow from ipFamilyPolicy and the cluster's ranges.
ipFamilyPolicy|SingleStack (default) gives the Service one address. PreferDualStack gives it two if the cluster has both families, and RequireDualStack fails otherwise.
loadBalancerClass|The controller that provides the load balancer. By default mk's own does. It cannot be changed.
loadBalancerIP|Deprecated. The address to request from the servers' --load-balancer-pool.
loadBalancerSourceRanges|The client CIDRs that may connect to the load balancer's addresses. By default all may.
ports|The ports that the Service offers.
publishNotReadyAddresses|Whether pods get traffic and DNS records although they are not Ready. Default: false.
selector|Labels that the pods must all have, in the Service's namespace. Without a selector, you provide the EndpointSlices yourself.
sessionAffinity|ClientIP sends all connections from one address to the same pod. Default: None.
sessionAffinityConfig|The settings of sessionAffinity.
trafficDistribution|PreferSameZone uses the pods in the client's zone if there are any, and PreferSameNode those on its node. PreferClose is the former name of PreferSameZone. By default all pods are used.
type|ClusterIP (default) is reachable inside the cluster. NodePort adds a port on every node, and LoadBalancer adds external addresses as well. ExternalName is only a DNS alias.
core.v1.ServicePort|
appProtocol|The application protocol, as a hint for proxies: for example http, https, kubernetes.io/h2c or kubernetes.io/wss.
name|The port's name, a DNS label. It is required if the Service has several ports.
nodePort|The port on every node, for the types NodePort and LoadBalancer. By default the API server allocates one from --service-node-port-range (30000-32767).
port|The port at the Service's addresses, from 1 to 65535.
protocol|The transport protocol: TCP (default), UDP or SCTP.
targetPort|The number or the name of the pods' port. Default: the value of port.
core.v1.SessionAffinityConfig|
clientIP|The settings for the affinity ClientIP.
core.v1.ClientIPConfig|
timeoutSeconds|How long a client stays with its pod after its last new connection, from 1 to 86400. Default: 10800.
core.v1.ServiceStatus,networking.v1.IngressStatus|
loadBalancer|The external addresses that have been assigned.
core.v1.LoadBalancerStatus,networking.v1.IngressLoadBalancerStatus|
ingress|One entry for each address.
core.v1.LoadBalancerIngress,networking.v1.IngressLoadBalancerIngress|
hostname|A DNS name that clients can connect to.
ip|An IP address that clients can connect to.
ports|The state of each port, if the controller reports it.
core.v1.LoadBalancerIngress|
ipMode|VIP (default) means that packets reach the nodes with this destination address. Proxy means that the load balancer connects to node ports or pods instead.
core.v1.PortStatus,networking.v1.IngressPortStatus|
error|A short code for the problem, if the port does not work.
port|The number of the port.
protocol|The transport protocol: TCP, UDP or SCTP.
core.v1.Endpoints|Endpoints is the deprecated list of the addresses behind a Service. Use EndpointSlices instead.
discovery.v1.EndpointSlice|An EndpointSlice lists some of the addresses behind the Service that its label kubernetes.io/service-name names.
addressType|The type of all addresses in the slice: IPv4, IPv6, or the deprecated FQDN. It cannot be changed.
endpoints|Up to 1000 endpoints.
ports|The ports that all of these endpoints offer.
discovery.v1.Endpoint|
addresses|The endpoint's addresses. Service rules use only the first.
conditions|Whether the endpoint can take traffic.
deprecatedTopology|Deprecated: use nodeName and zone.
hints|The zones or nodes whose clients should prefer this endpoint.
hostname|The first label of the endpoint's own DNS name.
nodeName|The node that runs the endpoint.
targetRef|The object behind the address, usually a pod.
zone|The zone of that node.
discovery.v1.EndpointConditions|
ready|Whether the endpoint should get new connections. An absent value counts as true.
serving|Whether the pod is Ready, even if it is terminating. An absent value counts as true.
terminating|Whether the pod is being deleted. An absent value counts as false.
discovery.v1.EndpointHints|
forNodes|The nodes that should prefer the endpoint.
forZones|The zones that should prefer the endpoint.
discovery.v1.ForNode|
name|The name of the node.
discovery.v1.ForZone|
name|The name of the zone.
discovery.v1.EndpointPort|
appProtocol|The application protocol, as in the Service's port.
name|The name of the Service's port that this one belongs to.
port|The port number at the endpoints.
protocol|The transport protocol: TCP (default), UDP or SCTP.
networking.v1.Ingress|An Ingress routes HTTP and HTTPS requests from outside the cluster to Services, by host and path. mk's built-in controller serves the class mk.
networking.v1.IngressSpec|
defaultBackend|The backend for requests that match no rule. It is required if there are no rules.
ingressClassName|The IngressClass whose controller serves the Ingress. Default: the cluster's default class, at first mk.
rules|The hosts and paths to route.
tls|The certificates for HTTPS on port 443.
networking.v1.IngressRule|
host|The host name, without a port. *.example.com matches exactly one more label. By default the rule applies to all hosts.
http|The paths of this host.
networking.v1.HTTPIngressRuleValue|
paths|The paths and their backends. The longest match wins, and Exact wins over Prefix.
networking.v1.HTTPIngressPath|
backend|Where matching requests are sent.
path|The path to match. It must begin with a slash for the types Exact and Prefix.
pathType|Exact matches only this path. Prefix matches whole segments, so /a matches /a/b but not /ab. With ImplementationSpecific the controller decides. The field is required.
networking.v1.IngressBackend|
resource|Another object in the namespace, for controllers that support it. Set either this or service.
service|A Service in the Ingress's namespace.
networking.v1.IngressServiceBackend|
name|The name of the Service.
port|The Service's port, by either its name or its number.
networking.v1.ServiceBackendPort|
name|The name of the port in the Service.
number|The number of the port in the Service, not its targetPort.
networking.v1.IngressTLS|
hosts|The host names that use the certificate.
secretName|A Secret in the same namespace with the keys tls.crt and tls.key. Without it, mk uses a certificate from ACME if that is enabled, or else the default certificate.
networking.v1.IngressClass|An IngressClass assigns the Ingresses that name it to a controller.
networking.v1.IngressClassSpec|
controller|The controller's identifier, a path with a domain. It cannot be changed.
parameters|An object with further settings for that controller.
networking.v1.NetworkPolicy|A NetworkPolicy isolates pods, so that only connections which some policy allows are possible. Pods that no policy selects are not restricted.
networking.v1.NetworkPolicySpec|
egress|The outgoing connections that are allowed. Without rules, this policy allows none.
ingress|The incoming connections that are allowed. Without rules, this policy allows none.
podSelector|Selects the pods to isolate, in the policy's namespace. The empty selector {} selects all.
policyTypes|The directions to isolate: Ingress, Egress or both. Default: Ingress, and also Egress if there are egress rules.
networking.v1.NetworkPolicyIngressRule|
from|The allowed sources, of which one must match. By default all are allowed.
ports|The allowed ports of the selected pods. By default all are allowed.
networking.v1.NetworkPolicyEgressRule|
ports|The allowed ports of the destinations. By default all are allowed.
to|The allowed destinations, of which one must match. By default all are allowed.
networking.v1.NetworkPolicyPeer|
ipBlock|A range of addresses. It cannot be combined with the selectors.
namespaceSelector|Selects the namespaces of the peers, and {} selects all. Default: the policy's namespace.
podSelector|Selects pods in those namespaces. By default all of their pods match.
networking.v1.NetworkPolicyPort|
endPort|The last port of a range that begins at port, which must then be a number.
port|A port number, or the name of a container port. By default all ports match.
protocol|The transport protocol: TCP (default), UDP or SCTP.
networking.v1.IPBlock|
cidr|The range, for example 10.0.0.0/8 or fd00::/64.
except|Smaller ranges within cidr that do not match.
networking.v1.IPAddress|An IPAddress records that an address is allocated, usually as the cluster IP of a Service.
networking.v1.ServiceCIDR|A ServiceCIDR describes a range of addresses for the cluster IPs of Services.
)words";

}  // namespace

std::string_view network_words() {
  return kNetworkWords;
}

}  // namespace mk::api
