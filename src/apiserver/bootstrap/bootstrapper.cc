#include "bootstrap/bootstrapper.h"

#include "bootstrap/cron_time_zones.h"
#include "bootstrap/objects.h"
#include "bootstrap/policy.h"
#include "mk/api/endpoints.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/rt/all.h"
#include "strategies/service_allocator.h"
#include "verbs/placeholders.h"

namespace mk::apiserver {

using api::Json;
using api::JsonArray;
using api::JsonObject;
using api::Object;

namespace {

constexpr Log kLog("apiserver");

WriteContext context_for(Registry& registry, const api::ResourceInfo& resource, const Json& object) {
  const api::Key key(std::string(api::str(object, "metadata.namespace")),
                     std::string(api::str(object, "metadata.name")));
  return own_write(&resource, key, registry.clock());
}

const api::ResourceInfo& resource_of(const Json& object) {
  const auto* resource =
      api::find_builtin(api::parse_gvk(api::str(object, "apiVersion"), api::str(object, "kind")));
  MK_ASSERT(resource != nullptr);
  return *resource;
}

rt::Task<Result<void>> ensure(Registry& registry, Json wanted) {
  const auto& resource = resource_of(wanted);
  WriteContext context = context_for(registry, resource, wanted);
  if (registry.cacher().get(resource.gvr, api::Key(context.ns, context.name))) co_return ok();
  auto written = co_await registry.create(context, std::move(wanted));
  if (!written.ok() && !written.error().is(Reason::kAlreadyExists))
    co_return std::move(written).error().wrap("bootstrap " + resource.kind + " " + context.name);
  co_return ok();
}

rt::Task<Result<void>> ensure_policy(Registry& registry, Json wanted) {
  const auto& resource = resource_of(wanted);
  WriteContext context = context_for(registry, resource, wanted);
  const api::Key key(context.ns, context.name);
  // A cluster that was there before is served already, and that goes first.
  if (registry.cacher().get(resource.gvr, key)) co_await rt::when_idle();
  const Object existing = registry.cacher().get(resource.gvr, key);
  if (!existing) co_return co_await ensure(registry, std::move(wanted));
  if (context.name == kMetricsReaderRole) co_return ok();  // a client may have replaced this placeholder
  auto reconciled = reconcile_policy(existing.json(), wanted);
  if (!reconciled) co_return ok();
  MK_CO_TRY(co_await registry.update(context, std::move(*reconciled)));
  co_return ok();
}

JsonObject metadata(const char* name, const char* ns) {
  JsonObject out;
  out["name"] = name;
  out["namespace"] = ns;
  return out;
}

Json kubernetes_service(const BootstrapOptions& options) {
  JsonObject labels;
  labels["component"] = "apiserver";
  labels["provider"] = "kubernetes";
  JsonObject meta = metadata("kubernetes", "default");
  meta["labels"] = std::move(labels);
  JsonObject port;
  port["name"] = "https";
  port["port"] = 443;
  port["protocol"] = "TCP";
  port["targetPort"] = options.port;
  JsonObject spec;
  spec["type"] = "ClusterIP";
  spec["clusterIP"] = api::text(options.service_cidr.front().at(1).str());
  spec["ports"] = JsonArray{std::move(port)};
  spec["sessionAffinity"] = "None";
  JsonObject out;
  out["apiVersion"] = "v1";
  out["kind"] = "Service";
  out["metadata"] = std::move(meta);
  out["spec"] = std::move(spec);
  return out;
}

// Charts and proxies look for the cluster's DNS under this name. Every node answers at the address by itself,
// so the Service selects no pods.
Json dns_service(const std::vector<std::string>& addresses) {
  JsonObject meta = metadata("kube-dns", "kube-system");
  meta["labels"] = JsonObject{
      {"k8s-app", "kube-dns"}, {"kubernetes.io/cluster-service", "true"}, {"kubernetes.io/name", "CoreDNS"}};
  JsonArray ports;
  for (const auto& [name, protocol] : {std::pair("dns", "UDP"), {"dns-tcp", "TCP"}})
    ports.push_back(JsonObject{{"name", name}, {"port", 53}, {"protocol", protocol}, {"targetPort", 53}});
  JsonArray all = api::texts(addresses);
  JsonObject spec{{"type", "ClusterIP"}, {"clusterIP", Json(all.front())}, {"ports", std::move(ports)}};
  if (all.size() > 1) spec["ipFamilyPolicy"] = "PreferDualStack";
  spec["clusterIPs"] = std::move(all);
  return JsonObject{{"apiVersion", "v1"}, {"kind", "Service"}, {"metadata", meta}, {"spec", std::move(spec)}};
}

// A Service of that name or with that address, of whoever made it, stays as it is.
rt::Task<Result<void>> ensure_dns_service(Registry& registry, std::vector<std::string> addresses) {
  if (addresses.empty()) co_return ok();
  auto made = co_await ensure(registry, dns_service(addresses));
  if (made.ok() || !made.error().is(Reason::kInvalid)) co_return made;
  kLog.info("cannot create the Service kube-dns: its address is unavailable", "address", addresses.front(),
            "why", made.error().message());
  co_return ok();
}

Json kubernetes_service_cidr(const BootstrapOptions& options) {
  JsonObject meta, spec, out;
  meta["name"] = "kubernetes";
  JsonArray ranges;
  for (const auto& range : options.service_cidr) ranges.push_back(api::text(range.network().str()));
  spec["cidrs"] = std::move(ranges);
  out["apiVersion"] = "networking.k8s.io/v1";
  out["kind"] = "ServiceCIDR";
  out["metadata"] = std::move(meta);
  out["spec"] = std::move(spec);
  return out;
}

// A cluster that gets its second range goes on with both. Which is first cannot change: the API has its
// address there, and certificates name it.
rt::Task<Result<void>> put_service_cidr(Registry& registry, Json wanted) {
  const Object found = registry.cacher().get(api::resources::kServiceCidrs, api::Key("", "kubernetes"));
  if (!found) co_return co_await ensure(registry, std::move(wanted));
  const auto now = api::strings(found.json(), "spec.cidrs"), ranges = api::strings(wanted, "spec.cidrs");
  if (!now.empty() && family_of(now.front()) != family_of(ranges.front()))
    co_return Error(Reason::kInvalid,
                    "this cluster's Services began with " + now.front() +
                        ": name that range first in --service-cidr, and the pods' of the same "
                        "family first in --cluster-cidr");
  if (now.size() != 1 || ranges.size() != 2 || now.front() != ranges.front()) co_return ok();
  kLog.info("dual-stack Services are now enabled", "range", ranges.back());
  const auto& resource = resource_of(wanted);
  WriteContext context = context_for(registry, resource, wanted);
  Json changed = found.json();
  api::set(changed, "spec.cidrs", Json(api::list(wanted, "spec.cidrs")));
  MK_CO_TRY(co_await registry.update(context, std::move(changed)));
  co_return ok();
}

// One transaction for all: made on the loop between two writes, so it fits the state it is applied to.
rt::Task<Result<void>> repair_claims(Registry& registry) {
  for (int attempt = 0; attempt < 3; ++attempt) {
    auto repairs = address_repairs(registry.cacher(), rt::format_time(registry.clock().now()));
    for (auto& repair : port_repairs(registry.cacher())) repairs.push_back(std::move(repair));
    if (repairs.empty()) co_return ok();
    auto done = co_await registry.cacher().store().commit(std::move(repairs), store::Durability::kDurable);
    if (done.ok()) co_return ok();
    if (!done.error().is(Reason::kConflict)) co_return std::move(done).error();
  }
  co_return ok();  // Services change right now; their own writes keep them right
}

Json kubernetes_endpoints(const BootstrapOptions& options) {
  JsonObject labels;
  labels["endpointslice.kubernetes.io/skip-mirror"] = "true";
  JsonObject meta = metadata("kubernetes", "default");
  meta["labels"] = std::move(labels);
  JsonObject port, subset;
  JsonArray addresses, unready;
  for (const auto& each : options.addresses) {
    JsonObject address;
    address["ip"] = api::text(each);
    (options.unready.contains(each) ? unready : addresses).push_back(std::move(address));
  }
  port["name"] = "https";
  port["port"] = options.port;
  port["protocol"] = "TCP";
  subset["addresses"] = std::move(addresses);
  if (!unready.empty()) subset["notReadyAddresses"] = std::move(unready);
  subset["ports"] = JsonArray{std::move(port)};
  JsonObject out;
  out["apiVersion"] = "v1";
  out["kind"] = "Endpoints";
  out["metadata"] = std::move(meta);
  out["subsets"] = JsonArray{std::move(subset)};
  return out;
}

Json kubernetes_slice(const BootstrapOptions& options) {
  JsonObject labels;
  labels["kubernetes.io/service-name"] = "kubernetes";
  for (const auto& [key, value] : options.agent_settings) labels[key] = api::text(value);
  JsonObject meta = metadata("kubernetes", "default");
  if (const std::vector ports(options.peer_ports.begin(), options.peer_ports.end()); !ports.empty())
    meta["annotations"] = JsonObject{{api::kPeerPortsAnnotation, api::text(join(ports, ","))}};
  meta["labels"] = std::move(labels);
  JsonObject port;
  JsonArray endpoints;
  for (const auto& each : options.addresses) {
    JsonObject endpoint, conditions;
    conditions["ready"] = !options.unready.contains(each);
    if (options.unready.contains(each)) conditions["serving"] = false;
    endpoint["addresses"] = JsonArray{api::text(each)};
    endpoint["conditions"] = std::move(conditions);
    endpoints.push_back(std::move(endpoint));
  }
  port["name"] = "https";
  port["port"] = options.port;
  port["protocol"] = "TCP";
  JsonObject out;
  out["apiVersion"] = "discovery.k8s.io/v1";
  out["kind"] = "EndpointSlice";
  out["metadata"] = std::move(meta);
  out["addressType"] = words_of(family_of(options.addresses.front())).name;
  out["endpoints"] = std::move(endpoints);
  out["ports"] = JsonArray{std::move(port)};
  return out;
}

// The server's own address may change between two starts; then what points to it follows.
rt::Task<Result<void>> put(Registry& registry, Json wanted) {
  const auto& resource = resource_of(wanted);
  WriteContext context = context_for(registry, resource, wanted);
  if (!registry.cacher().get(resource.gvr, api::Key(context.ns, context.name)))
    co_return co_await ensure(registry, std::move(wanted));
  MK_CO_TRY(co_await registry.update(context, std::move(wanted)));
  co_return ok();
}

}  // namespace

DefaultObjects read_default_objects() {
  return DefaultObjects{bootstrap_objects(), bootstrap_policy()};
}

rt::Task<Result<void>> put_api_endpoints(Registry& registry, BootstrapOptions options) {
  std::vector<rt::Task<Result<void>>> both;
  both.push_back(put(registry, kubernetes_endpoints(options)));
  both.push_back(put(registry, kubernetes_slice(options)));
  co_return co_await rt::all(std::move(both));
}

rt::Task<Result<void>> bootstrap(Registry& registry, BootstrapOptions options, DefaultObjects defaults) {
  // Namespaces first: the rest lives in them.
  std::vector<rt::Task<Result<void>>> first, rest;
  for (auto& object : defaults.objects) {
    auto& turn = api::str(object, "kind") == "Namespace" ? first : rest;
    turn.push_back(ensure(registry, std::move(object)));
  }
  for (auto& object : defaults.policy) rest.push_back(ensure_policy(registry, std::move(object)));
  rest.push_back(put_service_cidr(registry, kubernetes_service_cidr(options)));
  rest.push_back(ensure(registry, kubernetes_service(options)));
  rest.push_back(ensure_dns_service(registry, options.cluster_dns));
  rest.push_back(put_api_endpoints(registry, options));
  first.push_back(keep_cron_jobs_in_utc(registry.cacher(), options.cron_jobs_in_utc));
  // Side by side, so that they share the store's syncs.
  MK_CO_TRY(co_await rt::all(std::move(first)));
  MK_CO_TRY(co_await rt::all(std::move(rest)));
  MK_CO_TRY(co_await repair_claims(registry));
  kLog.info("the cluster's default objects are in place");
  co_return ok();
}

}  // namespace mk::apiserver
