#include "mk/gateway/gateway.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <set>

#include "cluster/dependencies.h"
#include "gateway_api/condition_findings.h"
#include "gateway_api/definitions.h"
#include "gateway_api/gateways.h"
#include "gateway_api/own_addresses.h"
#include "gateway_services.h"
#include "ingress/ingress_hosts.h"
#include "ingress/ingresses.h"
#include "ingress_sources.h"
#include "local_hosts.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/networkingv1.h"
#include "mk/api/endpoints.h"
#include "mk/api/local_names.h"
#include "mk/api/resource.h"
#include "mk/base/assert.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"
#include "mk/client/informer.h"
#include "mk/net/machine_roots.h"
#include "mk/rt/backoff.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "node_findings.h"
#include "node_slices.h"
#include "registration.h"
#include "serving/front_process.h"
#include "status_writer.h"

namespace mk::gateway {

using api::Object;
using Referenced = Dependencies::Kind;

namespace {

constexpr Log kLog("gateway");
constexpr auto kMachineRootsAge = std::chrono::seconds(10);  // they are not read for each change of a burst
const api::Gvr kIngresses{"networking.k8s.io", "v1", "ingresses"};
const api::Gvr kClasses{"networking.k8s.io", "v1", "ingressclasses"};
const api::Gvr kDefinitions{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};
const api::Gvr kConfigMaps{"", "v1", "configmaps"};

// Of the Gateway API.
struct Kind {
  const char *name, *resource;
  const char* version = "v1";
  bool needed = true;    // without it nothing of the API works
  bool is_first = true;  // read before there is a Gateway
};
constexpr Kind kKinds[] = {{"GatewayClass", "gatewayclasses"},
                           {"Gateway", "gateways"},
                           {"HTTPRoute", "httproutes"},
                           {"GRPCRoute", "grpcroutes", "v1", false},
                           {"TCPRoute", "tcproutes", "v1", false},
                           {"TLSRoute", "tlsroutes", "v1", false},
                           {"ListenerSet", "listenersets", "v1", false, false},
                           {"BackendTLSPolicy", "backendtlspolicies", "v1", false, false},
                           {"ReferenceGrant", "referencegrants", "v1beta1", true, false}};
const std::string kByService = "service";
const api::Key kOwnService(api::kGatewayNamespace, api::kGatewayService);
constexpr rt::Duration kTogether = std::chrono::milliseconds(100);  // changes that make one table
constexpr rt::Duration kFirstRetry = std::chrono::seconds(1), kLastRetry = std::chrono::minutes(1);
constexpr rt::Duration kPublishRetry = std::chrono::seconds(10);
constexpr rt::Duration kGatewayApiWait = std::chrono::seconds(30);  // its definitions may be unusable

rt::Duration next_retry(rt::Duration last) {
  return std::clamp(2 * last, kFirstRetry, kLastRetry);
}

bool any_has_address(const api::Objects& ingresses) {
  for (const Object& each : ingresses)
    if (!networkingv1::Ingress(each).status().load_balancer().ingress().empty()) return true;
  return false;
}

class GatewayImpl final : public Gateway {
 public:
  GatewayImpl(rt::Loop& loop, rt::Clock& clock, rt::Random& random, client::Client& client,
              GatewayOptions options)
      : clock_(clock),
        client_(client),
        options_(std::move(options)),
        registration_(client, clock, random, options_, [this] { change(); }),
        front_(loop, clock, options_),
        group_(loop.executor()),
        sources_(loop, clock, random, client, group_, options_, [this] { change(); }),
        statuses_(clock, client, group_, [this] { change(); }) {
    const auto informer = [&](const api::Gvr& resource, const client::ListOptions& filter) {
      auto out = std::make_unique<client::Informer>(client, clock, random, resource, "", filter);
      out->on_change([this](const Object&, const Object&) { change(); });
      return out;
    };
    ingresses_ = informer(kIngresses, {});
    classes_ = informer(kClasses, {});
    for (const Kind& kind : kKinds)
      gateway_api_[kind.name] = informer({kGatewayGroup, kind.version, kind.resource}, {});
    const auto referenced = [&](Referenced kind, const api::Gvr& resource,
                                const client::ListOptions& filter) {
      auto out = std::make_unique<client::Informer>(client, clock, random, resource, "", filter);
      out->on_change([this, kind](const Object& before, const Object& after) {
        if (dependencies_.needs_table(kind, before, after)) change();
      });
      return out;
    };
    config_maps_ = referenced(Referenced::kConfigMap, kConfigMaps, {});
    namespaces_ = referenced(Referenced::kNamespace, api::resources::kNamespaces, {});
    services_ = referenced(Referenced::kService, api::resources::kServices, {});
    services_->on_change([this](const Object& before, const Object& after) {
      if ((after ? after : before).key() == kOwnService || is_gateway_service(before) ||
          is_gateway_service(after) || api::asks_for_local_names(before) || api::asks_for_local_names(after))
        change();
    });
    slices_ = std::make_unique<client::Informer>(client, clock, random, api::resources::kEndpointSlices, "",
                                                 client::ListOptions());
    slices_->on_change([this](const Object& before, const Object& after) {
      for (const Object* slice : {&before, &after})
        if (*slice) slice_changed(*slice);
    });
    client::ListOptions certificates;
    certificates.field_selector = "type=kubernetes.io/tls";
    secrets_ = referenced(Referenced::kSecret, api::resources::kSecrets, certificates);
    slices_->add_index(kByService, api::service_index);
    gateway_services_.emplace(client, *services_, *slices_, registration_);
  }

  void start() override {
    group_.spawn("gateway", follow());
    group_.spawn("gateway api", know_gateway_api());
  }
  rt::Task<> stop() override {
    co_await group_.stop();
    co_await sources_.stop();
  }
  void bind_again() override { change(); }
  bool serves_web() const override {
    return front_.is_running() && !bindings_.empty() &&
           !(taken_.contains(kHttpPort) && taken_.contains(kHttpsPort));
  }

 private:
  void change() {
    changed_ = true;
    news_.notify_all();
  }
  void slice_changed(const Object& slice) {
    const api::Key service = api::service_of_slice(slice);
    if (service == kOwnService || slice.label(kSliceManagerLabel) == api::kGatewayService ||
        dependencies_.endpoints_decide_access(service))
      return change();
    dependencies_.slice_changed(service);
    if (dependencies_.has_updates()) news_.notify_all();
  }
  Object look_up(Referenced kind, const client::Informer& informer, const api::Key& key) {
    dependencies_.note(kind, key);
    return informer.get(key);
  }
  rt::Task<Result<void>> tell_front(FrontMessage kind, std::string line);
  rt::Task<> follow();
  rt::Task<Result<void>> prepare_for(bool has_gateways);
  rt::Task<bool> publish(bool has_routes, std::vector<Object> ingresses,
                         std::vector<OwnAddress> own_addresses);
  rt::Task<std::vector<Diagnostic>> find_problems();
  std::vector<Diagnostic> class_findings() const;
  rt::Task<> look_again();
  rt::Task<> wait_for_news();
  rt::Task<> make(api::Gvr resource, std::function<Object()> wanted, rt::Duration delay = {});
  rt::Task<> know_gateway_api();
  rt::Task<> find_served_kinds();
  rt::Task<> know(std::vector<client::Informer*> informers);
  rt::Task<> know_kinds(bool first);
  rt::Task<Result<void>> open_front();
  void bind(Table& table);
  rt::Task<Result<void>> lead(Table table);
  ObjectsByKind judge(std::vector<Object> gateways, const World& world, Table& table,
                      std::vector<Diagnostic>& findings);
  rt::Task<> until_due(rt::Duration retry);
  rt::Task<> wait_for(rt::Duration retry);  // 0: for ever
  rt::Task<> wait_for_gateway_api();
  rt::Task<> write_statuses(std::vector<Object> ingresses, ObjectsByKind judged);
  std::vector<std::string> addresses(const std::vector<std::string>& before,
                                     const std::vector<int>& ports) const;
  Object with_addresses(const Object& ingress) const;
  std::vector<Object> own_ingresses() const;
  std::vector<Object> own_gateways() const;
  ClusterFacts facts() const;

  rt::Clock& clock_;
  client::Client& client_;
  const GatewayOptions options_;
  std::unique_ptr<client::Informer> ingresses_, classes_;
  // Read from the first Ingress or Gateway on.
  std::unique_ptr<client::Informer> services_, slices_, secrets_;
  std::map<std::string, std::unique_ptr<client::Informer>> gateway_api_;  // by kind
  std::unique_ptr<client::Informer> namespaces_;                          // from the first Gateway on
  std::unique_ptr<client::Informer> config_maps_;  // from the first BackendTLSPolicy on
  std::set<std::string> served_;                   // kinds of the Gateway API
  std::set<client::Informer*> known_;
  bool knows_gateway_api_ = false, is_new_cluster_ = false;
  bool changed_ = false;  // a new table is needed
  Dependencies dependencies_;
  rt::Event news_;
  Registration registration_;
  FrontProcess front_;
  bool has_sent_table_ = false;
  bool looks_again_ = false;
  std::string told_;
  std::string machine_roots_;
  rt::MonoTime machine_roots_read_;
  std::vector<Binding> bindings_;
  std::vector<Diagnostic> local_findings_;
  std::set<int> taken_;  // the listeners whose configured port could not be bound
  RetriedWork serving_{"gateway", "GatewayFailed", "cannot serve Ingresses and Gateways"};
  RetriedWork publishing_{"gateway", "GatewayFailed", "cannot write the gateway's Service or its endpoints"};
  rt::Group group_;
  IngressSources sources_;
  StatusWriter statuses_;
  std::optional<GatewayServices> gateway_services_;
};

std::vector<Object> GatewayImpl::own_ingresses() const {
  std::vector<Object> out;
  const api::Objects classes = classes_->all();
  const bool serves_nginx = sources_.own_settings().serves_nginx;
  for (const Object& ingress : ingresses_->all())
    if (!ingress.deleting() && api::is_gateway_ingress(ingress, classes, serves_nginx))
      out.push_back(ingress);
  return out;
}

std::vector<Object> GatewayImpl::own_gateways() const {
  std::vector<Object> out;
  if (!knows_gateway_api_) return out;
  const client::Informer& classes = *gateway_api_.at("GatewayClass");
  for (const Object& gateway : gateway_api_.at("Gateway")->all()) {
    const Object its_class = classes.get(api::Key("", std::string(gateway.text_at("spec.gatewayClassName"))));
    if (!gateway.deleting() && its_class && its_class.text_at("spec.controllerName") == kGatewayController &&
        api::find(its_class.json(), "spec.parametersRef") == nullptr)
      out.push_back(gateway);
  }
  return out;
}

ClusterFacts GatewayImpl::facts() const {
  const Object own_class = classes_->get(api::Key("", api::kOwnClass));
  Settings defaults;
  defaults.enforces_isolation =
      own_class ? own_class.annotation(kIsolationAnnotation) == "enforce" : is_new_cluster_;
  defaults.profile_reserves_hosts = options_.reserves_hosts;
  return {std::move(defaults), registration_.node_addresses(), knows_gateway_api_};
}

// After a failure, further attempts run in the background.
rt::Task<> GatewayImpl::make(api::Gvr resource, std::function<Object()> wanted, rt::Duration delay) {
  if (delay > rt::Duration(0)) co_await clock_.sleep_for(delay);
  auto made = co_await client_.create(resource, "", wanted(), client::WriteOptions());
  if (made.ok() || made.error().is(Reason::kAlreadyExists)) co_return;
  kLog.warn("cannot create an object, will retry", "resource", resource.resource, "name", api::kOwnClass,
            "error", made.error().message());
  group_.spawn("create the gateway's class", make(std::move(resource), std::move(wanted), next_retry(delay)));
}

// Creates the missing definitions. An existing one stays unchanged, even if it is of another release.
rt::Task<> GatewayImpl::find_served_kinds() {
  std::vector<Object> own;  // parsed only if one is missing
  for (const Kind& kind : kKinds) {
    if (served_.contains(kind.name)) continue;
    const api::Key key("", api::Gvr(kGatewayGroup, kind.version, kind.resource).qualified());
    auto found = co_await client_.get(kDefinitions, key);
    if (!found.ok() && found.error().is(Reason::kNotFound)) {
      if (own.empty()) own = gateway_definitions();
      const auto wanted = std::ranges::find(own, key, &Object::key);
      MK_ASSERT(wanted != own.end());
      // By the name under which kubectl applies files, so that a later release of them meets no conflict.
      client::WriteOptions options;
      options.field_manager = "kubectl";
      found = co_await client_.patch(kDefinitions, key, "", client::PatchType::kApply, wanted->json(),
                                     std::move(options));
      if (!found.ok())
        kLog.warn("cannot create a CustomResourceDefinition, will retry", "name", key.name, "error",
                  found.error().message());
    }
    if (!found.ok()) continue;
    for (const auto& each : api::defined_resources(*found))
      if (each.gvr.version == kind.version) served_.insert(kind.name);
  }
}

// The API works as soon as the needed kinds are served. The others may be established or upgraded later.
rt::Task<> GatewayImpl::know_gateway_api() {
  const auto is_missing = [this](const Kind& kind) { return kind.needed && !served_.contains(kind.name); };
  for (rt::Backoff retry(kTogether, kLastRetry);;) {
    const std::size_t before = served_.size();
    co_await find_served_kinds();
    if (served_.size() > before && std::ranges::none_of(kKinds, is_missing)) {
      co_await know_kinds(true);
      const client::Informer& classes = *gateway_api_.at("GatewayClass");
      if (!knows_gateway_api_ && !classes.get(api::Key("", api::kOwnClass)))
        co_await make(classes.resource(), [] { return Object(gateway_class()); });
      knows_gateway_api_ = true;
      change();
    }
    if (served_.size() == std::size(kKinds)) co_return;
    co_await clock_.sleep_for(retry.next());
  }
}

rt::Task<> GatewayImpl::know(std::vector<client::Informer*> informers) {
  for (client::Informer* each : informers)
    if (known_.insert(each).second) each->start(group_);
  for (client::Informer* each : informers) co_await each->wait_synced();
}

rt::Task<> GatewayImpl::know_kinds(bool first) {
  std::vector<client::Informer*> informers;
  for (const Kind& kind : kKinds)
    if (kind.is_first == first && served_.count(kind.name) > 0)
      informers.push_back(gateway_api_.at(kind.name).get());
  co_await know(std::move(informers));
}

rt::Task<> GatewayImpl::wait_for_news() {
  while (!changed_ && !dependencies_.has_updates()) co_await news_.wait();
}

rt::Task<> GatewayImpl::wait_for_gateway_api() {
  while (!knows_gateway_api_) co_await news_.wait();
}

rt::Task<> GatewayImpl::follow() {
  co_await front_.take_over();
  co_await know({ingresses_.get(), classes_.get()});
  // A table of Ingresses alone would take the Gateways away from a process that serves them.
  if (front_.has_survivor()) co_await rt::race(wait_for_gateway_api(), clock_.sleep_for(kGatewayApiWait));
  co_await sources_.start();
  // Routes that another controller or release has served may rely on references between namespaces.
  is_new_cluster_ = !sources_.has_routes(classes_->all()) && !any_has_address(ingresses_->all());
  // The default class only where nobody has chosen another way before.
  const auto own_class = [this] { return ingress_class(classes_->size() == 0, is_new_cluster_); };
  if (!classes_->get(api::Key("", api::kOwnClass))) co_await make(kClasses, own_class);
  const World world{
      [this](const api::Key& key) { return look_up(Referenced::kService, *services_, key); },
      [this](const api::Key& key) { return look_up(Referenced::kSecret, *secrets_, key); },
      [this](const api::Key& key) { return look_up(Referenced::kConfigMap, *config_maps_, key); },
      [this](const api::Key& key) {
        const api::Objects found = slices_->by_index(kByService, key.str());
        return std::vector<Object>(found.begin(), found.end());
      }};
  for (rt::Duration retry{0};;) {
    co_await rt::race(wait_for_news(), until_due(retry));
    co_await clock_.sleep_for(kTogether);
    if (!changed_ && front_.is_running() && !front_.has_news() && retry == rt::Duration(0)) {
      const auto told =
          co_await tell_front(FrontMessage::kEndpoints, write_endpoints(dependencies_.take_updates(world)));
      if (told.ok()) continue;
    }
    changed_ = false;
    std::vector<Object> ingresses = own_ingresses(), gateways = own_gateways();
    const bool has_routes = !ingresses.empty() || !gateways.empty() || sources_.has_routes(classes_->all());
    Result<void> led = ok();
    if (has_routes) {
      led = co_await prepare_for(!gateways.empty());
    } else {
      sources_.rest(classes_->all());
      co_await front_.stop();
    }
    Table table;
    dependencies_ = Dependencies();
    registration_.refresh(services_->get(kOwnService), slices_->by_index(kByService, kOwnService.str()));
    const std::set<int> taken = taken_;
    std::vector<Diagnostic> findings;
    ObjectsByKind judged = judge(std::move(gateways), world, table, findings);
    const bool is_open = led.ok() && front_.is_running();
    if (is_open && !co_await sources_.add_to(table, ingresses, classes_->all(), world, facts(), findings)) {
      changed_ = true;
      continue;
    }
    local_findings_.clear();
    registration_.set_local_hosts(describe_local_hosts(table, services_->all(), local_findings_));
    std::vector<OwnAddress> own_addresses = std::move(table.own_addresses);
    if (is_open) led = co_await lead(std::move(table));
    if (taken != taken_) {
      changed_ = true;  // it changes the addresses
      continue;
    }
    retry = led.ok() ? rt::Duration(0) : next_retry(retry);
    serving_.record(led);
    if (!co_await publish(has_routes, ingresses, std::move(own_addresses)) && led.ok()) retry = kPublishRetry;
    co_await write_statuses(std::move(ingresses), std::move(judged));
  }
}

// Starts the informers that routes need, and the process.
rt::Task<Result<void>> GatewayImpl::prepare_for(bool has_gateways) {
  co_await sources_.prepare();
  co_await know({services_.get(), slices_.get(), secrets_.get(), &registration_.nodes()});
  if (has_gateways) {
    co_await know({namespaces_.get()});
    co_await know_kinds(false);
    if (gateway_api_.at("BackendTLSPolicy")->size() > 0) co_await know({config_maps_.get()});
  }
  co_return co_await open_front();
}

rt::Task<std::vector<Diagnostic>> GatewayImpl::find_problems() {
  if (!front_.is_running()) co_return std::vector<Diagnostic>();
  const auto problems = co_await front_.problems();
  if (!problems.ok()) co_return std::vector<Diagnostic>();  // the next table shows whether the process works
  co_return problem_findings(*problems, options_.node_name,
                             [this](std::string_view kind, const api::Key& key) {
                               if (kind == "ingress") return ingresses_->get(key);
                               for (const char* each : kRouteKinds)
                                 if (to_lower(each) == kind) return gateway_api_.at(each)->get(key);
                               return sources_.find_route(kind, key);
                             });
}

// Many charts name the class nginx, whether or not the cluster has that controller.
std::vector<Diagnostic> GatewayImpl::class_findings() const {
  std::vector<Diagnostic> out;
  if (sources_.own_settings().serves_nginx || classes_->get(api::Key("", "nginx"))) return out;
  for (const Object& each : ingresses_->all())
    if (api::ingress_class_of(each) == "nginx" &&
        networkingv1::Ingress(each).status().load_balancer().ingress().empty())
      out.push_back(
          {each, Diagnostic::Kind::kIgnored,
           "The IngressClass nginx does not exist. mk's gateway serves this class only with the setting "
           "nginx-class of the ConfigMap kube-system/mk-gateway",
           kNotServed});
  return out;
}

rt::Task<bool> GatewayImpl::publish(bool has_routes, std::vector<Object> ingresses,
                                    std::vector<OwnAddress> own_addresses) {
  const std::vector<Binding> bindings = front_.is_running() ? bindings_ : std::vector<Binding>();
  std::vector<Diagnostic> findings;
  if (knows_gateway_api_) findings = co_await gateway_services_->write(std::move(own_addresses), bindings);
  const bool has_failures = !findings.empty() || (!bindings.empty() && !taken_.empty());
  if (has_failures && !std::exchange(looks_again_, true))
    group_.spawn("retry the gateway's ports", look_again());
  const std::vector<Diagnostic> problems = co_await find_problems();
  for (const auto& more : {port_findings(bindings, options_.node_name, registration_.service(), ingresses),
                           problems, class_findings(), local_findings_})
    findings.insert(findings.end(), more.begin(), more.end());
  sources_.reporter().replace(FindingReporter::Source::kNode, std::move(findings));
  const auto published = co_await registration_.publish(has_routes, bindings, sources_.reporter().list());
  if (published.ok() || !published.error().is(Reason::kServiceUnavailable)) publishing_.record(published);
  co_return published.ok();
}

// This waits apart from follow(), so that changes of endpoints need no new table in the meantime.
rt::Task<> GatewayImpl::look_again() {
  co_await clock_.sleep_for(kLastRetry);
  looks_again_ = false;
  change();
}

rt::Task<Result<void>> GatewayImpl::open_front() {
  if (front_.is_running()) co_return ok();
  told_.clear();
  MK_CO_TRY(co_await front_.start());
  kLog.info("serving Ingresses and Gateways");
  co_return ok();
}

void GatewayImpl::bind(Table& table) {
  table.bind_doors();
  front_.bind(table.bindings);
  table.use_own_ports();
  bindings_ = table.bindings;
  const std::set<int> before = std::exchange(taken_, {});
  for (const Binding& each : bindings_) {
    if (each.error.empty()) continue;
    taken_.insert(each.door.port);
    if (!before.contains(each.door.port))
      kLog.error("cannot serve Ingresses or Gateways at a port of this node, will retry", "port", each.wanted,
                 "why", each.error);
  }
}

rt::Task<Result<void>> GatewayImpl::lead(Table table) {
  bind(table);
  registration_.add_to(table);
  dependencies_.note(table);
  if (!table.needs_machine_roots()) {
    machine_roots_.clear();
  } else if (machine_roots_.empty() || clock_.mono() - machine_roots_read_ >= kMachineRootsAge) {
    machine_roots_ = net::read_machine_roots();
    machine_roots_read_ = clock_.mono();
  }
  table.machine_roots = machine_roots_;
  std::string line = write_table(table);
  if (line == told_) co_return ok();
  MK_CO_TRY(co_await tell_front(FrontMessage::kTable, line));
  told_ = std::move(line);
  if (!std::exchange(has_sent_table_, true))
    group_.spawn("gateway predecessors", front_.retire_predecessors());
  co_return ok();
}

rt::Task<Result<void>> GatewayImpl::tell_front(FrontMessage kind, std::string line) {
  told_.clear();
  return front_.tell(kind, std::move(line));
}

ObjectsByKind GatewayImpl::judge(std::vector<Object> gateways, const World& world, Table& table,
                                 std::vector<Diagnostic>& findings) {
  if (!knows_gateway_api_) return {};
  GatewayWorld all{world, {}, {}, {}, {}};
  for (const auto& [kind, informer] : gateway_api_) all.objects[kind] = informer->all();
  all.objects["Gateway"] = std::move(gateways);
  all.ns = [this](std::string name) {
    return look_up(Referenced::kNamespace, *namespaces_, api::Key("", std::move(name)));
  };
  all.addresses = [this](const std::vector<std::string>& before, const std::vector<int>& ports) {
    return addresses(before, ports);
  };
  all.now = rt::format_time(clock_.now());
  all.gives_own_addresses = sources_.own_settings().gives_own_addresses;
  ObjectsByKind out = add_gateways(all, table, findings);
  std::ranges::move(condition_findings(out), std::back_inserter(findings));
  return out;
}

// The next attempt after a failure, the end of the front among them. Without any, only news ends the wait.
rt::Task<> GatewayImpl::until_due(rt::Duration retry) {
  if (front_.is_running()) {
    if (co_await rt::race(front_.wait(), wait_for(retry)) == 1 || front_.has_news()) co_return;
    co_await rt::yield();  // throws if the wait was cancelled
    kLog.error("the gateway's process exited, starting it again");
    front_.kill();
    retry = kFirstRetry;
  }
  co_await wait_for(retry);
}

rt::Task<> GatewayImpl::wait_for(rt::Duration retry) {
  rt::Event never;
  if (retry == rt::Duration(0)) co_await never.wait();
  co_await clock_.sleep_for(retry);
}

std::vector<std::string> GatewayImpl::addresses(const std::vector<std::string>& before,
                                                const std::vector<int>& ports) const {
  // An Ingress, which names no ports, needs only one of its two.
  const auto is_taken = [this](int port) { return taken_.contains(port); };
  const bool is_closed =
      ports.empty() ? is_taken(kHttpPort) && is_taken(kHttpsPort) : std::ranges::any_of(ports, is_taken);
  return registration_.addresses(before, ports, front_.is_running() && !is_closed);
}

Object GatewayImpl::with_addresses(const Object& ingress) const {
  std::vector<std::string> before;
  for (const auto each : networkingv1::Ingress(ingress).status().load_balancer().ingress())
    before.emplace_back(each.ip());
  api::Draft<networkingv1::Ingress> changed(ingress);
  const auto balancer = changed.status().load_balancer();
  balancer.erase();
  balancer.create();
  for (const auto& each : addresses(before, {})) balancer.ingress().append().ip().set(each);
  return changed.finish();
}

rt::Task<> GatewayImpl::write_statuses(std::vector<Object> ingresses, ObjectsByKind judged) {
  std::vector<StatusWriter::Status> all;
  all.reserve(ingresses.size());
  for (const Object& each : ingresses) all.push_back({ingresses_.get(), with_addresses(each)});
  for (auto& [kind, objects] : judged)
    for (Object& each : objects) all.push_back({gateway_api_.at(kind).get(), std::move(each)});
  return statuses_.write(std::move(all));
}

}  // namespace

std::unique_ptr<Gateway> make_gateway(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                      client::Client& client, GatewayOptions options) {
  return std::make_unique<GatewayImpl>(loop, clock, random, client, std::move(options));
}

}  // namespace mk::gateway
