#pragma once

#include <map>
#include <string>
#include <vector>

#include "ingress/dialects.h"

namespace mk::gateway {

// Takes an annotation of nginx that is not a protection, and so does not apply to Traefik's class.
std::string nginx_option(const api::Object& ingress, Annotations& annotations, const char* name);
// The other name of a host for from-to-www-redirect; "" if it has none.
std::string www_partner(const std::string& host);
// The hosts of its rules, and the further names that its annotations give them.
std::vector<std::string> names_of_ingress(const api::Object& ingress);

// What ingress-nginx applies to a whole host, merged from all Ingresses with a rule for it. The oldest
// Ingress that has a setting decides it. Pure.
class IngressHosts {
 public:
  // `ingresses` are sorted by age.
  IngressHosts(const std::vector<api::Object>& ingresses, Translation& translation);

  const HostSettings& settings(const std::string& host) const;
  std::string tenant_of(const api::Object& ingress) const;  // "" unless tenants are enforced
  bool has_patterns(const api::Object& ingress, const std::string& host) const;
  bool has_failed(const api::Object& ingress) const { return failed_.contains(ingress.key()); }
  // Reserves a name for a redirect. False: it is a host, an alias or reserved.
  bool reserve(const std::string& name);
  // Gives each alias the TLS options of its host. Call this when all routes are translated.
  void share_tls_options() const;

 private:
  std::set<std::string> hosts_of(const api::Object& ingress) const;  // those that its namespace may serve
  void merge(const api::Object& ingress, const std::set<std::string>& hosts);
  void add_app_root(const api::Object& ingress, const std::string& host, const std::string& root);
  void close(const api::Object& ingress, const std::set<std::string>& hosts);

  Translation& translation_;
  std::map<std::string, HostSettings> hosts_;
  std::set<api::Key> failed_;
};

}  // namespace mk::gateway
