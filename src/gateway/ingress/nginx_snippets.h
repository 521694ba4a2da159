#pragma once

#include <string>
#include <vector>

#include "ingress/dialects.h"

namespace mk::gateway {

// The annotations server-snippet and configuration-snippet as the steps of one path. Pure.
class PathSnippets {
 public:
  // Takes the annotations.
  PathSnippets(const IngressPath& path, Annotations& annotations, Translation& translation, Policy& policy);

  void add_before_authentication();
  void add_after_authentication();  // a header that a snippet sets must not count as the client's login

 private:
  struct Use {
    std::string source, text;
    bool is_of_server, only_denies;
  };

  spec::Snippet step_of(const Use& use) const;

  Policy& policy_;
  const bool is_only_route_;
  std::vector<Use> uses_;
};

}  // namespace mk::gateway
