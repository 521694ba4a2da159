#pragma once

#include <string>
#include <vector>

#include "mk/api/object.h"

// Annotations of other Ingress controllers. This classifies those that no dialect of the gateway applies.
namespace mk::gateway {

// Its value lists, with commas, the annotations that the operator accepts to have no effect.
inline constexpr const char* kIgnoreAnnotations = "mk.io/ignore-annotations";

// Sorted names, without those that kIgnoreAnnotations lists.
struct ForeignAnnotations {
  std::vector<std::string> protective;  // they restrict access, so the Ingress is not served
  std::vector<std::string> other;       // the Ingress is served without them
  bool https_only = false;
  bool http_only = false;  // Traefik applies the annotations to port 80 alone
};

ForeignAnnotations foreign_annotations(const api::Object& ingress);

}  // namespace mk::gateway
