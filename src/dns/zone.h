#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "mk/api/object.h"

// What cluster DNS knows: an index of Services, and of their EndpointSlices, in the shape in
// which questions come. Changed piece by piece as the informers deliver, so that neither a change nor a
// question costs more than the one service it is about.
namespace mk::dns {

struct ServicePort {
  std::string name, protocol;  // protocol in lower case
  std::uint16_t port = 0;
};

struct Endpoint {
  std::string label;    // its hostname, or its address with dashes
  std::string address;  // 4 or 16 bytes
};

// One EndpointSlice, its ready endpoints only.
struct Slice {
  std::vector<Endpoint> endpoints;
  std::vector<ServicePort> ports;
};

struct Service {
  bool headless = false;
  std::string external_name;             // of type ExternalName, else ""
  std::vector<std::string> cluster_ips;  // 4 or 16 bytes each; empty when headless
  std::vector<ServicePort> ports;
  std::vector<std::string> aliases;     // its further names in the namespace, in lower case
  std::map<std::string, Slice> slices;  // by name
};

// A name that an address has: the endpoint `label` of a service, or the service itself when the label is "".
struct AddressName {
  api::Key service;
  std::string label;
};

Service read_service(const api::Object& object);
inline constexpr std::size_t kSliceAddressesMax = 2000;
// `is_cut` is set if the slice has more than kSliceAddressesMax ready addresses.
Slice read_slice(const api::Object& object, bool* is_cut = nullptr);

class Configuration;

class Zone {
 public:
  Zone();
  // Replaces the files whose paths begin with `prefix`.
  void put_files(std::string_view prefix, std::map<std::string, std::string, std::less<>> files);
  const Configuration& configuration() const { return *configuration_; }

  void put_service(const api::Key& key, Service fresh);
  void erase_service(const api::Key& key);

  // Slices of a Service that is not known yet are ignored: the caller puts them again. `key` is the
  // Service's.
  void put_slice(const api::Key& key, const std::string& name, Slice fresh);
  void erase_slice(const api::Key& key, const std::string& name);

  const Service* service(const std::string& ns, const std::string& name) const;
  // The Service with this alias; the first by name, if several have it.
  const Service* service_with_alias(const std::string& ns, const std::string& alias) const;
  bool has_namespace(const std::string& ns) const { return namespaces_.contains(ns); }  // has a Service in it
  const std::vector<AddressName>* names_of(const std::string& address_bytes) const;
  std::size_t services() const { return services_.size(); }

 private:
  void index_addresses(const api::Key& key, const Service& service);
  void unindex_addresses(const api::Key& key, const Service& service);
  void index_slice(const api::Key& key, const Slice& slice);
  void unindex_slice(const api::Key& key, const Slice& slice);
  void unname(const std::string& address, const api::Key& key, const std::string& label);

  std::unordered_map<api::Key, Service, api::KeyHash> services_;
  std::unordered_map<std::string, std::size_t> namespaces_;  // how many services each holds
  std::unordered_map<std::string, std::vector<AddressName>> names_;
  std::set<std::pair<api::Key, std::string>>
      aliases_;  // an alias in its namespace, and a Service that has it
  std::map<std::string, std::string, std::less<>> files_;
  std::shared_ptr<const Configuration> configuration_;
};

}  // namespace mk::dns
