#include "zone.h"

#include <algorithm>

#include "configuration.h"
#include "message.h"
#include "mk/api/docker_options.h"
#include "mk/api/views/corev1.h"
#include "mk/api/views/discoveryv1.h"
#include "mk/base/strings.h"

namespace mk::dns {

namespace {

// Of a Service or an EndpointSlice.
template <class Port>
std::vector<ServicePort> read_ports(api::List<Port> list) {
  std::vector<ServicePort> ports;
  for (const Port item : list) {
    ServicePort port;
    port.name = item.name();
    port.protocol = to_lower(item.protocol().value_or(api::corev1::Protocol::kTcp).text());
    port.port = static_cast<std::uint16_t>(std::optional<std::int64_t>(item.port()).value_or(0));
    ports.push_back(std::move(port));
  }
  return ports;
}

// "10-0-0-7", "fd00--7": what names an endpoint that has no hostname.
std::string dashed(std::string_view address) {
  std::string text = address_text(address);
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c == '.' || c == ':'; }, '-');
  return text;
}

}  // namespace

Service read_service(const api::Object& object) {
  const auto spec = api::corev1::Service(object).spec();
  Service service;
  if (spec.type() == api::corev1::ServiceType::kExternalName) {
    service.external_name = spec.external_name();
    return service;
  }
  service.ports = read_ports(spec.ports());
  for (const std::string_view alias : split(object.annotation(api::docker::kAliases), ','))
    if (api::docker::is_host_name(alias) && service.aliases.size() < api::docker::kAliasesMax)
      service.aliases.push_back(to_lower(alias));
  service.headless = spec.cluster_ip() == "None";
  if (service.headless) return service;
  auto add = [&](std::string_view text) {
    auto bytes = address_bytes(text);
    if (bytes && std::find(service.cluster_ips.begin(), service.cluster_ips.end(), *bytes) ==
                     service.cluster_ips.end())
      service.cluster_ips.push_back(std::move(*bytes));
  };
  add(spec.cluster_ip());
  for (const auto ip : spec.cluster_ips()) add(ip);
  return service;
}

// An absent `ready` counts as ready; publishNotReadyAddresses is already in it, by the slice's maker.
Slice read_slice(const api::Object& object, bool* is_cut) {
  const api::discoveryv1::EndpointSlice view(object);
  Slice slice;
  slice.ports = read_ports(view.ports());
  for (const auto item : view.endpoints()) {
    if (!item.conditions().ready().value_or(true)) continue;
    const std::string hostname = to_lower(item.hostname());
    for (const auto address : item.addresses()) {
      auto bytes = address_bytes(address);
      if (!bytes) continue;
      if (slice.endpoints.size() == kSliceAddressesMax) {
        if (is_cut != nullptr) *is_cut = true;
        return slice;
      }
      Endpoint endpoint;
      endpoint.label = hostname.empty() ? dashed(*bytes) : hostname;
      endpoint.address = std::move(*bytes);
      slice.endpoints.push_back(std::move(endpoint));
    }
  }
  return slice;
}

Zone::Zone() : configuration_(std::make_shared<Configuration>(files_)) {}

void Zone::put_files(std::string_view prefix, Files files) {
  std::erase_if(files_, [prefix](const auto& file) { return file.first.starts_with(prefix); });
  files_.merge(files);
  configuration_ = std::make_shared<Configuration>(files_);
}

void Zone::put_service(const api::Key& key, Service fresh) {
  auto [it, added] = services_.try_emplace(key);
  if (added)
    ++namespaces_[key.ns];
  else
    unindex_addresses(key, it->second);
  fresh.slices = std::move(it->second.slices);
  it->second = std::move(fresh);
  index_addresses(key, it->second);
}

void Zone::erase_service(const api::Key& key) {
  const auto it = services_.find(key);
  if (it == services_.end()) return;
  unindex_addresses(key, it->second);
  services_.erase(it);
  const auto ns = namespaces_.find(key.ns);
  if (ns != namespaces_.end() && --ns->second == 0) namespaces_.erase(ns);
}

void Zone::put_slice(const api::Key& key, const std::string& name, Slice fresh) {
  const auto it = services_.find(key);
  if (it == services_.end()) return;
  Slice& slice = it->second.slices[name];
  unindex_slice(key, slice);
  slice = std::move(fresh);
  index_slice(key, slice);
}

void Zone::erase_slice(const api::Key& key, const std::string& name) {
  const auto it = services_.find(key);
  if (it == services_.end()) return;
  const auto slice = it->second.slices.find(name);
  if (slice == it->second.slices.end()) return;
  unindex_slice(key, slice->second);
  it->second.slices.erase(slice);
}

const Service* Zone::service(const std::string& ns, const std::string& name) const {
  const auto it = services_.find(api::Key(ns, name));
  return it == services_.end() ? nullptr : &it->second;
}

const Service* Zone::service_with_alias(const std::string& ns, const std::string& alias) const {
  const api::Key wanted(ns, alias);
  const auto it = aliases_.lower_bound({wanted, ""});
  return it == aliases_.end() || it->first != wanted ? nullptr : service(ns, it->second);
}

const std::vector<AddressName>* Zone::names_of(const std::string& bytes) const {
  const auto it = names_.find(bytes);
  return it == names_.end() ? nullptr : &it->second;
}

void Zone::index_addresses(const api::Key& key, const Service& service) {
  for (const auto& alias : service.aliases) aliases_.emplace(api::Key(key.ns, alias), key.name);
  for (const auto& ip : service.cluster_ips) names_[ip].push_back(AddressName{key, ""});
  for (const auto& [name, slice] : service.slices) index_slice(key, slice);
}

void Zone::unindex_addresses(const api::Key& key, const Service& service) {
  for (const auto& alias : service.aliases) aliases_.erase({api::Key(key.ns, alias), key.name});
  for (const auto& ip : service.cluster_ips) unname(ip, key, "");
  for (const auto& [name, slice] : service.slices) unindex_slice(key, slice);
}

void Zone::index_slice(const api::Key& key, const Slice& slice) {
  for (const auto& endpoint : slice.endpoints)
    names_[endpoint.address].push_back(AddressName{key, endpoint.label});
}

void Zone::unindex_slice(const api::Key& key, const Slice& slice) {
  for (const auto& endpoint : slice.endpoints) unname(endpoint.address, key, endpoint.label);
}

// Removes one of possibly several equal entries: the same endpoint may stand in two slices.
void Zone::unname(const std::string& address, const api::Key& key, const std::string& label) {
  const auto it = names_.find(address);
  if (it == names_.end()) return;
  auto& names = it->second;
  const auto found = std::find_if(names.begin(), names.end(), [&](const AddressName& name) {
    return name.service == key && name.label == label;
  });
  if (found != names.end()) names.erase(found);
  if (names.empty()) names_.erase(it);
}

}  // namespace mk::dns
