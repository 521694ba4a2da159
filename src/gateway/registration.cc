#include "registration.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/finding_list.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/editors/discoveryv1.h"
#include "mk/api/load_balancers.h"
#include "mk/api/local_names.h"
#include "mk/api/node_ready.h"
#include "mk/api/nodes.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/base/strings.h"
#include "node_slices.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

constexpr char kByBridge[] = "bridge";
// On the Service: the entry points that gateways have added ports for.
constexpr char kEntryPointsAnnotation[] = "mk.io/entry-points";

bool lists_address(const std::vector<std::string>& addresses, const std::string& address) {
  return std::ranges::find(addresses, address) != addresses.end();
}

void add_service_port(api::Draft<api::corev1::Service>& service, const std::string& name, int number,
                      bool is_udp) {
  const auto port = service.spec().ports().append();
  port.name().set(name);
  port.port().set(number);
  port.protocol().set(is_udp ? api::corev1::Protocol::kUdp : api::corev1::Protocol::kTcp);
}

// The ports have the names of Traefik's Service in k3s.
api::Object new_service() {
  api::Draft<api::corev1::Service> out;
  out.metadata().name().set(api::kGatewayService);
  out.spec().ip_family_policy().set(api::corev1::IPFamilyPolicy::kPreferDualStack);
  add_service_port(out, "web", kHttpPort, false);
  add_service_port(out, "websecure", kHttpsPort, false);
  return out.finish();
}

// The Service belongs to the operator, so only the ports that gateways have added are changed or removed.
api::Object with_entry_points(const api::Object& service, const std::vector<Binding>& bindings) {
  const auto describe = [](std::string_view name, std::int64_t number, bool is_udp) {
    return fmt::format("{}={}{}", name, number, is_udp ? "/udp" : "");
  };
  const std::vector<std::string> before = split_list(service.annotation(kEntryPointsAnnotation));
  std::vector<std::string> wanted;
  for (const Binding& each : bindings)
    if (!is_web_port(each.door.port)) wanted.push_back(describe(each.name, each.wanted, each.is_udp()));
  if (wanted == before) return service;
  api::Draft<api::corev1::Service> out(service);
  std::set<std::string> in_use;  // names and numbers
  const auto is_obsolete = [&](api::corev1::ServicePort port) {
    const std::string text =
        describe(port.name(), port.port(), port.protocol() == api::corev1::Protocol::kUdp);
    return std::ranges::count(before, text) > 0 && std::ranges::count(wanted, text) == 0;
  };
  for (const auto port : api::corev1::Service(service).spec().ports())
    if (!is_obsolete(port))
      in_use.insert({std::string(port.name()),
                     describe("", port.port(), port.protocol() == api::corev1::Protocol::kUdp)});
  api::erase_elements(out.spec().ports(), is_obsolete);
  for (const Binding& each : bindings)
    if (!is_web_port(each.door.port) && !in_use.contains(each.name) &&
        !in_use.contains(describe("", each.wanted, each.is_udp())))
      add_service_port(out, each.name, each.wanted, each.is_udp());
  out.metadata().annotations()[kEntryPointsAnnotation].set(join(wanted, ","));
  return out.finish();
}

}  // namespace

Registration::Registration(client::Client& client, rt::Clock& clock, rt::Random& random,
                           const GatewayOptions& options, std::function<void()> changed)
    : client_(client), options_(options), nodes_(client, clock, random, api::resources::kNodes, "", {}) {
  nodes_.add_index(kByBridge, [](const api::Object& node) {
    std::vector<std::string> out;
    for (const IpAddress& address : api::bridge_addresses(node)) out.push_back(address.str());
    return out;
  });
  nodes_.on_change([changed = std::move(changed)](const api::Object& before, const api::Object& after) {
    const auto addresses_of = [](api::corev1::Node node) {
      return std::pair(node.spec().pod_cidrs(), node.status().addresses());
    };
    if (api::is_ready_node(before) != api::is_ready_node(after) || before.uid() != after.uid() ||
        addresses_of(before) != addresses_of(after))
      changed();
  });
}

void Registration::refresh(api::Object service, std::vector<api::Object> slices) {
  service_ = std::move(service);
  slices_ = std::move(slices);
  endpoints_ = api::gateway_endpoints(slices_);
  node_ = nodes_.get(api::Key("", options_.node_name));
  std::vector<api::Object> gateways;
  gateways.reserve(endpoints_.size() + 1);
  for (const auto& each : endpoints_) gateways.push_back(nodes_.get(api::Key("", each.node)));
  std::erase_if(gateways, [this](const api::Object& node) {
    return !api::is_ready_node(node) || node.name() == options_.node_name;
  });
  of_others_ = api::published_addresses(gateways);
  if (api::is_ready_node(node_)) gateways.push_back(node_);
  published_ = api::published_addresses(gateways);
}

void Registration::add_to(Table& table) {
  proxy_protocol_ = table.options.proxy_protocol_text();
  port_owners_ = join(table.port_owners, ",");
  if (!options_.has_bridge) return;
  const auto own = api::bridge_addresses(node_);
  table.sources = sources_in(options_.cluster_ranges, own);
  // The tunnels of a gateway carry what its clients send, so a gateway is never trusted as a relay.
  std::set<std::optional<IpAddress>> gateways(own.begin(), own.end());
  for (const auto& each : endpoints_) gateways.insert(each.bridge);
  for (const auto& text : nodes_.index_values(kByBridge))
    if (const auto relay = IpAddress::parse(text); relay && !gateways.contains(relay))
      table.relays.push_back({*relay, words_of(relay->family()).bits});
}

std::vector<std::string> Registration::addresses(std::vector<std::string> before,
                                                 const std::vector<int>& ports, bool serves) const {
  if (service_ && std::ranges::all_of(ports, is_web_port)) {
    auto balanced = api::load_balancer_ips(service_);
    std::erase_if(balanced, [](const std::string& each) { return !IpAddress::parse(each); });
    if (!balanced.empty()) return balanced;
  }
  if (serves && node_)
    for (auto& address : api::published_addresses({node_}))
      if (!lists_address(before, address)) before.push_back(std::move(address));
  std::erase_if(before, [&](const std::string& address) {
    return !lists_address(published_, address) || (!serves && !lists_address(of_others_, address));
  });
  return before;
}

std::set<IpAddress> Registration::node_addresses() const {
  std::vector<std::string> texts = options_.machine_addresses();
  if (service_)
    for (std::string& each : api::load_balancer_ips(service_)) texts.push_back(std::move(each));
  for (const api::Object& node : nodes_.all())
    for (const auto each : api::corev1::Node(node).status().addresses()) texts.emplace_back(each.address());
  std::set<IpAddress> out;
  for (const std::string& text : texts)
    if (const auto address = IpAddress::parse(text)) out.insert(*address);
  return out;
}

bool Registration::is_ready_gateway(std::string_view node) const {
  return std::ranges::any_of(endpoints_,
                             [node](const auto& each) { return each.ready && each.node == node; });
}

api::Object Registration::own_slice(IpFamily family) const {
  const api::Object plain = node_slice({api::kGatewayNamespace, api::kGatewayService}, node_, family,
                                       bindings_, node_, api::is_ready_node(node_));
  if (!plain) return {};
  const auto bridges = api::bridge_addresses(node_);
  const IpAddress* bridge = options_.has_bridge ? of_family(bridges, family) : nullptr;
  std::vector<std::string> wanted, closed;
  for (const Binding& each : bindings_) {
    if (each.port != each.wanted) wanted.push_back(fmt::format("{}={}", each.name, each.wanted));
    if (each.only_for) closed.push_back(each.name);
  }
  api::Draft<api::discoveryv1::EndpointSlice> slice(plain);
  const auto annotations = slice.metadata().annotations();
  annotations[api::kBridgeAddressAnnotation].set(bridge == nullptr ? "" : bridge->str());
  annotations[api::kProxyProtocolAnnotation].set(proxy_protocol_);
  if (!wanted.empty()) annotations[api::kWantedPortsAnnotation].set(join(wanted, ","));
  if (!closed.empty()) annotations[api::kClosedPortsAnnotation].set(join(closed, ","));
  if (!port_owners_.empty()) annotations[api::kWebPortOwnersAnnotation].set(port_owners_);
  if (!local_hosts_.empty()) annotations[api::kLocalNamesAnnotation].set(local_hosts_);
  if (!findings_.empty()) annotations[kFindingsAnnotation].set(findings_);
  return slice.finish();
}

rt::Task<Result<void>> Registration::write_own_slice(IpFamily family) {
  const api::Key key(api::kGatewayNamespace, node_slice_name({api::kGatewayNamespace, api::kGatewayService},
                                                             options_.node_name, family));
  const auto found = std::ranges::find(slices_, key.name, &api::Object::name);
  const api::Object present = found == slices_.end() ? api::Object() : *found;
  const api::Object wanted = bindings_.empty() ? api::Object() : own_slice(family);
  // A gateway without routes reads no slices, so its first deletion is unconditional.
  if (!wanted && !has_published_)
    co_return unless_raced(
        co_await client_.remove(api::resources::kEndpointSlices, key, client::DeleteOptions()));
  co_return co_await write_slice(client_, present, wanted);
}

rt::Task<Result<void>> Registration::write_service() {
  const api::Gvr& resource = api::resources::kServices;
  if (!service_)
    co_return unless_raced(
        co_await client_.create(resource, api::kGatewayNamespace, new_service(), client::WriteOptions()));
  const api::Object wanted = bindings_.empty() ? service_ : with_entry_points(service_, bindings_);
  if (api::same_content(wanted, service_)) co_return ok();
  co_return unless_raced(co_await client_.update(resource, wanted, "", client::WriteOptions()));
}

rt::Task<Result<void>> Registration::publish(bool has_routes, std::vector<Binding> bindings,
                                             std::string findings) {
  findings_ = std::move(findings);
  bindings_ = std::move(bindings);
  std::erase_if(bindings_, [](const Binding& each) { return each.name.empty() || each.wanted == 0; });
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6}) MK_CO_TRY(co_await write_own_slice(family));
  has_published_ = true;
  if (has_routes) MK_CO_TRY(co_await write_service());
  for (const auto& each : endpoints_) {
    if (!each.ready || api::is_ready_node(nodes_.get(api::Key("", each.node)))) continue;
    auto patch = api::parse_json(R"([{"op":"add","path":"/endpoints/0/conditions","value":{"ready":false}}])",
                                 own_data());
    MK_CO_TRY(unless_raced(co_await client_.patch(
        api::resources::kEndpointSlices, api::Key(api::kGatewayNamespace, each.slice), "",
        client::PatchType::kJson, std::move(patch).value(), client::WriteOptions())));
  }
  co_return ok();
}

}  // namespace mk::gateway
