#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "objects.h"

namespace mk::migration {

// Which objects of a k3s go on in mk, and how they are changed. All of them are shown once, then judged.
class Selection {
 public:
  explicit Selection(bool keep_traefik = false) : keep_traefik_(keep_traefik) {}

  void see(const K3sObject& object);
  void settle();

  // False: it is left out. True: it goes on, and has been changed where mk does something in its own way.
  bool take(K3sObject& object);

  // The component of an object that is left out; "" if the object is only a record that mk recreates.
  std::string component_of(const K3sObject& object) const;

  // What k3s had installed and mk brings itself ("CoreDNS"), of what was seen.
  const std::set<std::string>& components() const { return components_; }
  // Names that the API's certificate had, by which kubeconfigs may reach it.
  const std::set<std::string>& served_names() const { return served_names_; }
  // What goes on to be there and does nothing in mk, with what to do, and the changes to know of.
  std::vector<std::string> idle() const;

 private:
  struct Seen {
    std::string id, uid, component;   // component: left out, as this is k3s' own; "": it goes on
    std::string chart;                // "namespace/name" of the Helm chart that made it
    std::string kind, defines;        // "routes.example.com": of what resource it is, and which it defines
    std::string service;              // "namespace/name" of a Service
    std::vector<std::string> owners;  // their uids
    bool holds_data = false;          // it goes on, whichever component made it
  };

  void note(const K3sObject& object);
  void keep_without_component(K3sObject& object, const std::string& component);

  std::string packaged_as(const K3sObject& object) const;
  void adopt_release(K3sObject& chart);
  void drop_reinstall(K3sObject& object);

  bool keep_traefik_;
  std::vector<Seen> seen_;
  std::set<std::string> packaged_charts_;
  std::map<std::string, std::string> gone_;  // the component of each object that is left out, by id
  std::set<std::string> gone_uids_;
  std::map<std::string, std::string> kept_;  // the component of each object that outlives it, by id
  std::vector<std::string> kept_names_;      // the same for the plan
  std::set<std::string> balanced_;           // Services whose addresses k3s' load balancer gave
  std::vector<std::string> notes_;
  std::set<std::string> components_, served_names_;
  std::set<std::string> succeeded_jobs_;
  std::map<std::string, std::int64_t> config_generations_;  // of HelmChartConfigs
};

}  // namespace mk::migration
