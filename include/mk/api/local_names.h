#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/types.h"
#include "mk/base/strings.h"

// The names that nodes announce by multicast DNS.
namespace mk::api {

// Of a Service of type LoadBalancer: the names that it asks for, with commas between them.
inline constexpr char kLocalNameAnnotation[] = "mk.io/local-name";
// Of a gateway's EndpointSlice: the names of its routes, as local_names_text() writes them.
inline constexpr char kLocalNamesAnnotation[] = "mk.io/local-names";
// Of the ConfigMap kube-system/mk-node-hosts: the names that the nodes announce, in the same form.
inline constexpr char kLocalNamesKey[] = "LocalNames";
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

inline bool asks_for_local_names(const Object& service) {
  return service && !service.annotation(kLocalNameAnnotation).empty();
}

// The Service that each name leads to. The gateway's Service stands for Ingresses and routes.
using LocalNameMap = std::map<std::string, Key>;

// "HOST=NAMESPACE/SERVICE" for each name, with commas between them.
inline std::string local_names_text(const LocalNameMap& names) {
  std::string out;
  for (const auto& [host, service] : names) out += (out.empty() ? "" : ",") + host + "=" + service.str();
  return out;
}

inline LocalNameMap parse_local_names(std::string_view text) {
  LocalNameMap out;
  for (const std::string_view entry : split(text, ',')) {
    const auto sides = split(entry, '=');
    const auto key = split(sides.size() == 2 ? sides[1] : "", '/');
    if (key.size() == 2 && is_local_name(sides[0]) && out.size() < kLocalNamesMax)
      out.try_emplace(std::string(sides[0]), std::string(key[0]), std::string(key[1]));
  }
  return out;
}

}  // namespace mk::api
