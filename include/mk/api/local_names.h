#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"

// The names that nodes announce by multicast DNS.
namespace mk::api {

// Of a Service of type LoadBalancer: the names that it asks for, with commas between them.
inline constexpr char kLocalNameAnnotation[] = "mk.io/local-name";
// Of a gateway's EndpointSlice: "HOST=NAMESPACE/SERVICE" for each name of its routes, with commas between
// them. While hosts are reserved, "!HOST=NAMESPACE/SERVICE" or "!HOST=" decides a name, also against
// Services.
inline constexpr char kLocalNamesAnnotation[] = "mk.io/local-names";
// Of the Service default/kubernetes: "true" makes the nodes with `--mdns auto` announce names.
inline constexpr char kMulticastDnsAnnotation[] = "mk.io/mdns";

inline constexpr std::size_t kLocalNamesMax = 256, kLocalNamesOfNamespaceMax = 32;

inline bool is_local_name(std::string_view host) {
  return host.ends_with(".local") && !host.starts_with('.') && host.size() <= 253 &&
         host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.") == std::string_view::npos;
}

// The texts may be no local names. One beyond the limit is kept, so that the excess can be reported.
inline std::vector<std::string> asked_local_names(const Object& service) {
  std::vector<std::string> out;
  for (const std::string_view each : split(service.annotation(kLocalNameAnnotation), ','))
    if (!trim(each).empty() && out.size() <= kLocalNamesOfNamespaceMax) out.push_back(to_lower(trim(each)));
  return out;
}

inline bool may_have_local_names(const Object& service) {
  return corev1::Service(service).spec().type() == corev1::ServiceType::kLoadBalancer;
}

// For an informer of Services: the value "" lists those that ask for a name.
inline std::vector<std::string> local_name_index(const Object& service) {
  return std::vector<std::string>(service.annotation(kLocalNameAnnotation).empty() ? 0 : 1);
}

}  // namespace mk::api
