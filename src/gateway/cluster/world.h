#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/views/corev1.h"
#include "mk/api/views/networkingv1.h"
#include "table/table.h"

// What routes lead to. Pure.
namespace mk::gateway {

namespace corev1 = api::corev1;
namespace networkingv1 = api::networkingv1;

// A port of a Service, by its name, or without one by its number.
struct PortReference {
  explicit PortReference(std::int64_t number_, std::string name_ = {})
      : number(number_), name(std::move(name_)) {}
  explicit PortReference(networkingv1::ServiceBackendPort port) : number(port.number()), name(port.name()) {}
  std::string str() const;  // for messages

  std::int64_t number;
  std::string name;
};

// Empty objects for what does not exist.
struct World {
  std::function<api::Object(api::Key)> service, secret, config_map;
  std::function<std::vector<api::Object>(api::Key service)> slices;
  std::function<Endpoints(const EndpointSource&)> endpoints =
      nullptr;  // optional: a cache of find_endpoints()
};

// That of a Service: {"name": ...} or {"number": ...}; nullptr if there is none.
corev1::ServicePort find_port(const api::Object& service MK_INSIDE, const PortReference& wanted);

// The ready pods behind a port of a Service. Broken if there is no such port.
Backend find_backend(const api::Key& service, const PortReference& port, const World& world);
Endpoints find_endpoints(const EndpointSource& source, const World& world);

// The certificate in a Secret, for the hosts that it names; nullopt if the Secret has no whole one.
std::optional<Certificate> find_certificate(const api::Key& secret, const World& world);
std::optional<Certificate> certificate_in(const api::Object& secret);

// The oldest first, then by name.
bool is_older(const api::Object& one, const api::Object& other);
void sort_by_age(std::vector<api::Object>& objects);

}  // namespace mk::gateway
