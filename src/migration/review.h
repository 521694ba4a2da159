#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "objects.h"

namespace mk::migration {

// What the plan tells the operator beyond the counts.
struct Remarks {
  std::vector<std::string> notes;
  std::vector<std::string> losses;  // each stops the migration unless the operator accepts it
};

// Finds the objects whose effect changes when mk's gateway, DNS and controllers replace k3s' components.
class ObjectReview {
 public:
  void see_converted(const K3sObject& object);
  void see_part_of_traefik(const K3sObject& object);
  void report(Remarks& out) const;

  // mk's IngressClass, if it takes over the default from Traefik's. Without other classes, the gateway
  // creates it as the default anyway.
  std::optional<K3sObject> inherited_class() const;
  // Whether the HelmChartConfig of the replaced Traefik names a certificate resolver.
  bool used_acme() const;
  // The directories of Traefik's volumes, on whichever node it ran.
  std::vector<std::string> traefik_volumes() const;

 private:
  void see_settings(const K3sObject& object);
  void report_gateway(Remarks& out) const;

  Remarks remarks_, about_traefik_;
  std::vector<api::Object> for_gateway_;
  std::multimap<std::string, std::string>
      children_;  // titles of Gateways and routes, by their parents' titles
  std::vector<std::string> dropped_parents_;
  std::map<std::string, std::string> volume_of_claim_;
  std::vector<std::string> traefik_claims_{"kube-system/traefik"}, traefik_empty_dirs_;
  std::set<std::string> ingress_classes_;
  std::optional<std::string> traefik_default_since_;  // the creation time of its class, if that is a default
  bool replaces_traefik_ = false;
};

}  // namespace mk::migration
