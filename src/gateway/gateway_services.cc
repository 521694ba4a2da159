#include "gateway_services.h"

#include <algorithm>

#include "gateway_api/own_addresses.h"
#include "mk/api/any_object.h"
#include "mk/api/endpoints.h"
#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/base/log.h"
#include "node_slices.h"

namespace mk::gateway {
namespace {

constexpr const char* kOfGateways = "of gateways";  // an index

bool is_owned_by_gateway(const api::Object& service) {
  const auto owners = api::corev1::Service(service).metadata().owner_references();
  return is_gateway_service(service) &&
         std::ranges::any_of(owners, [](auto each) { return each.kind() == "Gateway"; });
}

}  // namespace

GatewayServices::GatewayServices(client::Client& client, client::Informer& services, client::Informer& slices,
                                 const Registration& registration)
    : client_(client), services_(services), slices_(slices), registration_(registration) {
  services.add_index(kOfGateways, [](const api::Object& service) {
    return std::vector<std::string>(is_owned_by_gateway(service) ? 1 : 0);
  });
  slices.add_index(kOfGateways, [](const api::Object& slice) {
    return slice.label(kSliceManagerLabel) == api::kGatewayService ? api::service_index(slice)
                                                                   : std::vector<std::string>();
  });
}

rt::Task<Result<void>> GatewayServices::write_service(OwnAddress wanted, std::vector<Binding> bindings) {
  const api::Gvr& resource = api::resources::kServices;
  const api::Key key = service_key_of(wanted.gateway);
  const api::Object present = services_.get(key);
  if (present && !is_service_of(present, wanted.gateway)) co_return ok();  // the Gateway's status tells it
  const api::Object service = service_for(wanted, present);
  if (!present)
    co_return unless_raced(co_await client_.create(resource, key.ns, service, client::WriteOptions()));
  if (!api::same_content(present, service))
    MK_CO_TRY(unless_raced(co_await client_.update(resource, service, "", client::WriteOptions())));

  std::erase_if(bindings, [&wanted](const Binding& each) { return !wanted.ports.contains(each.door.port); });
  const api::Object node = registration_.node();
  const bool serves = node && registration_.is_ready_gateway(node.name()) &&
                      std::ranges::any_of(bindings, [](const Binding& each) { return each.port != 0; });
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6}) {
    if (!node) break;
    const api::Object slice = serves ? node_slice(key, node, family, bindings, present, true) : api::Object();
    const api::Object before = slices_.get({key.ns, node_slice_name(key, node.name(), family)});
    MK_CO_TRY(co_await write_slice(client_, before, slice));
  }
  // A gateway that has failed or was turned off cannot withdraw its slices.
  const std::vector<api::Object> all = slices_.by_index(kOfGateways, key.str());
  for (const api::Object& slice : all) {
    const auto endpoints = api::gateway_endpoints({slice});
    if (!endpoints.empty() && !registration_.is_ready_gateway(endpoints.front().node))
      MK_CO_TRY(co_await write_slice(client_, slice, api::Object()));
  }
  co_return ok();
}

rt::Task<std::vector<Diagnostic>> GatewayServices::write(std::vector<OwnAddress> wanted,
                                                         std::vector<Binding> bindings) {
  const std::vector<api::Object> present = services_.by_index(kOfGateways, "");
  for (const api::Object& service : present) {
    const auto is_wanted = [&service](const OwnAddress& each) {
      return is_service_of(service, each.gateway);
    };
    if (service.deleting() || std::ranges::any_of(wanted, is_wanted)) continue;
    client::DeleteOptions options;
    options.uid = service.uid();
    const auto removed =
        unless_raced(co_await client_.remove(api::resources::kServices, service.key(), std::move(options)));
    if (!removed.ok())
      Log("gateway").warn("cannot delete the Service of a Gateway", "service", service.key().str(), "error",
                          removed.error().message());
  }
  std::vector<Diagnostic> out;
  for (const OwnAddress& each : wanted) {
    const auto written = co_await write_service(each, bindings);
    if (!written.ok())
      out.push_back({each.gateway, Diagnostic::Kind::kBroken,
                     "The gateway cannot write the Service for this Gateway's address, or its endpoints: " +
                         written.error().message(),
                     "NotServed"});
  }
  co_return out;
}

}  // namespace mk::gateway
