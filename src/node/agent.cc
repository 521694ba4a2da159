#include <cstdio>
#include <cstdlib>

#include "agent_servers.h"
#include "closed_folders.h"
#include "cluster_network.h"
#include "component_manager.h"
#include "health/fault_notes.h"
#include "health/safe_mode.h"
#include "kubelet_tunnels.h"
#include "mk/api/nodes.h"
#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/base/files.h"
#include "mk/base/heap.h"
#include "mk/base/log.h"
#include "mk/base/memory_charge.h"
#include "mk/base/process_memory.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"
#include "mk/client/agent_client.h"
#include "mk/client/https_client.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/host.h"
#include "mk/instance/host_names.h"
#include "mk/instance/join.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/own_addresses.h"
#include "mk/node/commands.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "removal.h"
#include "twin.h"
#include "worker.h"

namespace mk::node {
namespace {

constexpr Metric kClientLeft{"kubelet_certificate_manager_client_ttl_seconds", "gauge",
                             "Gauge of the TTL (time-to-live) of the Kubelet's client certificate."};
constexpr Metric kServerLeft{
    "kubelet_certificate_manager_server_ttl_seconds", "gauge",
    "Gauge of the shortest TTL (time-to-live) of the Kubelet's serving certificate."};
constexpr Metric kRenewErrors{"kubelet_certificate_manager_client_expiration_renew_errors", "counter",
                              "Counter of certificate renewal errors."};

constexpr Log kLog("node");
constexpr const char* kNoNetwork = "127.0.0.1";  // until the machine has one
constexpr rt::Duration kLookAgain = std::chrono::seconds(30), kRetryAfter = std::chrono::minutes(10),
                       kAskForAuthorities = std::chrono::minutes(10);

class AgentRole : public instance::Role {
 public:
  AgentRole(instance::Process& process, instance::Options options)
      : process_(process), options_(std::move(options)) {}

  rt::Task<Result<void>> start() override;
  rt::Task<> stop() override {
    co_await tasks_.stop();
    safe_mode_.forget_crashes();
    co_await manager_.stop();
  }

 private:
  rt::Task<Result<void>> join_servers();
  rt::Task<> leave_servers();
  rt::Task<Result<void>> start_node(instance::Membership membership);
  rt::Task<bool> server_answers();
  Result<std::vector<std::string>> own_addresses(const instance::Membership& membership) const;
  rt::Task<Result<void>> check_membership(instance::Membership& membership);
  void connect();
  rt::Task<> watch_for_removal();
  rt::Task<> connect_later(instance::Membership membership);
  Result<void> make_worker(const instance::Membership& membership);
  rt::Task<> start_worker_offline();
  rt::Task<Result<api::Object>> see_node(instance::Membership& membership);
  rt::Task<std::size_t> service_families();
  rt::Task<ClusterNetwork> read_network();
  rt::Task<> keep_certificates(instance::Membership membership);
  void show(const instance::Membership& membership);
  void note_certificates(const instance::Membership& membership);
  std::string certificate_metrics() const;

  instance::Process& process_;
  instance::Options options_;
  const SafeMode safe_mode_{*process_.clock, options_.paths().node_password(), false};
  instance::Applicant applicant_{"", {}};
  std::unique_ptr<AgentServers> servers_;
  std::unique_ptr<KubeletTunnels> tunnels_;
  std::unique_ptr<client::Client> client_;
  std::unique_ptr<offline::NodeState> state_;
  std::unique_ptr<Worker> worker_;
  ClusterNetwork network_;
  std::string ca_pem_;                                 // at the start
  std::optional<Error> last_failure_;                  // of server_answers()
  std::int64_t client_until_ = 0, serving_until_ = 0;  // of the kubelet's certificates
  instance::Membership joined_;                        // until the node starts
  bool unauthorized_ = false;                          // a server has answered 401 since the last look
  rt::Event refused_;
  ComponentManager manager_;
  rt::Group tasks_{process_.loop.executor()};
  ProblemReporter problems_;
  RetriedWork reaching_{"node", "ServersUnreachable", "cannot reach a server"};
  RetriedWork renewal_{"node", "CertificateRenewalFailed", "cannot renew this node's certificates"};
};

// After start() has returned, only a new process can apply other settings or report a refusal.
[[noreturn]] void exit_agent(const std::string& why) {
  kLog.error("the agent stops", "why", why);
  std::_Exit(1);
}

// glibc keeps the free pages in the middle of its heap. On a server the API's memory budget does this.
rt::Task<> release_memory(rt::Clock& clock) {
  for (;;) {
    co_await clock.sleep_for(std::chrono::minutes(1));
    return_unused_memory();
  }
}

net::TlsIdentity identity_of(const instance::Membership& membership) {
  net::TlsIdentity out;
  out.certificate = membership.serving;
  out.client_ca_pem = membership.ca_pem;
  return out;
}

rt::Task<Result<void>> AgentRole::start() {
  tasks_.spawn("quarantine", safe_mode_.run([] {}));
  return manager_.start({
      {"membership", [this] { return join_servers(); }, [this] { return leave_servers(); }},
      {"node", [this] { return start_node(std::move(joined_)); },
       [this] { return stop_if_created(worker_); }},
  });
}

rt::Task<Result<void>> AgentRole::join_servers() {
  if (options_.join.empty())
    co_return Error(
        Failure::kBadSetting,
        "an agent needs --join https://SERVER:6443 and --token-file; `mk token create` on a server "
        "prints the token");
  MK_CO_TRY(close_folders(options_));
  const std::string name = options_.node_name.empty() ? instance::host_name() : options_.node_name;
  MK_CO_ASSIGN(const auto saving, offline::parse_saving(options_.offline_state));
  state_ = offline::make_node_state(process_.loop, *process_.clock, options_.data_dir, name, saving);
  // Which of them the cluster has is known later.
  MK_CO_ASSIGN(std::vector<std::string> addresses,
               instance::node_addresses(options_, {IpFamily::kV4, IpFamily::kV6}));
  applicant_ = instance::Applicant(name, std::move(addresses));
  MK_CO_ASSIGN(joined_, co_await instance::join_cluster(process_, options_, applicant_));
  net::ClientOptions connection;
  connection.base_url = options_.join;
  connection.ca_pem = ca_pem_ = joined_.ca_pem;
  connection.client_certificate = joined_.client;
  // Of several servers another one answers: a silent one is not waited for long.
  connection.connect_timeout = std::chrono::seconds(3);
  connection.request_timeout = std::chrono::seconds(15);
  KubeletTunnels::Kubelet kubelet;
  kubelet.runs = [this] { return worker_ && worker_->runs(); };
  kubelet.address = [this] { return worker_ ? worker_->kubelet_address() : std::string(kNoNetwork); };
  kubelet.port = options_.kubelet_port;
  tunnels_ =
      std::make_unique<KubeletTunnels>(process_, connection, std::move(kubelet), options_.heartbeat_seconds);
  // The Lease keeps a connection of its own, so that no watch or large response delays a heartbeat.
  connection.multiplexed = [](const net::Request& request) {
    return !request.target.starts_with("/apis/coordination.k8s.io/");
  };
  MK_CO_ASSIGN(servers_,
               AgentServers::open(process_, std::move(connection), options_.paths().known_servers()));
  client_ = client::make_agent_client(servers_->http(), options_.heartbeat_seconds);
  co_return ok();
}

rt::Task<> AgentRole::leave_servers() {
  co_await stop_if_created(state_);
  co_await stop_if_created(servers_);
  co_await stop_if_created(tunnels_);
}

rt::Task<Result<void>> AgentRole::start_node(instance::Membership membership) {
  instance::report_malformed_names(options_, problems_);
  set_memory_limit(memory_capacity());
  tasks_.spawn("release memory", release_memory(*process_.clock));
  network_ = ClusterNetwork::load(options_);
  const auto answered =
      co_await rt::with_timeout(*process_.clock, offline::kServerPatience, server_answers());
  if (!answered.value_or(false) && co_await state_->start_offline()) {
    MK_CO_TRY(make_worker(membership));
    tasks_.spawn("start the node offline", start_worker_offline());
    tasks_.spawn("wait for a server", connect_later(std::move(membership)));
    co_return ok();
  }
  MK_CO_TRY(co_await check_membership(membership));
  connect();
  network_ = co_await read_network();
  MK_CO_TRY(make_worker(membership));
  MK_CO_TRY(co_await worker_->start());
  tasks_.spawn("watch for a removal", watch_for_removal());
  tasks_.spawn("keep certificates", keep_certificates(std::move(membership)));
  co_return ok();
}

// A refusal is an answer too. A server without a quorum gives none, nor does a peer whose certificate cannot
// be verified: a captive portal, or any server while this machine's clock is wrong.
rt::Task<bool> AgentRole::server_answers() {
  net::Request request("GET", "/api/v1/nodes/" + applicant_.node_name);
  const auto answer = co_await servers_->http().request(std::move(request));
  if (answer.ok()) instance::set_health_note(instance::HealthNote::kOtherCluster, "");
  if (answer.ok() && answer->status < 429) co_return true;
  if (!answer.ok() && answer.error().is(Reason::kUnauthorized))
    co_await instance::report_other_cluster(process_, options_, ca_pem_);
  const Error why = answer.ok() ? client::error_from_response(answer->status, answer->body) : answer.error();
  // The text alternates between the servers, and each new one would be logged.
  if (!last_failure_ || last_failure_->reason() != why.reason()) last_failure_ = why;
  reaching_.fail(last_failure_->message());
  co_return false;
}

Result<std::vector<std::string>> AgentRole::own_addresses(const instance::Membership& membership) const {
  MK_ASSIGN(auto own,
            instance::node_addresses(options_, instance::families_of(membership.cluster.cluster_cidr)));
  if (own.empty() && !options_.node_ip.empty())
    return Error(Failure::kBadSetting, "--node-ip " + join(options_.node_ip, ",") +
                                           " is of no family that this cluster's pods have: " +
                                           ranges_text(membership.cluster.cluster_cidr));
  if (own.empty()) {
    kLog.warn("this machine has no network yet", "flannel-iface", options_.flannel_iface);
    own.emplace_back(kNoNetwork);
  }
  return own;
}

// A machine that was removed or cloned must not run this node's pods after its next reboot either.
rt::Task<Result<void>> AgentRole::check_membership(instance::Membership& membership) {
  auto known = co_await see_node(membership);
  if (!known.ok()) {
    const bool refused = known.error().is(Reason::kUnauthorized) || known.error().is(Reason::kForbidden);
    if (refused && co_await server_answers()) co_await state_->discard();
    co_return std::move(known).error();
  }
  MK_CO_ASSIGN(auto own, own_addresses(membership));
  auto unique = co_await check_no_twin(process_, *client_, *known, std::move(own));
  if (!unique.ok()) co_await state_->discard();
  co_return unique;
}

void AgentRole::connect() {
  reaching_.end();
  servers_->follow(*client_, options_.heartbeat_seconds,
                   [this](const std::vector<std::string>& urls) { tunnels_->set_servers(urls); });
  // Services, slices and nodes are what a node may read anyway, so one identity serves all parts of it.
  state_->connect(*client_, *client_, *client_);
}

// A removal ends all watches, so a 401 follows at once. An expired certificate or a restored CA also gets
// 401, so only the server's words prove the removal.
rt::Task<> AgentRole::watch_for_removal() {
  servers_->http().set_unauthorized([this] {
    unauthorized_ = true;
    refused_.notify_all();
  });
  for (;;) {
    while (!std::exchange(unauthorized_, false)) co_await refused_.wait();
    const api::Key key("", applicant_.node_name);
    const auto node = co_await client_->get(api::resources::kNodes, key);
    if (!node.ok() && is_removal(node.error())) {
      co_await state_->discard();
      co_return exit_as_removed(node.error());
    }
    co_await process_.clock->sleep_for(std::chrono::seconds(10));
  }
}

rt::Task<> AgentRole::start_worker_offline() {
  if (const auto started = co_await worker_->start(); !started.ok()) exit_agent(started.error().message());
}

rt::Task<> AgentRole::connect_later(instance::Membership membership) {
  while (!co_await server_answers()) co_await process_.clock->sleep_for(std::chrono::seconds(2));
  const auto ranges = membership.cluster.cluster_cidr;
  auto accepted = co_await check_membership(membership);
  if (!accepted.ok() && is_removal(accepted.error())) co_return exit_as_removed(accepted.error());
  if (accepted.ok()) accepted = worker_->set_identity(identity_of(membership), membership.client);
  if (!accepted.ok()) exit_agent(accepted.error().message());
  const ClusterNetwork network = co_await read_network();
  const instance::Options wanted = network.applied_to(options_), used = network_.applied_to(options_);
  if (ranges != membership.cluster.cluster_cidr || wanted.flannel_backend != used.flannel_backend ||
      ClusterNetwork::of(wanted) != ClusterNetwork::of(used) ||
      network.always_pulls_images != network_.always_pulls_images)
    exit_agent(
        "the servers have changed a setting of the pod network or of images, and the next start applies the "
        "change");
  note_certificates(membership);
  connect();
  tasks_.spawn("watch for a removal", watch_for_removal());
  co_await keep_certificates(std::move(membership));
}

Result<void> AgentRole::make_worker(const instance::Membership& membership) {
  WorkerOptions worker;
  worker.options = network_.applied_to(options_);
  worker.state = state_.get();
  worker.show_status = [this](const std::string& status) { process_.manager.show(status); };
  worker.cluster = membership.cluster;
  worker.node_name = applicant_.node_name;
  MK_ASSIGN(worker.node_ips, own_addresses(membership));
  worker.kubelet_identity = identity_of(membership);
  worker.client_certificate = membership.client;
  worker.server_urls = [this] { return servers_->urls(); };
  worker.alone = true;
  worker.always_pulls_images = network_.always_pulls_images;
  client::Client& client = state_->client(offline::NodeState::User::kKubelet);
  Worker::Clients clients{client, client, client, client};
  worker_ = std::make_unique<Worker>(process_.loop, *process_.clock, *process_.random, process_.pool, clients,
                                     std::move(worker));
  note_certificates(membership);
  worker_->kubelet_metrics().add_source([this] { return certificate_metrics(); });
  worker_->kubelet_metrics().add(kRenewErrors, "", 0);
  return ok();
}

// The Node as the API has it; empty when it has none, or cannot say. Where this machine's certificate is
// taken no more, it has to join again: it was away for long, or was removed, and then hears so.
rt::Task<Result<api::Object>> AgentRole::see_node(instance::Membership& membership) {
  const api::Key key("", applicant_.node_name);
  auto known = co_await client_->get(api::resources::kNodes, key);
  if (!known.ok() && known.error().is(Reason::kUnauthorized)) {
    auto renewed =
        co_await instance::renew_membership(process_, options_, servers_->http(), membership, applicant_);
    if (!renewed.ok()) co_return is_removal(known.error()) ? known.error() : renewed.error();
    membership = std::move(*renewed);
    show(membership);
    known = co_await client_->get(api::resources::kNodes, key);
  }
  if (!known.ok()) co_return api::Object();
  // The cluster has got a second range since this machine joined. That of Services is there as soon as a
  // server answers, the Node's own may come later.
  const std::size_t families = membership.cluster.cluster_cidr.size();
  bool grown = api::pod_ranges(api::corev1::Node(*known)).size() > families;
  if (!grown && applicant_.addresses.size() > families) grown = co_await service_families() > families;
  if (grown) {
    auto renewed =
        co_await instance::renew_membership(process_, options_, servers_->http(), membership, applicant_);
    if (renewed.ok()) {
      membership = std::move(*renewed);
      show(membership);
    } else {
      kLog.warn("the cluster has a second address family, which this node could not get; restart the agent",
                "error", renewed.error().message());
    }
  }
  co_return known;
}

// 0: no server says it.
rt::Task<std::size_t> AgentRole::service_families() {
  client::ListOptions first;
  first.field_selector = "metadata.name=kubernetes";
  const auto found = co_await client_->list(api::resources::kServiceCidrs, "", std::move(first));
  if (!found.ok() || found->items.empty()) co_return 0;
  co_return api::list(found->items.front().json(), "spec.cidrs").size();
}

// While no server answers, the settings stay as they were.
rt::Task<ClusterNetwork> AgentRole::read_network() {
  client::ListOptions own;
  own.field_selector = "metadata.name=kubernetes";
  const auto servers = co_await client_->list(api::resources::kEndpointSlices, "default", std::move(own));
  if (!servers.ok() || servers->items.empty()) co_return network_;
  const ClusterNetwork network = ClusterNetwork::of(servers->items.front());
  if (network_.encrypts && network.applied_to(options_).flannel_backend != podnetwork::kWireGuard)
    kLog.warn(
        "the servers no longer require encryption; this node now encrypts only if another node requires it");
  if (const auto saved = network.save(options_); !saved.ok())
    kLog.warn("cannot save the cluster's network settings", "error", saved.error().message());
  co_return network;
}

// To the servers, from now on.
void AgentRole::show(const instance::Membership& membership) {
  servers_->set_certificates(membership.client, membership.ca_pem);
  tunnels_->set_certificates(membership.client, membership.ca_pem);
}

void AgentRole::note_certificates(const instance::Membership& membership) {
  const auto until = [](const pki::KeyPair& pair) {
    const auto info = pki::parse_certificate(pair.certificate_pem);
    return info.ok() ? info->not_after : 0;
  };
  client_until_ = until(membership.client);
  serving_until_ = until(membership.serving);
}

std::string AgentRole::certificate_metrics() const {
  MetricSet out;
  const std::int64_t now = process_.now_seconds();
  out.set(kClientLeft, "", static_cast<double>(client_until_ - now));
  out.set(kServerLeft, "", static_cast<double>(serving_until_ - now));
  return out.text();
}

rt::Task<> AgentRole::keep_certificates(instance::Membership membership) {
  for (rt::MonoTime ask_at = process_.clock->mono() + kAskForAuthorities;;) {
    co_await process_.clock->sleep_for(kLookAgain);
    bool outdated = instance::wants_renewal(membership, process_.now_seconds());
    if (!outdated && process_.clock->mono() >= ask_at) {
      const auto others = co_await instance::has_other_authorities(membership, servers_->http());
      if (others.ok()) ask_at = process_.clock->mono() + kAskForAuthorities;
      outdated = others.ok() && *others;
    }
    if (!outdated) {
      renewal_.end();
      continue;
    }
    auto renewed =
        co_await instance::renew_membership(process_, options_, servers_->http(), membership, applicant_);
    const auto info = pki::parse_certificate(renewed.ok() ? renewed->client.certificate_pem
                                                          : membership.client.certificate_pem);
    const std::string until =
        info.ok() ? rt::format_time(rt::WallTime(std::chrono::seconds(info->not_after))) : "?";
    if (!renewed.ok()) {
      worker_->kubelet_metrics().add(kRenewErrors);
      renewal_.fail("they expire at " + until + ": " + renewed.error().message());
      co_await process_.clock->sleep_for(kRetryAfter);
      continue;
    }
    membership = std::move(*renewed);
    note_certificates(membership);
    show(membership);
    if (const auto set = worker_->set_identity(identity_of(membership), membership.client); !set.ok())
      kLog.error("the kubelet cannot use its new certificate", "error", set.error().message());
    kLog.info("this node's certificates were renewed", "until", until);
  }
}

}  // namespace

int run_agent(instance::Options options) {
  if (options.debug) Log::set_level(LogLevel::kDebug);
  publish_faults();
  return run_unless_removed(
      options, [&](instance::Process& process) { return std::make_unique<AgentRole>(process, options); });
}

}  // namespace mk::node
