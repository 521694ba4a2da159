#include "mk/apiserver/server.h"
#include "mk/api/node_removal.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "admission/admission.h"
#include "admission/certificate_admission.h"
#include "admission/claim_status.h"
#include "admission/escalation.h"
#include "admission/event_limits.h"
#include "admission/image_policy.h"
#include "admission/mutating/mutators.h"
#include "admission/node_restriction.h"
#include "admission/owner_references.h"
#include "admission/policies/policies.h"
#include "admission/webhooks/webhooks.h"
#include "aggregation/front_proxy.h"
#include "auth/authenticator_options.h"
#include "auth/rbac_authorizer.h"
#include "auth/removed_nodes.h"
#include "auth/reviews.h"
#include "auth/token_issuer.h"
#include "bootstrap/api_endpoints.h"
#include "bootstrap/bootstrapper.h"
#include "bootstrap/cron_time_zones.h"
#include "compaction.h"
#include "component_statuses.h"
#include "flow/flow_status.h"
#include "front/front.h"
#include "local_client/aggregated_client.h"
#include "local_client/local_client.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/pki/jwt.h"
#include "mk/rt/blocking.h"
#include "mk/rt/compute.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "registry/event_expiry.h"
#include "registry/subresources.h"
#include "resource_metrics/metrics_api.h"
#include "strategies/service_allocator.h"
#include "verbs/placeholders.h"

namespace mk::apiserver {

using api::Json;

namespace {

constexpr Log kLog("apiserver");

// A server that returns is heard before its report arrives that it is still starting.
constexpr auto kReadinessSettles = std::chrono::milliseconds(500);

// The loop cannot keep more workers busy, and each of them may hold a parsed object.
std::size_t worker_count() {
  return std::min<std::size_t>(rt::processor_count(), 8);
}

StrategySet::Environment strategy_environment(Cacher& cacher, const ServerOptions& options) {
  return {.cacher = cacher,
          .service_cidr = options.service_cidr,
          .node_port_first = options.node_port_first,
          .node_port_last = options.node_port_last,
          .extra_warnings = options.extra_warnings};
}

// The answer of a handler that does not wait for anything.
rt::Task<Result<Json>> ready(Result<Json> answer) {
  co_return answer;
}

class Server : public ApiServer {
 public:
  Server(rt::Loop& loop, rt::Clock& clock, store::Store& store, ServerOptions options)
      : loop_(loop),
        clock_(clock),
        store_(store),
        options_(std::move(options)),
        cacher_(store, MemoryBudget(options_.memory_limit, options_.memory_meter)),
        group_(loop.executor()) {}

  rt::Task<Result<void>> start() override;
  rt::Task<> stop() override;
  int port() const override { return http_->port(); }
  Result<void> set_certificates(Certificates certificates) override;
  void set_advertise_address(std::string address) override;
  void set_service_account_keys(std::vector<std::string> keys) override;
  api::Objects system_secrets() override { return list_system_secrets(cacher_); }
  void on_system_secret(SecretHandler call) override { follow_system_secrets(cacher_, std::move(call)); }
  client::Client& client_as(const std::string& user, const std::vector<std::string>& groups) override;
  client::Client& aggregated_client_as(const std::string& user,
                                       const std::vector<std::string>& groups) override {
    return aggregated_client(user, groups).objects();
  }
  rt::Task<Result<std::optional<api::Json>>> get_aggregated(const std::string& user,
                                                            const std::vector<std::string>& groups,
                                                            std::string target) override;
  void add_component(std::string name, std::function<std::string()> check) override {
    component_statuses_.add(std::move(name), std::move(check));
  }
  Result<net::HttpClient*> kubelet_of(const std::string& node) override { return nodes_->kubelet_of(node); }
  void set_own_kubelet(std::string node, net::Dial dial) override {
    nodes_->set_own_kubelet(std::move(node), std::move(dial));
  }
  void add_metrics(std::function<std::string()> source) override { metrics_.add_source(std::move(source)); }
  Result<void> listen_for(const MetricSet& component, const std::string& address, int port) override;

 private:
  void build();
  void add_admission_plugins();
  void add_virtual_resources();
  Result<void> listen();
  rt::Task<> keep_bootstrapped();
  void note_own_change() { has_own_change_ = true, own_changed_.notify_all(); }
  rt::Task<> keep_endpoints_ready();
  void keep_going();
  rt::Task<Result<void>> put_in_place();
  rt::Task<Result<void>> bootstrap_with_others();
  BootstrapOptions bootstrap_options();
  AggregatedClient& aggregated_client(const std::string& user, const std::vector<std::string>& groups);
  std::vector<std::string> issuers() const;
  rt::Task<Result<Json>> issue_token(WriteContext& context, Json request) const;
  rt::Task<Result<Json>> review_any_token(Json review) const;
  rt::Task<Result<Json>> ask_webhooks(Result<Json> reviewed, const UserInfo* self = nullptr) const;
  std::vector<std::string> audiences() const;

  rt::Loop& loop_;
  rt::Clock& clock_;
  store::Store& store_;
  ServerOptions options_;
  Cacher cacher_;
  Metrics metrics_;
  AdmissionMeasures admission_measures_{clock_};
  VirtualResources virtuals_;
  ComponentStatuses component_statuses_;
  ResourceTable table_;
  // Made once the cache is loaded, in this order.
  std::unique_ptr<StrategySet> strategies_;
  std::unique_ptr<Authorizer> authorizer_;
  std::unique_ptr<Authenticator> authenticator_;
  DelegatedAccess delegated_{loop_, clock_, audiences()};
  std::unique_ptr<TokenIssuer> tokens_;
  std::unique_ptr<Backends> backends_;
  std::unique_ptr<AdmissionChain> admission_;
  std::unique_ptr<Registry> registry_;
  std::unique_ptr<EventExpiry> event_expiry_;
  std::unique_ptr<Definitions> definitions_;
  std::unique_ptr<Verbs> verbs_;
  std::unique_ptr<NodeProxy> nodes_;
  std::unique_ptr<MetricsScraper> scraper_;
  std::unique_ptr<ResourceHandlers> resources_;
  std::unique_ptr<Paths> paths_;
  std::unique_ptr<Join> join_;
  std::unique_ptr<ServerPaths> server_paths_;
  std::unique_ptr<Aggregator> aggregator_;
  std::unique_ptr<Fairness> fairness_;
  std::unique_ptr<Auditor> auditor_;  // nullptr: there is no audit log
  std::unique_ptr<Front> front_;
  std::map<std::string, std::unique_ptr<client::Client>> clients_;  // by user
  std::map<std::string, AggregatedClient> aggregated_clients_;
  std::unordered_set<std::string> cron_jobs_in_utc_;
  rt::BlockingPool reader_{1};
  // Separate pools, so that connections, lists and costly CEL expressions do not delay each other.
  rt::BlockingPool handshakes_{worker_count()}, encoders_{worker_count()}, evaluators_{worker_count()};
  bool in_place_ = false, has_own_change_ = false;  // of the objects that every cluster has
  rt::Event own_changed_, readiness_changed_;
  rt::Group group_;
  std::unique_ptr<net::HttpServer> http_;
  std::vector<std::unique_ptr<net::HttpServer>> components_;
};

// Of service accounts' tokens: the first issues.
std::vector<std::string> Server::issuers() const {
  const auto& chosen = options_.access.service_account_issuers;
  return chosen.empty() ? std::vector{"https://kubernetes.default.svc." + options_.cluster_domain} : chosen;
}

std::vector<std::string> Server::audiences() const {
  return options_.access.api_audiences.empty() ? issuers() : options_.access.api_audiences;
}

void Server::add_admission_plugins() {
  if (const auto& limits = options_.access.admission.event_limits;
      limits && options_.access.admission.enabled.contains("EventRateLimit"))
    admission_->add(make_event_rate_limit(clock_, *limits));
  admission_->add(make_node_restriction(cacher_, *authorizer_, clock_));
  admission_->add(make_rbac_escalation(cacher_, *authorizer_));
  admission_->add(make_certificate_admission(*authorizer_));
  admission_->add(make_claim_status_mutator());
  admission_->add(make_claim_status_admission(*authorizer_));
  if (options_.access.admission.enabled.contains("OwnerReferencesPermissionEnforcement"))
    admission_->add(make_owner_references_admission(*authorizer_, table_));
}

void Server::build() {
  strategies_ = std::make_unique<StrategySet>(strategy_environment(cacher_, options_));
  authorizer_ = make_authorizer(cacher_);
  AuthenticatorOptions who(cacher_, clock_);
  who.key_pems = options_.service_account_keys;
  who.older_issuers = issuers();
  who.issuer = who.older_issuers.front();
  who.audiences = audiences();
  who.suspended_users = options_.suspended_users;
  who.anonymous = options_.access.anonymous;
  who.anonymous_paths = options_.access.anonymous_paths;
  TokenIssuerOptions issue(cacher_, clock_);
  issue.key_pem = options_.service_account_keys.front();
  issue.issuer = who.issuer;
  issue.audiences = who.audiences;
  issue.seconds_max = options_.access.token_seconds_max;
  issue.extend_pod_tokens = options_.access.extend_pod_tokens;
  authenticator_ = make_authenticator(std::move(who));
  tokens_ = std::make_unique<TokenIssuer>(std::move(issue));
  admission_ = std::make_unique<AdmissionChain>(cacher_, options_.access.admission);
  add_admission_plugins();
  const PolicyWorld world{cacher_, *authorizer_, table_, &evaluators_};
  admission_->add(make_policy_authorship(world));
  admission_->add(make_mutating_policies(world));
  admission_->add(make_validating_policies(world));
  backends_ = std::make_unique<Backends>(loop_, clock_, cacher_);
  const AskBackend ask = [this](Backend backend, Json question, rt::Duration timeout) {
    return backends_->ask(std::move(backend), std::move(question), timeout);
  };
  admission_->set_remote(make_webhooks(world, ask, &admission_measures_));
  admission_->set_measures(admission_measures_);
  metrics_.add_source([this] { return admission_measures_.text(); });
  registry_ = std::make_unique<Registry>(cacher_, *strategies_, *admission_, clock_, &evaluators_,
                                         options_.list_limits);
  definitions_ = std::make_unique<Definitions>(cacher_, table_, ask);
  nodes_ = std::make_unique<NodeProxy>(loop_, clock_, cacher_, options_);
  if (options_.is_copy) nodes_->avoid_silent_nodes();
  const auto kubelets = [this](const std::string& node) { return nodes_->kubelet_of(node); };
  scraper_ = std::make_unique<MetricsScraper>(clock_, group_, kubelets);
  add_metrics_api(*definitions_, virtuals_, cacher_, *scraper_);
  verbs_ = std::make_unique<Verbs>(*registry_, virtuals_, *authorizer_, options_.hides_placeholders_from);
  resources_ = std::make_unique<ResourceHandlers>(*verbs_, *registry_, virtuals_, *nodes_);
  Paths::Options paths;
  paths.version = options_.version;
  paths.server_address = endpoint_text(options_.advertise_address, options_.port);
  paths.issuer = issuers().front();
  paths.jwks = pki::jwks_json(options_.service_account_keys);
  paths_ = std::make_unique<Paths>(std::move(paths), cacher_, *definitions_, metrics_);
  for (const char* name : {"ping", "log"})  // whoever answers can do both
    paths_->add_check(name, true, [] { return std::string(); });
  paths_->add_check("etcd", true, [this] { return component_statuses_.ask("etcd-0"); });
  paths_->add_check("poststarthook/rbac/bootstrap-roles", false,
                    [this] { return std::string(in_place_ ? "" : "not finished"); });
  join_ = std::make_unique<Join>(options_, *registry_, client_as(std::string(kOwnUser), {"system:masters"}));
  end_watches_at_removals(cacher_);
  server_paths_ = std::make_unique<ServerPaths>(options_.servers, options_.operations);
  aggregator_ = std::make_unique<Aggregator>(cacher_, table_, *backends_, options_.sealing_secret);
  fairness_ = std::make_unique<Fairness>(cacher_, clock_);
  metrics_.add_source([this] { return fairness_->metrics(); });
  metrics_.add_source([this] { return cacher_.budget().metrics(); });
  metrics_.add_source([this] { return aggregator_->metrics(); });
  front_ = std::make_unique<Front>(
      Front::Parts{*authenticator_, *authorizer_, table_, *resources_, *paths_, *join_, *nodes_,
                   *server_paths_, *aggregator_, metrics_, *fairness_, clock_, auditor_.get(), delegated_,
                   options_.access.request_timeout, &encoders_, options_.static_dir, options_.servers});
}

rt::Task<Result<Json>> Server::issue_token(WriteContext& context, Json request) const {
  MK_CO_ASSIGN(Json issued, tokens_->issue(context.ns, context.name, request));
  const auto wanted = api::num(request, "spec.expirationSeconds"),
             got = api::num(issued, "spec.expirationSeconds");
  if (wanted > got)
    context.warnings.push_back(
        fmt::format("requested expiration of {} seconds shortened to {} seconds", wanted, got));
  co_return issued;
}

rt::Task<Result<Json>> Server::ask_webhooks(Result<Json> reviewed, const UserInfo* self) const {
  const auto services = delegated_.now();
  if (!reviewed.ok() || !services->webhooks || api::flag(*reviewed, "status.allowed")) co_return reviewed;
  Decision refusal{false, std::string(api::str(*reviewed, "status.reason"))};
  const Decision decision =
      co_await services->webhooks->authorize(reviewed_access(*reviewed, self), std::move(refusal));
  co_return reviewed_access(*reviewed, decision);
}

rt::Task<Result<Json>> Server::review_any_token(Json review) const {
  MK_CO_ASSIGN(Json own, review_token(*authenticator_, review));
  const auto services = delegated_.now();
  if (!services->logins || api::flag(own, "status.authenticated")) co_return own;
  Error refusal(Reason::kUnauthorized, std::string(api::str(own, "status.error")));
  auto login = co_await services->logins->look_up(std::string(api::str(review, "spec.token")),
                                                  api::strings(review, "spec.audiences"), std::move(refusal));
  if (!login.ok()) co_return reviewed_token(review, login.error(), {});
  co_return reviewed_token(review, login->user, login->audiences);
}

void Server::add_virtual_resources() {
  virtuals_.add_reader("componentstatuses",
                       [this](VirtualResources::Query query) -> rt::Task<Result<std::vector<api::Object>>> {
                         co_return component_statuses_.read(query);
                       });
  virtuals_.add("subjectaccessreviews.authorization.k8s.io", [this](WriteContext&, Json body) {
    if (reviews_removed_node(cacher_, body))
      return ready(reviewed_access(body, Decision{false, std::string(api::kNodeRemovedReason)}));
    return ask_webhooks(review_subject_access(*authorizer_, body));
  });
  virtuals_.add("selfsubjectaccessreviews.authorization.k8s.io", [this](WriteContext& context, Json body) {
    return ask_webhooks(review_self_subject_access(*authorizer_, context.user, body), &context.user);
  });
  virtuals_.add("localsubjectaccessreviews.authorization.k8s.io", [this](WriteContext& context, Json body) {
    return ask_webhooks(review_local_subject_access(*authorizer_, context.ns, body));
  });
  virtuals_.add("selfsubjectrulesreviews.authorization.k8s.io", [this](WriteContext& context, Json body) {
    auto rules = review_self_subject_rules(*authorizer_, context.user, body);
    if (rules.ok() && delegated_.now()->webhooks) {
      api::set(*rules, "status.incomplete", true);
      api::set(*rules, "status.evaluationError", "webhook authorizer does not support user rule resolution");
    }
    return ready(std::move(rules));
  });
  virtuals_.add("selfsubjectreviews.authentication.k8s.io", [](WriteContext& context, Json body) {
    return ready(review_self_subject(context.user, context.now, body));
  });
  virtuals_.add("tokenreviews.authentication.k8s.io",
                [this](WriteContext&, Json body) { return review_any_token(std::move(body)); });
  virtuals_.add("serviceaccounts/token",
                [this](WriteContext& context, Json body) { return issue_token(context, std::move(body)); });
  virtuals_.add("pods/binding", [this](WriteContext& context, Json body) {
    return bind_pod(*registry_, context, std::move(body));
  });
  virtuals_.add("bindings", [this](WriteContext& context, Json body) {
    context.resource = api::find_builtin(api::resources::kPods);
    context.name = api::str(body, "metadata.name");
    return bind_pod(*registry_, context, std::move(body));
  });
  virtuals_.add("pods/eviction", [this](WriteContext& context, Json body) {
    return evict_pod(*registry_, context, std::move(body));
  });
}

rt::Task<Result<void>> Server::start() {
  if (!options_.audit.log_path.empty() || !options_.audit.policy_file.empty()) {
    MK_CO_ASSIGN(auditor_, as_setting(Auditor::open(options_.audit, loop_.executor(), clock_)));
  }
  MK_CO_TRY(as_setting(delegated_.load(options_.access)));
  std::unique_ptr<RemoteJudge> images;
  if (const auto& admission = options_.access.admission; admission.enabled.contains("ImagePolicyWebhook")) {
    MK_CO_ASSIGN(images, make_image_policy_webhook(loop_, clock_, group_, *admission.image_policy));
  }
  MK_CO_TRY(co_await cacher_.load());
  build();
  admission_->set_judge(std::move(images));
  registry_->quotas().set_limited(options_.access.admission.limited_resources);
  registry_->quotas().start(loop_.executor());
  add_virtual_resources();
  cron_jobs_in_utc_ = cron_jobs_in_utc(cacher_);
  // A cluster that was there before is served at once; /readyz tells when what it may lack is in place.
  const bool is_new = !cacher_.get(api::resources::kServices, api::Key("default", "kubernetes"));
  if (is_new) MK_CO_TRY(co_await bootstrap_with_others());
  if (options_.before_listening) MK_CO_TRY(co_await options_.before_listening());
  MK_CO_TRY(listen());
  keep_going();
  if (!is_new) MK_CO_TRY(co_await bootstrap_with_others());
  group_.spawn("keep bootstrapped", keep_bootstrapped());
  if (options_.servers != nullptr) group_.spawn("keep endpoints ready", keep_endpoints_ready());
  if (options_.before_ready) co_await options_.before_ready();
  in_place_ = true;
  co_return ok();
}

void Server::keep_going() {
  delegated_.start();
  group_.spawn("follow access files", delegated_.follow(options_.access, options_.read_access));
  group_.spawn("compact", compact_store(cacher_, clock_));
  group_.spawn("expire caches", expire_caches(cacher_, metrics_, table_, clock_));
  if (options_.access.event_ttl.count() > 0) {
    event_expiry_ = std::make_unique<EventExpiry>(cacher_, clock_, options_.access.event_ttl);
    group_.spawn("expire events", event_expiry_->run());
  }
  group_.spawn("keep watches", resources_->keep_watches());
  definitions_->start(*registry_, clock_, group_);
  group_.spawn("aggregated servers", aggregator_->keep_looking(*registry_, clock_));
  group_.spawn("share seats", fairness_->keep_sharing());
  group_.spawn("flow status", keep_flow_status(*fairness_, cacher_,
                                               client_as(std::string(kOwnUser), {"system:masters"}), clock_));
}

rt::Task<Result<void>> Server::put_in_place() {
  auto defaults = co_await reader_.run(read_default_objects);
  co_return co_await bootstrap(*registry_, bootstrap_options(), std::move(defaults));
}

// The other servers may choose a leader, be gone, or write the same object at this very moment: that passes.
rt::Task<Result<void>> Server::bootstrap_with_others() {
  for (bool said = false;;) {
    auto done = co_await put_in_place();
    const bool passes = !done.ok() && !store_.current() &&
                        (done.error().is(Reason::kServiceUnavailable) || done.error().is(Reason::kTimeout));
    if (!passes && (done.ok() || !done.error().is(Reason::kConflict))) co_return done;
    if (!std::exchange(said, true)) kLog.warn("waiting for the other servers", "why", done.error().message());
    co_await clock_.sleep_for(std::chrono::milliseconds(200));
  }
}

BootstrapOptions Server::bootstrap_options() {
  BootstrapOptions out;
  out.service_cidr = options_.service_cidr;
  out.port = options_.port;
  out.agent_settings = options_.agent_settings;
  out.cron_jobs_in_utc = cron_jobs_in_utc_;
  // Once a start: whoever deletes the Service to make another one is not hindered.
  if (!in_place_ && options_.creates_dns_service) out.cluster_dns = options_.cluster_dns;
  auto servers = options_.servers != nullptr ? options_.servers->list() : std::vector<ServerInfo>();
  servers = endpoint_servers(std::move(servers), endpoint_text(options_.advertise_address, options_.port));
  out.unready = unready_addresses(
      servers, cacher_.get(api::resources::kEndpointSlices, api::Key("default", "kubernetes")));
  for (const auto& server : servers) {
    out.addresses.push_back(host_of(server.api_address));
    out.peer_ports.insert(server.peer_address.substr(server.peer_address.rfind(':') + 1));
  }
  if (out.addresses.empty()) out.addresses = {options_.advertise_address};
  std::sort(out.addresses.begin(), out.addresses.end());
  return out;
}

// The kubernetes Service, its endpoints, the IPAddresses of Services and the metrics APIService come back
// when they are deleted; the endpoints follow the servers.
rt::Task<> Server::keep_bootstrapped() {
  const api::Key own("default", "kubernetes");
  for (const auto& resource :
       {api::resources::kServices, api::resources::kEndpoints, api::resources::kEndpointSlices}) {
    cacher_.resource(resource).on_change([this, own](const CacheEvent& event) {
      if (event.removed && event.after.key() == own) note_own_change();
    });
  }
  cacher_.resource({"apiregistration.k8s.io", "v1", "apiservices"})
      .on_change([this](const CacheEvent& event) {
        if (event.removed && event.after.name() == kMetricsApiService) note_own_change();
      });
  cacher_.resource(api::resources::kIpAddresses).on_change([this](const CacheEvent& event) {
    if (event.removed && address_in_use(cacher_, event.after.json())) note_own_change();
  });
  cacher_.resource(api::resources::kSecrets).on_change([this](const CacheEvent& event) {
    if (event.after.ns() != "kube-system" || event.after.name() != kFrontProxySecret) return;
    aggregator_->forget_identity();
    if (event.removed) note_own_change();
  });
  if (options_.servers != nullptr) options_.servers->set_changed([this] { note_own_change(); });
  for (;;) {
    while (
        !(co_await publish_front_proxy(*registry_, options_.identity.client_ca_pem, options_.sealing_secret))
             .ok())
      co_await clock_.sleep_for(std::chrono::seconds(1));
    while (!std::exchange(has_own_change_, false)) co_await own_changed_.wait();
    co_await clock_.sleep_for(std::chrono::seconds(1));  // a deletion of many settles first
    if (auto restored = co_await put_in_place(); !restored.ok())
      kLog.warn("cannot restore the cluster's default objects", "error", restored.error().message());
  }
}

// Also ends the watches of a server that cannot serve, so that their clients go to another.
rt::Task<> Server::keep_endpoints_ready() {
  const api::Key own("default", "kubernetes");
  const std::array kinds{api::resources::kEndpoints, api::resources::kEndpointSlices};
  options_.servers->set_health_changed([this] {
    if (!options_.servers->check_serving().ok()) cacher_.end_watches();
    readiness_changed_.notify_all();
  });
  // Only the leader corrects what others write, so that two servers never contend.
  for (const auto& kind : kinds) {
    cacher_.resource(kind).on_change([this, own](const CacheEvent& event) {
      if (event.after.key() != own) return;
      const auto leads = [](const ServerInfo& server) { return server.self && server.leader; };
      if (std::ranges::any_of(options_.servers->list(), leads)) readiness_changed_.notify_all();
    });
  }
  for (;;) {
    co_await clock_.sleep_for(kReadinessSettles);
    const BootstrapOptions wanted = bootstrap_options();
    const auto differs = [&](const api::Gvr& kind) {
      const api::Object stored = cacher_.get(kind, own);
      return stored && stored_unready_addresses(stored) != wanted.unready;
    };
    if (!std::ranges::any_of(kinds, differs) || !decides_readiness(options_.servers->list())) {
      co_await readiness_changed_.wait();
      continue;
    }
    // The next round finds out whether this has worked, and what has changed meanwhile.
    const auto put = co_await put_api_endpoints(*registry_, wanted);
    if (!put.ok())
      kLog.debug("cannot update the API's endpoints, will retry", "error", put.error().message());
  }
}

Result<void> Server::set_certificates(Certificates certificates) {
  if (certificates.identity.client_ca_pem != options_.identity.client_ca_pem) cacher_.end_watches();
  static_cast<Certificates&>(options_) = std::move(certificates);
  nodes_->set_certificates(options_);
  note_own_change();
  for (const auto& component : components_) MK_TRY(component->set_identity(options_.identity));
  return http_->set_identity(options_.identity);
}

void Server::set_advertise_address(std::string address) {
  paths_->set_server_address(endpoint_text(address, options_.port));
  options_.advertise_address = std::move(address);
}

void Server::set_service_account_keys(std::vector<std::string> keys) {
  std::set<std::string> kept;
  for (const auto& key : keys) kept.insert(pki::jwks_json({key}));  // the same for both halves of a key
  const auto& before = options_.service_account_keys;
  const bool withdraws = std::any_of(before.begin(), before.end(), [&kept](const std::string& key) {
    return !kept.contains(pki::jwks_json({key}));
  });
  options_.service_account_keys = keys;
  tokens_->set_key(keys.front());
  paths_->set_jwks(pki::jwks_json(keys));
  authenticator_->set_service_account_keys(std::move(keys));
  if (withdraws) cacher_.end_watches();
}

Result<void> Server::listen() {
  net::Handler handler = [this](std::shared_ptr<net::Exchange> exchange) {
    const bool shows = options_.console && exchange->request().path().starts_with("/console");
    return shows ? options_.console(std::move(exchange)) : front_->handle(std::move(exchange));
  };
  net::ServerLimits limits;
  limits.tls = options_.access.tls;
  limits.connections_max = std::min(limits.connections_max, cacher_.budget().connections_max());
  limits.handshakes = &handshakes_;
  limits.buffered_max = cacher_.budget().request_bodies_max();
  MK_ASSIGN(http_, net::listen_http(loop_, clock_, options_.bind_address, options_.port, options_.identity,
                                    limits, std::move(handler)));
  kLog.info("API server started", "address", options_.bind_address, "port", http_->port());
  return ok();
}

Result<void> Server::listen_for(const MetricSet& component, const std::string& address, int port) {
  net::Handler handler = [this, &component](std::shared_ptr<net::Exchange> exchange) {
    return front_->handle_component(std::move(exchange), component);
  };
  net::ServerLimits limits;
  limits.tls = options_.access.tls;
  limits.connections_max = 128;  // only health checks and scrapers come here
  limits.buffered_max = 1 << 20;
  MK_ASSIGN(auto listening,
            net::listen_http(loop_, clock_, address, port, options_.identity, limits, std::move(handler)));
  components_.push_back(std::move(listening));
  return ok();
}

rt::Task<> Server::stop() {
  co_await group_.stop();
  co_await delegated_.stop();
  for (const auto& component : components_) co_await component->stop();
  if (http_) co_await http_->stop();
  if (auditor_) co_await auditor_->stop();
  if (registry_) co_await registry_->quotas().stop();
}

UserInfo in_process_user(const std::string& name, const std::vector<std::string>& groups) {
  UserInfo info;
  info.name = name;
  info.groups = groups;
  info.groups.push_back("system:authenticated");
  return info;
}

rt::Task<Result<std::optional<api::Json>>> Server::get_aggregated(const std::string& user,
                                                                  const std::vector<std::string>& groups,
                                                                  std::string target) {
  return aggregated_client(user, groups).get(std::move(target));
}

AggregatedClient& Server::aggregated_client(const std::string& user, const std::vector<std::string>& groups) {
  const LocalServer self{table_, *verbs_, *authorizer_, auditor_.get()};
  return aggregated_clients_.try_emplace(user, self, *aggregator_, clock_, in_process_user(user, groups))
      .first->second;
}

client::Client& Server::client_as(const std::string& user, const std::vector<std::string>& groups) {
  auto& client = clients_[user];
  if (!client) {
    const LocalServer self{table_, *verbs_, *authorizer_, auditor_.get()};
    client = make_local_client(self, in_process_user(user, groups));
  }
  return *client;
}

}  // namespace

std::unique_ptr<ApiServer> make_api_server(rt::Loop& loop, rt::Clock& clock, store::Store& store,
                                           ServerOptions options) {
  return std::make_unique<Server>(loop, clock, store, std::move(options));
}

}  // namespace mk::apiserver
