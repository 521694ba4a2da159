#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/api/object.h"

// What the gateway cannot do for Ingresses and Traefik's objects.
namespace mk::gateway {

// A result of the translation of one object. It becomes an event, and `mk doctor` makes a finding of it.
struct Diagnostic {
  enum class Kind {
    kRefused,    // a protection cannot be enforced, or the object is not served at all
    kIgnored,    // the object is served without a feature
    kBroken,     // it refers to something that does not exist
    kTolerated,  // it is served only because the isolation of namespaces is not enforced
  };
  api::Object about;
  Kind kind;
  std::string message;           // whole sentences
  const char* reason = nullptr;  // of its event, if the kind does not tell it
};

// Whether review() reads objects of a resource such as "ingresses.networking.k8s.io".
bool is_reviewed(std::string_view qualified_resource);

// Tells what the gateway would report in a cluster that has these objects and no other Ingress controller.
// Each object must have its `kind`.
std::vector<Diagnostic> review(const std::vector<api::Object>& objects);

// Whether Traefik's HelmChartConfig is among the objects, and its values name a certificate resolver.
bool names_certificate_resolver(const std::vector<api::Object>& objects);

// The gateway's IngressClass as the default class of a cluster that has these objects.
api::Object default_class_for(const std::vector<api::Object>& objects);

// Whether the object is an Ingress that names no class.
bool lacks_class(const api::Object& object);

}  // namespace mk::gateway
