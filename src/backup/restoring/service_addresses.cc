#include "restoring/service_addresses.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>

#include "mk/api/add_on_annotations.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/load_balancers.h"
#include "mk/base/strings.h"

namespace mk::backup {
namespace {

std::string node_port_name(std::int64_t port) {
  return fmt::format("node port {}", port);
}

std::string pool_address_name(const std::string& address) {
  return "address " + address;
}

std::string external_address_name(std::string_view address, api::corev1::ServicePort port) {
  return fmt::format("port {}/{} at {}", port.port(), port.protocol().text(), address);
}

std::vector<std::string> published_addresses_of(const api::Object& service) {
  const auto spec = api::corev1::Service(service).spec();
  std::vector<std::string> out;
  for (const auto port : spec.ports())
    if (port.node_port() != 0) out.push_back(node_port_name(port.node_port()));
  for (const std::string_view address : spec.external_ips())
    for (const auto port : spec.ports()) out.push_back(external_address_name(address, port));
  if (spec.health_check_node_port() != 0) out.push_back(node_port_name(spec.health_check_node_port()));
  const std::vector<std::string> of_pool = api::pool_addresses(service);
  for (const std::string& address : of_pool) out.push_back(pool_address_name(address));
  // Any other load balancer shares the addresses of the nodes.
  if (of_pool.empty() && spec.load_balancer_class().empty())
    for (const std::string& address : api::load_balancer_ips(service))
      for (const auto port : spec.ports()) out.push_back(external_address_name(address, port));
  return out;
}

bool may_share_address(const api::Object& one, const api::Object& other) {
  return std::ranges::any_of(api::kSharedAddressAnnotations, [&](std::string_view key) {
    return !one.annotation(key).empty() && one.annotation(key) == other.annotation(key);
  });
}

}  // namespace

AddressBook::AddressBook(const std::vector<api::Object>& services) {
  for (const api::Object& service : services)
    for (std::string& address : published_addresses_of(service))
      holders_.emplace(std::move(address), service);
}

std::map<std::string, std::string> AddressBook::taken_from(const api::Object& saved) const {
  std::map<std::string, std::string> out;
  for (const std::string& address : published_addresses_of(saved)) {
    const bool is_of_pool = address.starts_with(pool_address_name(""));
    for (auto [holder, end] = holders_.equal_range(address); holder != end; ++holder)
      if (!is_of_pool || !may_share_address(saved, holder->second))
        out.emplace(address, holder->second.key().str());
  }
  return out;
}

api::Object with_saved_addresses(const api::Object& renewed, const api::Object& saved, KeptAddresses kept,
                                 const std::vector<std::string>& given_up) {
  const auto is_lost = [&](const std::string& address) {
    return kept == KeptAddresses::kNone || std::ranges::count(given_up, address) > 0;
  };
  const api::corev1::Service service(renewed);
  api::Draft out(service);
  if (kept != KeptAddresses::kAll && service.spec().cluster_ip() != "None") {
    out.spec().cluster_ip().erase();
    out.spec().cluster_ips().erase();
  }
  if (is_lost(node_port_name(service.spec().health_check_node_port())))
    out.spec().health_check_node_port().erase();
  if (service.spec().ports())
    out.spec().ports().for_each([&is_lost](api::corev1::ServicePort port, auto editor) {
      if (is_lost(node_port_name(port.node_port()))) editor.node_port().erase();
    });
  if (service.spec().external_ips())
    api::erase_elements(out.spec().external_ips(), [&](std::string_view address) {
      return std::ranges::any_of(service.spec().ports(), [&](api::corev1::ServicePort port) {
        return is_lost(external_address_name(address, port));
      });
    });
  std::vector<std::string> addresses = api::pool_addresses(saved);
  const auto is_lost_to_pool = [&is_lost](const std::string& each) {
    return is_lost(pool_address_name(each));
  };
  // A Service that requests a taken address would get none.
  if (std::erase_if(addresses, is_lost_to_pool) > 0 || kept == KeptAddresses::kNone) {
    out.spec().load_balancer_ip().erase();
    for (const std::string_view key : api::kRequestedAddressAnnotations)
      if (renewed.find_annotation(key)) out.metadata().annotations()[key].erase();
  }
  if (!addresses.empty())
    out.metadata().annotations()[api::kFormerAddressesAnnotation].set(join(addresses, ","));
  else if (renewed.find_annotation(api::kFormerAddressesAnnotation))
    out.metadata().annotations()[api::kFormerAddressesAnnotation].erase();
  return out.finish();
}

}  // namespace mk::backup
