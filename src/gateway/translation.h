#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "budget.h"
#include "closures.h"
#include "mk/gateway/review.h"
#include "settings.h"
#include "text.h"
#include "world.h"

// What the translations of Ingresses and IngressRoutes into routes share. Pure.
namespace mk::gateway {

inline constexpr const char* kTraefikGroup = "traefik.io";
inline constexpr const char* kAcmeServerAnnotation = "mk.io/acme-server";

// What routes depend on beside the World.
struct Environment {
  Settings settings;
  std::map<std::string, std::vector<api::Object>> traefik;  // Traefik's objects by kind
  std::function<std::vector<std::string>(const std::string& host)> resolve;
  std::vector<IpRange> cluster_ranges;         // of pods and Services
  std::vector<api::Object> acme_certificates;  // Secrets
  api::Object acme_challenge;                  // a Secret, while a challenge is open
};

struct AcmeHost {
  api::Object about;
  std::int64_t renew_at = 0;  // in Unix seconds; 0: the host has no certificate
};

struct Report {
  std::vector<Finding> findings;
  std::map<std::string, AcmeHost> acme_hosts;
};

// The steps of one table. Each distinct one is checked, stored and charged once.
class StepPool {
 public:
  explicit StepPool(Budget& budget) : budget_(budget) {}

  Result<StepDescription> get(api::Json step);  // kInvalid names what is wrong
  // For a step with the content of a Secret: `make` runs once for each `name`.
  Result<StepDescription> get(const std::string& name, const std::function<Result<api::Json>()>& make);

 private:
  Budget& budget_;
  std::map<std::string, Result<StepDescription>> by_digest_, by_name_;
};

// What the annotations or middlewares of one route ask for.
struct Policy {
  explicit Policy(StepPool& pool) : steps(pool) {}

  StepPool& steps;
  Route route;  // with its steps and authentication servers
  net::HostTls tls;
  std::set<std::string> refused, ignored;  // each names its cause

  void refuse(const std::string& source, const std::string& why) {
    refused.insert(source + " (" + why + ")");
  }
  void ignore(const std::string& source, const std::string& why) {
    ignored.insert(source + " (" + why + ")");
  }
  // Appends a step if it is valid. `source` names a step in messages.
  Result<void> add(api::Json step) { return add_shared(steps.get(std::move(step))); }
  Result<void> add_shared(const Result<StepDescription>& step);
  void guard(const std::string& source, api::Json step);  // the route is refused if the step is not valid
  void guard_shared(const std::string& source, const Result<StepDescription>& step);
  void wish(const std::string& source, api::Json step);  // the route is served without it then
};

class Translation {
 public:
  // `namespaces` is the number of those that have Ingresses or IngressRoutes.
  Translation(const World& world_, const Environment& environment_, Table& table_, std::size_t namespaces);

  // Runs the translation of one object within its budget. If it fails, its routes are removed again, the
  // object gets a finding, and the result is false.
  bool run(const api::Object& object, const std::function<void()>& translate);

  api::Object find(const std::string& kind, const api::Key& key) const;
  // By Traefik's name for an object, "NAMESPACE-NAME@kubernetescrd".
  Result<api::Object> find_by_id(const std::string& kind, std::string_view id) const;
  // By a {name, namespace} in an object of the namespace `ns`.
  Result<api::Object> find_by_reference(const std::string& kind, const api::Json& reference,
                                        const std::string& ns) const;
  api::Object find_default(const std::string& kind) const;  // the oldest object with the name "default"
  Result<api::Object> secret(const api::Key& key) const;

  // The backend for a port of a Service, which may be of type ExternalName. `about` gets a finding if there
  // is no such port.
  Backend backend(const api::Object& about, const api::Key& service, const PortReference& port);
  // Completes a forwardAuth step with the server at `url`, and adds it.
  void add_forward_auth(const api::Object& about, const std::string& source, const std::string& url,
                        api::Json step, std::shared_ptr<const net::ServerProof> proof, Policy& policy);

  // Adds the certificate in a Secret for `hosts`, or for its own names. False: the Secret has none.
  bool add_certificate(const api::Key& secret, const std::vector<std::string>& hosts);
  void want_acme(const api::Object& about, const std::vector<std::string>& hosts);

  // Records the policy's findings and TLS options, and returns its route.
  Route conclude(const api::Object& about, Policy policy, const std::vector<std::string>& hosts);
  void note(const api::Object& about, Finding::Kind kind, std::string message);

  Budget budget;
  StepPool steps{budget};
  Closures closures;
  const World& world;
  const Environment& environment;
  const Settings& settings;
  Table& table;
  Report report;
  std::vector<Certificate> by_own_names;  // they serve the hosts that no route gives a certificate

 private:
  Backend backend_at(const api::Object& about, const std::string& host, std::int64_t port, int aliases);
  Backend follow(const api::Object& about, const api::Key& service, const PortReference& port, int aliases);

  std::map<std::pair<std::string, std::string>, std::vector<api::Object>> by_id_;  // by kind and id
  std::map<std::pair<std::string, Finding::Kind>, std::set<std::string>> noted_;   // by object
  std::set<api::Key> certificates_;                                    // that are in `by_own_names`
  std::set<std::pair<api::Key, std::vector<std::string>>> certified_;  // Secrets and hosts in the table
};

std::shared_ptr<const net::ServerProof> unverified_tls(const std::string& server_name);

}  // namespace mk::gateway
