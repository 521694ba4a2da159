#include "node_slices.h"

#include <fmt/format.h>

#include "mk/api/editors/discoveryv1.h"
#include "mk/api/gateway_service.h"
#include "mk/api/nodes.h"
#include "mk/api/resource.h"
#include "mk/base/strings.h"

namespace mk::gateway {

std::string node_slice_name(const api::Key& service, std::string_view node, IpFamily family) {
  return fmt::format("{}-{}-{}", service.name, node, to_lower(words_of(family).name));
}

api::Object node_slice(const api::Key& service, const api::Object& node, IpFamily family,
                       const std::vector<Binding>& bindings, const api::Object& owner, bool is_ready) {
  if (!node) return {};
  for (const auto& text : api::node_addresses(node, "InternalIP")) {
    const auto address = IpAddress::parse(text);
    if (!address || address->family() != family || !address->names_one_machine()) continue;
    api::Draft<api::discoveryv1::EndpointSlice> slice;
    const auto metadata = slice.metadata();
    metadata.ns().set(service.ns);
    metadata.name().set(node_slice_name(service, node.name(), family));
    metadata.labels()["kubernetes.io/service-name"].set(service.name);
    metadata.labels()[kSliceManagerLabel].set(api::kGatewayService);
    const auto reference = metadata.owner_references().append();
    reference.api_version().set("v1");
    reference.kind().set(owner.kind());
    reference.name().set(owner.name());
    reference.uid().set(owner.uid());
    slice.address_type().set_text(words_of(family).name);
    for (const Binding& each : bindings) {
      if (each.name.empty() || each.port == 0) continue;
      const auto port = slice.ports().append();
      port.name().set(each.name);
      port.port().set(each.port);
      port.protocol().set(each.is_udp() ? api::corev1::Protocol::kUdp : api::corev1::Protocol::kTcp);
    }
    const auto endpoint = slice.endpoints().append();
    endpoint.addresses().append().set(address->str());
    endpoint.node_name().set(node.name());
    endpoint.conditions().ready().set(is_ready);
    return slice.finish();
  }
  return {};
}

rt::Task<Result<void>> write_slice(client::Client& client, api::Object present, api::Object wanted) {
  const api::Gvr& resource = api::resources::kEndpointSlices;
  if (!wanted && !present) co_return ok();
  if (!wanted)
    co_return unless_raced(co_await client.remove(resource, present.key(), client::DeleteOptions()));
  if (!present)
    co_return unless_raced(
        co_await client.create(resource, std::string(wanted.ns()), wanted, client::WriteOptions()));
  const auto content = [](api::discoveryv1::EndpointSlice slice) {
    return std::tuple(slice.endpoints(), slice.ports(), slice.metadata().annotations(),
                      slice.metadata().owner_references());
  };
  if (content(present) == content(wanted)) co_return ok();
  co_return unless_raced(co_await client.update(resource, wanted, "", client::WriteOptions()));
}

Result<void> unless_raced(const Result<api::Object>& written) {
  if (written.ok()) return ok();
  for (const Reason reason : {Reason::kAlreadyExists, Reason::kConflict, Reason::kNotFound})
    if (written.error().is(reason)) return ok();
  return written.error();
}

}  // namespace mk::gateway
