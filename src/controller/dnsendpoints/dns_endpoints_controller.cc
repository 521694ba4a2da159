#include "dnsendpoints/dns_endpoints_controller.h"

#include "kit/objects.h"
#include "mk/api/endpoints.h"
#include "mk/api/nodes.h"

namespace mk::controller {

using api::Object;
using api::resources::kEndpointSlices;

namespace {

const api::Key kDns("kube-system", "kube-dns");
constexpr std::size_t kEndpointsMax = 100;  // enough for those who ask; each change is sent to every node

api::Key slice_key(IpFamily family) {
  return {kDns.ns, kDns.name + (family == IpFamily::kV4 ? "-nodes-ipv4" : "-nodes-ipv6")};
}

}  // namespace

api::Json dns_slice(const Object& service, const std::vector<Object>& nodes, IpFamily family, int port) {
  api::JsonArray endpoints, ports;
  for (const Object& node : nodes) {
    const auto* ready = find_condition(node.json(), "Ready");
    const bool selects = !api::object(service.json(), "spec.selector").empty();
    if (selects || ready == nullptr || api::str(*ready, "status") != "True") continue;
    for (const auto& address : api::node_addresses(node, "InternalIP"))
      if (is_of(family, address) && endpoints.size() < kEndpointsMax)
        endpoints.push_back(api::JsonObject{{"addresses", api::JsonArray{api::text(address)}},
                                            {"conditions", api::JsonObject{{"ready", true}}},
                                            {"nodeName", api::text(node.name())}});
  }
  for (const auto& [name, protocol] : {std::pair("dns", "UDP"), {"dns-tcp", "TCP"}})
    ports.push_back(api::JsonObject{{"name", name}, {"port", port}, {"protocol", protocol}});
  const api::Key key = slice_key(family);
  const api::JsonObject labels{{"kubernetes.io/service-name", api::text(kDns.name)},
                               {"endpointslice.kubernetes.io/managed-by", "dns-endpoints-controller.mk.io"}};
  return api::JsonObject{
      {"apiVersion", "discovery.k8s.io/v1"},
      {"kind", "EndpointSlice"},
      {"metadata",
       api::JsonObject{{"name", api::text(key.name)}, {"namespace", api::text(key.ns)}, {"labels", labels}}},
      {"addressType", words_of(family).name},
      {"endpoints", std::move(endpoints)},
      {"ports", std::move(ports)}};
}

DnsEndpointsController::DnsEndpointsController(Context& context_)
    : Controller(context_, "dns-endpoints-controller", 1),
      nodes_(watch(api::resources::kNodes,
                   [this](const Object& before, const Object& after) {
                     if (!same_for_traffic(before, after)) enqueue_batched(kDns, std::ssize(nodes_));
                     return Keys();
                   })),
      services_(watch(api::resources::kServices,
                      [](const Object& before, const Object& after) {
                        return (after ? after : before).key() == kDns ? Keys{kDns} : Keys();
                      })),
      slices_(watch(kEndpointSlices, [](const Object& before, const Object& after) {
        return api::service_of_slice(after ? after : before) == kDns ? Keys{kDns} : Keys();
      })) {}

rt::Task<Result<void>> DnsEndpointsController::reconcile(api::Key key) {
  for (const auto family : {IpFamily::kV4, IpFamily::kV6}) MK_CO_TRY(co_await put(key, family));
  co_return ok();
}

rt::Task<Result<void>> DnsEndpointsController::put(api::Key service, IpFamily family) {
  const api::Key key = slice_key(family);
  const Object found = slices_.get(key), dns = services_.get(service);
  const int port = context().options.node_dns_port;
  if (port == 0 || !dns || of_family(context().options.cluster_cidr, family) == nullptr) {
    if (!found) co_return ok();
    auto gone = co_await client().remove(kEndpointSlices, key, client::DeleteOptions());
    if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
    co_return ok();
  }
  const api::Json wanted = dns_slice(dns, nodes_.all(), family, port);
  if (!found) {
    Object made(wanted);
    auto created = co_await client().create(kEndpointSlices, key.ns, std::move(made), client::WriteOptions());
    if (!created.ok()) co_return std::move(created).error();
    co_return ok();
  }
  api::Json changed = found.json();
  api::set(changed, "endpoints", api::Json(api::list(wanted, "endpoints")));
  api::set(changed, "ports", api::Json(api::list(wanted, "ports")));
  if (changed == found.json()) co_return ok();
  Object updated(std::move(changed));
  auto written = co_await client().update(kEndpointSlices, std::move(updated), "", client::WriteOptions());
  if (!written.ok()) co_return std::move(written).error();
  co_return ok();
}

}  // namespace mk::controller
