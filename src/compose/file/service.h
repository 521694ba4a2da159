#pragma once

#include "file/reader.h"
#include "mk/api/editors/corev1.h"

// The keys of a service, in groups. Each function applies its keys to the service, its pod or its container.
namespace mk::compose {

namespace corev1 = api::corev1;

struct ServiceKeys {
  Reader& read;
  const Node& node;
  const std::string& project;
  Service& service;
  api::Editor<corev1::PodSpec> pod;
  api::Editor<corev1::Container> container;
};

void read_process(const ServiceKeys& keys);   // the variables, the commands and the health check
void read_security(const ServiceKeys& keys);  // the user, the privileges and the limits
void read_network(const ServiceKeys& keys, std::set<std::string>& internal_networks);
void read_mounts(const ServiceKeys& keys);

// `internal_networks` gets those that the service uses.
Service read_service(Reader& read, const Node& node, const std::string& project,
                     std::set<std::string>& internal_networks);

// The part before the first separator, and the part after it.
std::pair<std::string, std::string> cut_at(std::string_view text, std::string_view separators);

}  // namespace mk::compose
