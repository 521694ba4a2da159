#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "acme/acme_issuer.h"
#include "finding_reporter.h"
#include "lookups.h"
#include "mk/gateway/gateway.h"
#include "reservation_store.h"

namespace mk::gateway {

// What the owner of IngressSources knows of the cluster.
struct ClusterFacts {
  Settings defaults;
  std::set<IpAddress> node_addresses;
  bool knows_gateway_api = false;
};

// Follows what Ingresses depend on beside the World: the settings, Traefik's objects, further Secrets and
// host names. It adds their routes to a table, reports findings as events, and has ACME certificates issued.
class IngressSources {
 public:
  // `changed` asks for a new table. The tasks run in `group`, which must be stopped before stop().
  IngressSources(rt::Loop& loop, rt::Clock& clock, rt::Random& random, client::Client& client,
                 rt::Group& group, const GatewayOptions& options, std::function<void()> changed);

  rt::Task<> start();  // ends when own_settings() and has_routes() are known, or after a time limit
  rt::Task<> stop();

  Settings own_settings() const;                       // of the ConfigMap alone
  bool has_routes(const api::Objects& classes) const;  // whether one of Traefik's routes is to be served
  rt::Task<> prepare();                                // call this before add_to()
  // False: the table is incomplete, because something was looked up for the first time, and has to be made
  // again. Only then does this function suspend.
  rt::Task<bool> add_to(Table& table, std::vector<api::Object> ingresses, api::Objects classes, World world,
                        ClusterFacts facts, std::vector<Diagnostic> findings);
  void rest(const api::Objects& classes);  // there is nothing to serve
  FindingReporter& reporter() { return reporter_; }
  api::Object find_route(std::string_view kind,
                         const api::Key& key) const;  // of Traefik; the kind in lower case

 private:
  struct Source {
    std::unique_ptr<client::Informer> informer;
    bool is_absent = false;  // its kind is not established
  };

  void add_source(const std::string& kind, const api::Gvr& resource, const std::string& ns,
                  const client::ListOptions& filter);
  rt::Task<> follow_when_defined(Source& source);
  rt::Task<> define_kinds();
  bool knows_sources() const;
  rt::Task<> await_sources();
  std::vector<Diagnostic> routes_of_unknown_classes(const api::Objects& classes) const;
  rt::Task<> repeat_warnings();
  Environment environment(const api::Objects& classes, const ClusterFacts& facts,
                          std::vector<Diagnostic>& findings);

  rt::Clock& clock_;
  rt::Random& random_;
  client::Client& client_;
  rt::Group& group_;
  const GatewayOptions& options_;
  const std::function<void()> changed_;
  std::map<std::string, Source> sources_;  // by kind
  bool is_prepared_ = false;
  Lookups lookups_;
  client::EventRecorder recorder_;
  AcmeIssuer issuer_;
  ReservationStore reservations_;
  FindingReporter reporter_{recorder_};
};

}  // namespace mk::gateway
