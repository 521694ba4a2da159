#include "registration.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/finding_list.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/editors/discoveryv1.h"
#include "mk/api/load_balancers.h"
#include "mk/api/nodes.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr char kByBridge[] = "bridge", kServerNodes[] = "servers";
constexpr char kServerLabel[] = "node-role.kubernetes.io/control-plane";
// The ports have the names of Traefik's Service in k3s.

bool is_ready_node(const api::Object& node) {
  return api::is_true(api::corev1::Node(node).status().conditions(), api::corev1::NodeConditionType::kReady);
}

bool lists_address(const std::vector<std::string>& addresses, const std::string& address) {
  return std::ranges::find(addresses, address) != addresses.end();
}

std::string slice_name(const std::string& node, IpFamily family) {
  return fmt::format("{}-{}-{}", api::kGatewayService, node, to_lower(words_of(family).name));
}

// Of the Service or of its EndpointSlices.
void write_service_ports(auto ports) {
  for (const auto& [name, number] : {std::pair("web", 80), {"websecure", 443}}) {
    const auto port = ports.append();
    port.name().set(name);
    port.port().set(number);
    port.protocol().set(api::corev1::Protocol::kTcp);
  }
}

api::Object new_service() {
  api::Draft<api::corev1::Service> out;
  out.metadata().name().set(api::kGatewayService);
  out.spec().ip_family_policy().set(api::corev1::IPFamilyPolicy::kPreferDualStack);
  write_service_ports(out.spec().ports());
  return out.finish();
}

// After these errors an informer delivers the other writer's change.
Result<void> unless_raced(const Result<api::Object>& written) {
  if (written.ok()) return ok();
  for (const Reason reason : {Reason::kAlreadyExists, Reason::kConflict, Reason::kNotFound})
    if (written.error().is(reason)) return ok();
  return written.error();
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
  nodes_.add_index(kServerNodes, [](const api::Object& node) {
    return std::vector<std::string>(node.label(kServerLabel).empty() ? 0 : 1);
  });
  nodes_.on_change([changed = std::move(changed)](const api::Object& before, const api::Object& after) {
    const auto addresses_of = [](api::corev1::Node node) {
      return std::pair(node.spec().pod_cidrs(), node.status().addresses());
    };
    if (is_ready_node(before) != is_ready_node(after) || before.uid() != after.uid() ||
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
    return !is_ready_node(node) || node.name() == options_.node_name;
  });
  of_others_ = api::published_addresses(gateways);
  if (is_ready_node(node_)) gateways.push_back(node_);
  published_ = api::published_addresses(gateways);
  // A server of an earlier release has no slice, and would add its address again after each removal.
  for (const api::Object& server : nodes_.by_index(kServerNodes, "")) {
    if (!is_ready_node(server) || std::ranges::count(gateways, server.name(), &api::Object::name) > 0)
      continue;
    for (const auto& address : api::node_addresses(server, "InternalIP"))
      for (auto* list : {&published_, &of_others_}) list->push_back(address);
  }
}

void Registration::add_to(Table& table) {
  proxy_protocol_ = ranges_text(table.edge.proxy_protocol);
  if (!options_.has_bridge) return;
  const auto own = api::bridge_addresses(node_);
  table.sources = sources_in(options_.cluster_ranges, own);
  // The tunnels of a gateway carry what its clients send, so a gateway is never trusted as a relay.
  std::set<std::optional<IpAddress>> gateways(own.begin(), own.end());
  for (const auto& each : endpoints_) gateways.insert(each.bridge);
  for (const auto& text : nodes_.index_values(kByBridge))
    if (const auto relay = IpAddress::parse(text); relay && !gateways.contains(relay))
      table.edge.proxy_protocol.push_back({*relay, words_of(relay->family()).bits});
}

std::vector<std::string> Registration::addresses(std::vector<std::string> before,
                                                 const std::vector<int>& ports, bool serves) const {
  if (service_ &&
      std::ranges::all_of(ports, [](int port) { return port == kHttpPort || port == kHttpsPort; })) {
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

api::Object Registration::own_slice(IpFamily family) const {
  if (!node_) return {};
  const auto bridges = api::bridge_addresses(node_);
  const IpAddress* bridge = options_.has_bridge ? of_family(bridges, family) : nullptr;
  for (const auto& text : api::node_addresses(node_, "InternalIP")) {
    const auto address = IpAddress::parse(text);
    if (!address || address->family() != family || !address->names_one_machine()) continue;
    api::Draft<api::discoveryv1::EndpointSlice> slice;
    const auto metadata = slice.metadata();
    metadata.ns().set(api::kGatewayNamespace);
    metadata.name().set(slice_name(options_.node_name, family));
    for (const char* label : {"kubernetes.io/service-name", "endpointslice.kubernetes.io/managed-by"})
      metadata.labels()[label].set(api::kGatewayService);
    metadata.annotations()[api::kBridgeAddressAnnotation].set(bridge == nullptr ? "" : bridge->str());
    metadata.annotations()[api::kProxyProtocolAnnotation].set(fmt::to_string(proxy_protocol_));
    if (!findings_.empty()) metadata.annotations()[kFindingsAnnotation].set(findings_);
    const auto owner = metadata.owner_references().append();
    owner.api_version().set(api::corev1::Node::kApiVersion);
    owner.kind().set(api::corev1::Node::kKind);
    owner.name().set(node_.name());
    owner.uid().set(node_.uid());
    slice.address_type().set_text(words_of(family).name);
    write_service_ports(slice.ports());
    const auto endpoint = slice.endpoints().append();
    endpoint.addresses().append().set(address->str());
    endpoint.node_name().set(node_.name());
    endpoint.conditions().ready().set(is_ready_node(node_));
    return slice.finish();
  }
  return {};
}

rt::Task<Result<void>> Registration::write_own_slice(IpFamily family, bool serves) {
  const api::Gvr& resource = api::resources::kEndpointSlices;
  const api::Key key(api::kGatewayNamespace, slice_name(options_.node_name, family));
  const auto present = std::ranges::find(slices_, key.name, &api::Object::name);
  api::Object wanted = serves ? own_slice(family) : api::Object();
  if (!wanted) {
    // A gateway without routes reads no slices, so its first deletion is unconditional.
    if (present == slices_.end() && has_published_) co_return ok();
    co_return unless_raced(co_await client_.remove(resource, key, client::DeleteOptions()));
  }
  if (present == slices_.end())
    co_return unless_raced(
        co_await client_.create(resource, key.ns, std::move(wanted), client::WriteOptions()));
  const auto content = [](api::discoveryv1::EndpointSlice slice) {
    return std::tuple(slice.endpoints(), slice.metadata().annotations(), slice.metadata().owner_references());
  };
  if (content(*present) != content(wanted))
    co_return unless_raced(co_await client_.update(resource, std::move(wanted), "", client::WriteOptions()));
  co_return ok();
}

rt::Task<Result<void>> Registration::publish(bool serves, std::string findings) {
  findings_ = std::move(findings);
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6})
    MK_CO_TRY(co_await write_own_slice(family, serves));
  has_published_ = true;
  if (serves && !service_)
    MK_CO_TRY(unless_raced(co_await client_.create(api::resources::kServices, api::kGatewayNamespace,
                                                   new_service(), client::WriteOptions())));
  for (const auto& each : endpoints_) {
    if (!each.ready || is_ready_node(nodes_.get(api::Key("", each.node)))) continue;
    auto patch =
        api::parse_json(R"([{"op":"add","path":"/endpoints/0/conditions","value":{"ready":false}}])");
    MK_CO_TRY(unless_raced(co_await client_.patch(
        api::resources::kEndpointSlices, api::Key(api::kGatewayNamespace, each.slice), "",
        client::PatchType::kJson, std::move(patch).value(), client::WriteOptions())));
  }
  co_return ok();
}

}  // namespace mk::gateway
