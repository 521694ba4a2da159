#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/budget.h"
#include "cluster/settings.h"
#include "cluster/world.h"
#include "ingress/closures.h"
#include "ingress/host_owners.h"
#include "mk/gateway/review.h"
#include "table/text.h"

// What the translations of Ingresses and IngressRoutes into routes share. Pure.
namespace mk::gateway {

inline constexpr const char* kTraefikGroup = "traefik.io";
inline constexpr const char* kAcmeServerAnnotation = "mk.io/acme-server";
inline constexpr const char* kTraefikRouteKinds[] = {"IngressRoute", "IngressRouteTCP", "IngressRouteUDP"};
inline constexpr const char* kNotServed = "NotServed";  // the reason of events

// What routes depend on beside the World.
struct Environment {
  Settings settings;
  std::map<std::string, std::vector<api::Object>> traefik;  // Traefik's objects by kind
  std::function<std::vector<std::string>(const std::string& host)> resolve;
  std::vector<IpRange> cluster_ranges;              // of pods and Services
  std::set<IpAddress> node_addresses;               // with the other addresses at which a node answers
  std::string reservations;                         // see HostOwners::decide()
  std::vector<api::Object> acme_certificates;       // Secrets
  api::Object acme_challenge;                       // a Secret, while a challenge is open
  std::map<std::string, std::string> dns_failures;  // of this server's last orders, by name

  const std::vector<api::Object>& objects(const std::string& kind) const;  // of Traefik
  void add_chart_objects();  // from `settings`; as in Helm, they patch the objects that exist
};

// The Ingresses and Traefik's routes, by the names of their routes.
class RouteOwners {
 public:
  RouteOwners(const std::vector<api::Object>& ingresses, const Environment& environment);
  api::Object find(const Route& route) const;  // empty for other routes

 private:
  std::map<std::string, api::Object> objects_;
};

struct AcmeHost {
  api::Object about;
  std::int64_t renew_at = 0;    // in Unix seconds; 0: the host has no certificate
  std::string renewal_id = {};  // of that certificate (RFC 9773)
  bool uses_dns = false;
  bool is_trusted = false;  // an administrator wants it
};

struct Report {
  std::vector<Diagnostic> findings;
  std::map<std::string, AcmeHost> acme_hosts;
  std::string reservations;
};

// The steps of one table. Each distinct one is checked, stored and charged once.
class StepPool {
 public:
  explicit StepPool(Budget& budget) : budget_(budget) {}

  Result<StepDescription> get(StepSpec step);  // kInvalid names what is wrong
  // For a step with the content of a Secret: `make` runs once for each `name`.
  Result<StepDescription> get(const std::string& name, const std::function<Result<StepSpec>()>& make);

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
  Result<void> add(StepSpec step) { return add_shared(steps.get(std::move(step))); }
  Result<void> add_shared(const Result<StepDescription>& step);
  void guard(const std::string& source, StepSpec step);  // the route is refused if the step is not valid
  void guard_shared(const std::string& source, const Result<StepDescription>& step);
  void wish(const std::string& source, StepSpec step);  // the route is served without it then
};

class Translation {
 public:
  // `namespaces` is the number of those that have Ingresses or IngressRoutes.
  Translation(const World& world_, const Environment& environment_, Table& table_, std::size_t namespaces);

  // Runs the translation of one object within its budget. If it fails, its routes are removed again, the
  // object gets a finding, and the result is false.
  bool run(const api::Object& object, const std::function<void()>& translate);

  api::Object find(const std::string& kind, const api::Key& key) const;
  // By Traefik's name for an object, "NAMESPACE-NAME@kubernetescrd", in an annotation for `about`. An empty
  // `about` stands for the settings.
  Result<api::Object> find_by_id(const std::string& kind, std::string_view id, const api::Object& about);
  // By a {name, namespace} in an object of the namespace `ns`.
  Result<api::Object> find_by_reference(const std::string& kind, const api::Json& reference,
                                        const std::string& ns) const;
  bool may_cross(std::string_view ns) const;                // whether its objects may refer to anything
  api::Object find_default(const std::string& kind) const;  // the oldest object with the name "default"
  Result<api::Object> secret(const api::Key& key) const;

  // The backend for a port of a Service, which may be of type ExternalName. `about` gets a finding if there
  // is no such port.
  Backend backend(const api::Object& about, const api::Key& service, const PortReference& port);
  // Completes a forwardAuth step with the server at `url`, and adds it.
  void add_forward_auth(const api::Object& about, const std::string& source, const std::string& url,
                        spec::ForwardAuth step, std::shared_ptr<const net::ServerProof> proof,
                        Policy& policy);

  // Adds the certificate in a Secret for `hosts`, or for its own names. False: the Secret has none.
  // `ns` is that of the object that gives it, or "" for the operator.
  bool add_certificate(std::string_view ns, const api::Key& secret, const std::vector<std::string>& hosts);

  // Records the policy's findings and TLS options, and returns its route.
  Route conclude(const api::Object& about, Policy policy, const std::vector<std::string>& hosts);
  void keep_foreign_tls_options_off();  // reserved hosts; call it when all routes are concluded
  void note(const api::Object& about, Diagnostic::Kind kind, std::string message,
            const char* reason = nullptr);
  // Reports what only the setting namespace-isolation=warn permits. Without a `cure`, the namespace needs
  // trust.
  void tolerate(const api::Object& about, const std::string& what, const std::string& cure);

  Budget budget;
  StepPool steps{budget};
  Closures closures;
  const World& world;
  const Environment& environment;
  const Settings& settings;
  Table& table;
  Report report;
  HostOwners owners{settings};
  std::vector<std::pair<std::string, AcmeHost>> acme_wishes;  // by host; several objects may want one
  std::vector<Certificate> by_own_names;  // they serve the hosts that no route gives a certificate

 private:
  // A name or an address that an object of the namespace `ns` gives as a server.
  struct Referral {
    const api::Object& about;
    std::string ns;
    int aliases;  // the ExternalNames that have led here; 0 for the URL of an authentication server
  };

  Result<api::Object> resolve_id(const std::string& kind, std::string_view id, std::string_view ns) const;
  // Refuses what earlier releases permitted, unless the isolation of namespaces only warns. `what` begins
  // with "the".
  Result<void> confine(const api::Object& about, const std::string& what, const std::string& cure);
  Result<void> check_address(const Referral& from, const IpAddress& address, std::int64_t port);
  Result<Backend> backend_at(const Referral& from, const std::string& host, std::int64_t port);
  Backend follow(const api::Object& about, const api::Key& service, const PortReference& port, int aliases);

  std::map<std::pair<std::string, std::string>, std::vector<api::Object>> by_id_;    // by kind and id
  std::map<std::pair<std::string, Diagnostic::Kind>, std::set<std::string>> noted_;  // by object
  std::map<std::string, std::map<std::string, net::HostTls>> tls_options_;           // by host and namespace
  std::set<api::Key> certificates_;                                    // that are in `by_own_names`
  std::set<std::pair<api::Key, std::vector<std::string>>> certified_;  // Secrets and hosts in the table
};

std::shared_ptr<const net::ServerProof> unverified_tls(const std::string& server_name);

}  // namespace mk::gateway
