#include "ingress_sources.h"

#include <algorithm>
#include <set>

#include "ingress/ingress_hosts.h"
#include "ingress/ingresses.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/secrets.h"
#include "mk/base/strings.h"
#include "mk/rt/backoff.h"

namespace mk::gateway {
namespace {

constexpr auto kSourcesTime = std::chrono::seconds(10);
constexpr auto kWarningsAgain = std::chrono::minutes(30);  // events last an hour
const api::Gvr kCrds{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};
const api::Gvr kMaps{"", "v1", "configmaps"};

struct TraefikKind {
  const char *name, *resource;
};
constexpr TraefikKind kTraefikKinds[] = {{"IngressRoute", "ingressroutes"},
                                         {"Middleware", "middlewares"},
                                         {"ServersTransport", "serverstransports"},
                                         {"TLSOption", "tlsoptions"},
                                         {"TLSStore", "tlsstores"},
                                         {"MiddlewareTCP", "middlewaretcps"},
                                         {"IngressRouteTCP", "ingressroutetcps"},
                                         {"IngressRouteUDP", "ingressrouteudps"}};

// The schema accepts any spec, so that Traefik itself can use the definition. The gateway checks the fields.
api::Object traefik_definition(const TraefikKind& kind) {
  return api::Object(
      api::parse_json(
          std::string(R"({"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",)") +
              R"("metadata":{"name":")" + kind.resource +
              R"(.traefik.io"},"spec":{"group":"traefik.io","scope":"Namespaced",)" + R"("names":{"kind":")" +
              kind.name + R"(","plural":")" + kind.resource +
              R"("},"versions":[{"name":"v1alpha1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object",)" +
              R"("properties":{"spec":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}}}]}})",
          own_data())
          .value());
}

client::ListOptions named(const std::string& name) {
  client::ListOptions out;
  out.field_selector = std::string("metadata.namespace=") + kSystemNamespace + ",metadata.name=" + name;
  return out;
}

}  // namespace

IngressSources::IngressSources(rt::Loop& loop, rt::Clock& clock, rt::Random& random, client::Client& client,
                               rt::Group& group, const GatewayOptions& options, std::function<void()> changed)
    : clock_(clock),
      random_(random),
      client_(client),
      group_(group),
      options_(options),
      changed_(std::move(changed)),
      lookups_(loop, clock, random, client, changed_),
      recorder_(client, clock, group, "gateway", ""),
      issuer_(loop, clock, client, recorder_, changed_),
      reservations_(clock, client, group, changed_) {}

void IngressSources::add_source(const std::string& kind, const api::Gvr& resource, const std::string& ns,
                                const client::ListOptions& filter) {
  Source& source = sources_[kind];
  source.informer = std::make_unique<client::Informer>(client_, clock_, random_, resource, ns, filter);
  source.informer->on_change([this](const api::Object&, const api::Object&) { changed_(); });
  if (resource.group.empty()) {
    source.informer->start(group_);
  } else {
    group_.spawn("follow a custom resource", follow_when_defined(source));
  }
}

rt::Task<> IngressSources::follow_when_defined(Source& source) {
  const api::Gvr resource = source.informer->resource();
  for (rt::Backoff retry(std::chrono::milliseconds(250), std::chrono::minutes(1));;) {
    auto found = co_await client_.get(kCrds, api::Key("", resource.qualified()));
    if (found.ok() && !api::defined_resources(*found).empty()) break;
    source.is_absent = found.ok() || found.error().is(Reason::kNotFound);
    co_await clock_.sleep_for(retry.next());
  }
  source.is_absent = false;
  source.informer->start(group_);
}

rt::Task<> IngressSources::define_kinds() {
  for (const TraefikKind& kind : kTraefikKinds) {
    const api::Object wanted = traefik_definition(kind);
    for (rt::Backoff retry(std::chrono::seconds(1), std::chrono::minutes(1));;) {
      auto found = co_await client_.get(kCrds, wanted.key());
      client::WriteOptions options;
      options.field_manager = "kubectl";  // so that applying Traefik's own definition meets no conflict
      if (!found.ok() && found.error().is(Reason::kNotFound))
        found = co_await client_.patch(kCrds, wanted.key(), "", client::PatchType::kApply,
                                       api::view_of<api::Value>(wanted).parse(), std::move(options));
      if (found.ok()) break;
      co_await clock_.sleep_for(retry.next());
    }
  }
}

bool IngressSources::knows_sources() const {
  return std::ranges::all_of(
      sources_, [](const auto& each) { return each.second.is_absent || each.second.informer->synced(); });
}

// A table without these objects would close routes that a surviving gateway process serves.
rt::Task<> IngressSources::await_sources() {
  const auto deadline = clock_.mono() + kSourcesTime;
  while (!knows_sources() && clock_.mono() < deadline)
    co_await clock_.sleep_for(std::chrono::milliseconds(10));
}

rt::Task<> IngressSources::start() {
  group_.spawn("define Traefik's kinds", define_kinds());
  add_source("ConfigMap", kMaps, kSystemNamespace, named(kSettingsName));
  for (const char* kind : kTraefikRouteKinds)
    add_source(kind, {kTraefikGroup, "v1alpha1", to_lower(kind) + "s"}, "", client::ListOptions());
  return await_sources();
}

rt::Task<> IngressSources::stop() {
  co_await issuer_.release_lock();
  co_await lookups_.stop();
}

rt::Task<> IngressSources::prepare() {
  if (std::exchange(is_prepared_, true)) co_return;
  for (const TraefikKind& kind : kTraefikKinds)
    if (!sources_.contains(kind.name))
      add_source(kind.name, api::Gvr(kTraefikGroup, "v1alpha1", kind.resource), "", client::ListOptions());
  add_source("HelmChartConfig", api::Gvr("helm.cattle.io", "v1", "helmchartconfigs"), kSystemNamespace,
             named("traefik"));
  client::ListOptions issued;
  issued.label_selector = kAcmeCertificates;
  add_source("Secret", api::resources::kSecrets, kSystemNamespace, issued);
  if (options_.orders_certificates) group_.spawn("issue certificates", issuer_.run());
  group_.spawn("gateway warnings", repeat_warnings());
  co_await await_sources();
}

Settings IngressSources::own_settings() const {
  std::vector<Diagnostic> unused;
  return read_settings(
      sources_.at("ConfigMap").informer->get({kSystemNamespace, kSettingsName}), {},
      [](const api::Key&) { return api::Object(); }, unused);
}

bool IngressSources::has_routes(const api::Objects& classes) const {
  for (const char* kind : kTraefikRouteKinds)
    for (const api::Object& each : sources_.at(kind).informer->all())
      if (is_our_traefik_object(each, classes)) return true;
  return false;
}

api::Object IngressSources::find_route(std::string_view kind, const api::Key& key) const {
  for (const char* each : kTraefikRouteKinds)
    if (to_lower(each) == kind) return sources_.at(each).informer->get(key);
  return {};
}

Environment IngressSources::environment(const api::Objects& classes, const ClusterFacts& facts,
                                        std::vector<Diagnostic>& findings) {
  Environment out;
  const api::Object chart = sources_.at("HelmChartConfig").informer->get({kSystemNamespace, "traefik"});
  const auto find_secret = [this](const api::Key& key) {
    return lookups_.get(api::resources::kSecrets, key);
  };
  out.settings = read_settings(sources_.at("ConfigMap").informer->get({kSystemNamespace, kSettingsName}),
                               api::has_traefik_class(classes) ? api::Object() : chart, find_secret, findings,
                               facts.defaults);
  for (const TraefikKind& kind : kTraefikKinds)
    for (const api::Object& each : sources_.at(kind.name).informer->all())
      if (is_our_traefik_object(each, classes)) out.traefik[kind.name].push_back(each);
  out.add_chart_objects();
  out.cluster_ranges = options_.cluster_ranges;
  out.node_addresses = facts.node_addresses;
  out.resolve = [this](const std::string& host) { return lookups_.addresses(host); };
  out.acme_certificates = sources_.at("Secret").informer->all();
  out.dns_failures = issuer_.dns_failures();
  if (const std::string problem = issuer_.provider_problem();
      !problem.empty() && out.settings.acme.dns.is_on())
    findings.push_back({out.settings.dns_source, Diagnostic::Kind::kBroken,
                        "On " + options_.node_name + ": " + problem, kCertificateFailed});
  if (out.settings.acme.is_on())
    out.acme_challenge = lookups_.get(api::resources::kSecrets, {kSystemNamespace, kChallengeSecret});
  return out;
}

rt::Task<bool> IngressSources::add_to(Table& table, std::vector<api::Object> ingresses, api::Objects classes,
                                      World world, ClusterFacts facts, std::vector<Diagnostic> findings) {
  world.secret = [this, of_type_tls = world.secret](const api::Key& key) {
    const api::Object found = of_type_tls(key);
    return found ? found : lookups_.get(api::resources::kSecrets, key);
  };
  world.config_map = [this](const api::Key& key) { return lookups_.get(kMaps, key); };
  Environment present = environment(classes, facts, findings);
  const bool reserves = present.settings.reservation() != Enforcement::kOff;
  const api::Object reserved =
      reserves ? lookups_.get(api::resources::kSecrets, ReservationStore::key()) : api::Object();
  present.reservations = ReservationStore::text_in(reserved);
  Report made = add_ingresses(std::move(ingresses), world, table, present);
  if (co_await lookups_.settle()) co_return false;
  lookups_.drop_unused();
  // A host must not lose its reservation because its objects are not known yet.
  if (reserves && facts.knows_gateway_api && knows_sources()) reservations_.save(reserved, made.reservations);
  findings.insert(findings.end(), made.findings.begin(), made.findings.end());
  std::ranges::move(routes_of_unknown_classes(classes), std::back_inserter(findings));
  reporter_.replace(FindingReporter::Source::kTable, std::move(findings));
  issuer_.want(present.settings.acme, std::move(made.acme_hosts));
  issuer_.serves_challenge(api::secret_value(present.acme_challenge, "host"));
  co_return true;
}

// `mk doctor` judges these routes itself, because it also sees whether Traefik has pods.
std::vector<Diagnostic> IngressSources::routes_of_unknown_classes(const api::Objects& classes) const {
  std::vector<Diagnostic> out;
  if (api::has_traefik_class(classes)) return out;
  std::set<std::string, std::less<>> installed;
  for (const api::Object& each : classes) installed.emplace(each.name());
  for (const char* kind : kTraefikRouteKinds)
    for (const api::Object& each : sources_.at(kind).informer->all())
      if (!each.deleting() && !is_our_traefik_object(each, classes) &&
          !installed.contains(api::ingress_class_of(each)))
        out.push_back({each, Diagnostic::Kind::kIgnored,
                       "mk's gateway does not serve this route, because its class is neither mk nor traefik. "
                       "The cluster has no IngressClass of that name or of Traefik",
                       "NotServed"});
  return out;
}

void IngressSources::rest(const api::Objects& classes) {
  lookups_.drop_unused();
  reporter_.replace(FindingReporter::Source::kTable, routes_of_unknown_classes(classes));
  issuer_.want({}, {});
}

rt::Task<> IngressSources::repeat_warnings() {
  for (;;) {
    co_await clock_.sleep_for(kWarningsAgain);
    reporter_.repeat_refusals();
  }
}

}  // namespace mk::gateway
