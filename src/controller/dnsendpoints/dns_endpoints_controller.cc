#include "dnsendpoints/dns_endpoints_controller.h"

#include "kit/objects.h"
#include "mk/api/editors/discoveryv1.h"
#include "mk/api/endpoints.h"
#include "mk/api/node_ready.h"
#include "mk/api/nodes.h"

namespace mk::controller {

namespace discoveryv1 = api::discoveryv1;

using api::Object;
using api::resources::kEndpointSlices;

namespace {

const api::Key kDns("kube-system", "kube-dns");
constexpr std::size_t kEndpointsMax = 100;  // enough for those who ask; each change is sent to every node

api::Key slice_key(IpFamily family) {
  return {kDns.ns, kDns.name + (family == IpFamily::kV4 ? "-nodes-ipv4" : "-nodes-ipv6")};
}

}  // namespace

Object dns_slice(const Object& service, const std::vector<Object>& nodes, IpFamily family, int port) {
  api::Draft<discoveryv1::EndpointSlice> slice;
  slice.set_kind();
  const api::Key key = slice_key(family);
  slice.metadata().name().set(key.name);
  slice.metadata().ns().set(key.ns);
  slice.metadata().labels()["kubernetes.io/service-name"].set(kDns.name);
  slice.metadata().labels()["endpointslice.kubernetes.io/managed-by"].set("dns-endpoints-controller.mk.io");
  slice.address_type().set_text(words_of(family).name);
  slice.endpoints().clear();
  const bool selects = !corev1::Service(service).spec().selector().empty();
  std::size_t count = 0;
  for (const Object& node : nodes) {
    if (selects || !api::is_ready_node(node)) continue;
    for (const auto& address : api::node_addresses(node, "InternalIP")) {
      if (!is_of(family, address) || ++count > kEndpointsMax) continue;
      const auto endpoint = slice.endpoints().append();
      endpoint.addresses().append().set(address);
      endpoint.conditions().ready().set(true);
      endpoint.node_name().set(node.name());
      // A proxy that follows the hint keeps queries on their node, where NetworkPolicies admit them.
      endpoint.hints().for_nodes().append().name().set(node.name());
    }
  }
  for (const auto& [name, protocol] :
       {std::pair("dns", corev1::Protocol::kUdp), {"dns-tcp", corev1::Protocol::kTcp}}) {
    const auto entry = slice.ports().append();
    entry.name().set(name);
    entry.port().set(port);
    entry.protocol().set(protocol);
  }
  return slice.finish();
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
  const Object wanted = dns_slice(dns, nodes_.all(), family, port);
  if (!found) {
    auto created = co_await client().create(kEndpointSlices, key.ns, wanted, client::WriteOptions());
    if (!created.ok()) co_return std::move(created).error();
    co_return ok();
  }
  const discoveryv1::EndpointSlice present(found), view(wanted);
  if (present.endpoints() == view.endpoints() && present.ports() == view.ports()) co_return ok();
  Object updated = api::edited(present, [view](auto& draft) {
    draft.endpoints().set(view.endpoints());
    draft.ports().set(view.ports());
  });
  auto written = co_await client().update(kEndpointSlices, std::move(updated), "", client::WriteOptions());
  if (!written.ok()) co_return std::move(written).error();
  co_return ok();
}

}  // namespace mk::controller
