#include "gateway_api/own_addresses.h"

#include <algorithm>

#include "mk/api/editors/corev1.h"
#include "mk/api/gateway_service.h"
#include "mk/api/load_balancers.h"
#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr const char* kRequestAnnotation = "metallb.io/loadBalancerIPs";  // mk's pool reads it too

void write_gateway_ports(const OwnAddress& wanted, api::corev1::Service present,
                         api::Draft<api::corev1::Service>& out) {
  std::vector<std::pair<std::string, std::int64_t>> before, after;
  for (const auto each : present.spec().ports()) before.emplace_back(each.name(), each.port());
  for (const int port : wanted.ports) after.emplace_back(own_port_name(port), number_of(port));
  if (before == after) return;
  out.spec().ports().erase();
  for (const auto& [name, number] : after) {
    const auto port = out.spec().ports().append();
    port.name().set(name);
    port.port().set(number);
  }
}

}  // namespace

// The name of a Gateway may be longer than that of a Service, have dots, or begin with a digit.
api::Key service_key_of(const api::Object& gateway) {
  constexpr std::size_t kKeptMax = 48;
  std::string name(gateway.name());
  if (name.size() > kKeptMax || name.find('.') != std::string::npos)
    name = replace_all(name.substr(0, kKeptMax), ".", "-") + "-" + pki::sha256_hex(name).substr(0, 8);
  return {std::string(gateway.ns()), "mk-gw-" + name};
}

bool is_gateway_service(const api::Object& service) {
  return service && service.label(kServiceManagerLabel) == api::kGatewayService;
}

bool is_service_of(const api::Object& service, const api::Object& gateway) {
  if (!is_gateway_service(service)) return false;
  const auto owners = api::corev1::Service(service).metadata().owner_references();
  return std::ranges::any_of(owners, [&gateway](auto each) { return each.uid() == gateway.uid(); });
}

api::Object service_for(const OwnAddress& wanted, const api::Object& present) {
  api::Object base = present;
  if (!present) {
    api::Draft<api::corev1::Service> made;
    const api::Key key = service_key_of(wanted.gateway);
    made.metadata().ns().set(key.ns);
    made.metadata().name().set(key.name);
    made.metadata().labels()[kServiceManagerLabel].set(api::kGatewayService);
    const auto owner = made.metadata().owner_references().append();
    owner.api_version().set("gateway.networking.k8s.io/v1");
    owner.kind().set("Gateway");
    owner.name().set(wanted.gateway.name());
    owner.uid().set(wanted.gateway.uid());
    made.spec().ip_family_policy().set(api::corev1::IPFamilyPolicy::kPreferDualStack);
    made.spec().allocate_load_balancer_node_ports().set(false);
    base = made.finish();
  }
  api::Draft<api::corev1::Service> out(base);
  // At the nodes' addresses, the Service would take the requests of all Ingresses.
  out.metadata().annotations()[api::kPoolOnlyAnnotation].set("true");
  if (wanted.requested.empty()) {
    out.metadata().annotations()[kRequestAnnotation].erase();
  } else {
    out.metadata().annotations()[kRequestAnnotation].set(join(wanted.requested, ","));
  }
  out.spec().type().set(api::corev1::ServiceType::kLoadBalancer);
  // Only nodes with a gateway announce the address, so the gateway sees its clients' addresses.
  out.spec().external_traffic_policy().set(api::corev1::ServiceExternalTrafficPolicy::kLocal);
  write_gateway_ports(wanted, base, out);
  return out.finish();
}

GivenAddresses given_addresses(const api::Object& gateway, const std::vector<std::string>& requested,
                               const api::Object& service) {
  const std::string named = "the Service " + service_key_of(gateway).name;
  if (service && !is_gateway_service(service))
    return {{}, {"AddressNotAssigned", named + " exists and does not belong to this Gateway"}};
  GivenAddresses pending{{}, {"Pending", named + " has no address yet"}};
  if (!is_service_of(service, gateway)) return pending;
  std::vector<std::string> given;
  for (const std::string& each : api::load_balancer_ips(service))
    if (const auto address = IpAddress::parse(each)) given.push_back(address->str());
  const auto is_given = [&given](const std::string& each) { return std::ranges::count(given, each) > 0; };
  if (!given.empty() && std::ranges::all_of(requested, is_given)) return {std::move(given), {}};
  for (const auto each : api::corev1::Service(service).status().conditions())
    if (each.status() == api::metav1::ConditionStatus::kFalse)
      return {{},
              {requested.empty() ? "AddressNotAssigned" : "AddressNotUsable",
               named + " has no address: " + std::string(each.message())}};
  return pending;
}

}  // namespace mk::gateway
