#include "server_node.h"

#include "mk/api/resource.h"
#include "mk/base/log.h"
#include "mk/quorum/room.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");
constexpr std::string_view kControlPlane = "node-role.kubernetes.io/control-plane";

}  // namespace

ServerNode::ServerNode(instance::Process& process, instance::ComponentThread& thread,
                       const instance::Options& options, const instance::ServerFiles& files,
                       const instance::NetworkSettings& network, const instance::OwnAddresses& own,
                       std::string name, offline::Saving saving, const SafeMode& safe_mode,
                       const apiserver::AdmissionOptions& admission)
    : process_(process),
      node_thread_(thread),
      options_(options),
      files_(files),
      network_(network),
      own_(own),
      safe_mode_(safe_mode),
      admission_(admission),
      node_name_(std::move(name)) {
  node_thread_.thread.call([&] {
    node_state_ =
        offline::make_node_state(node_thread_.loop(), *process_.clock, options_.data_dir, node_name_, saving);
  });
}

rt::Task<Result<void>> ServerNode::start(apiserver::ApiServer& api, ClaimName claim_name) {
  api_ = &api;
  claim_name_ = std::move(claim_name);
  if (!safe_mode_.pauses(kNodePart)) co_return co_await start_node();
  tasks_.spawn("start the node after safe mode", safe_mode_.run_part(kNodePart, start_node_in_background()));
  co_return ok();
}

rt::Task<> ServerNode::stop() {
  if (std::exchange(stopped_, true)) co_return;
  co_await tasks_.stop();
  if (worker_) co_await rt::run_on(node_thread_.loop(), [this] { return worker_->stop(); });
  co_await rt::run_on(node_thread_.loop(), [this] { return node_state_->stop(); });
}

Result<void> ServerNode::use_certificates() {
  if (!worker_) return ok();
  MK_ASSIGN(auto kubelet, kubelet_identity());
  MK_ASSIGN(auto client, node_certificate(pki::Usage::kClient));
  Result<void> used;
  node_thread_.thread.call([&] { used = worker_->set_identity(std::move(kubelet), std::move(client)); });
  return used;
}

// This server's node is signed for here, without a join.
Result<pki::KeyPair> ServerNode::node_certificate(pki::Usage usage) const {
  pki::CertificateRequest request;
  request.common_name = "system:node:" + node_name_;
  request.organizations = {"system:nodes"};
  request.dns_names = {node_name_, "localhost"};
  request.ip_addresses = own_.node;
  request.ip_addresses.emplace_back("127.0.0.1");
  // As long as the server's own, with which it is renewed: also when the clock was wrong at first.
  MK_ASSIGN(const auto serving, pki::parse_certificate(files_.serving.certificate_pem));
  request.not_before = serving.not_before;
  request.not_after = serving.not_after;
  request.usage = usage;
  return pki::issue(files_.ca, request);
}

Result<net::TlsIdentity> ServerNode::kubelet_identity() const {
  net::TlsIdentity identity;
  MK_ASSIGN(identity.certificate, node_certificate(pki::Usage::kServer));
  identity.client_ca_pem = files_.ca.trusted();
  return identity;
}

std::unique_ptr<Worker> ServerNode::make_worker() {
  WorkerOptions worker;
  worker.options = options_;
  worker.show_status = [this](const std::string& status) { process_.manager.show(status); };
  worker.cluster = {network_.cluster, network_.service, network_.cluster_dns, options_.cluster_domain};
  worker.node_name = node_name_;
  worker.node_ips = own_.node;
  worker.kubelet_identity = kubelet_identity().value();
  worker.client_certificate = node_certificate(pki::Usage::kClient).value();
  worker.server_urls = [url = instance::local_api_url(options_, options_.https_listen_port)] {
    return std::vector{url};
  };
  worker.is_store_full = [dir = instance::store_dir(options_)] {
    const auto room = quorum::check_room_for_growth(*store::make_real_disk(), dir);
    return !room.ok() && room.error().is(Failure::kDiskFull);
  };
  worker.state = node_state_.get();
  worker.always_pulls_images = admission_.always_pulls_images();
  worker.gateway_start = safe_mode_.start_of(kGatewayPart);
  client::Client& proxy = node_state_->client(offline::NodeState::User::kProxy);
  Worker::Clients clients{node_state_->client(offline::NodeState::User::kKubelet), proxy, proxy,
                          node_state_->client(offline::NodeState::User::kGateway)};
  return std::make_unique<Worker>(node_thread_.loop(), *process_.clock, *node_thread_.random, process_.pool,
                                  clients, std::move(worker));
}

// Without a name of its own this machine is a server all the same, and no node.
rt::Task<Result<void>> ServerNode::start_node() {
  const auto claimed = co_await claim_name_();
  const bool refused =
      !claimed.ok() && (claimed.error().is(Reason::kForbidden) || claimed.error().is(Reason::kInvalid));
  if (refused && worker_) {  // it has started offline, under a name that is no longer its own
    co_await rt::run_on(node_thread_.loop(), [this] { return node_state_->discard(); });
    co_return Error(Reason::kConflict, claimed.error().message());
  }
  if (!std::exchange(node_connected_, true)) node_thread_.thread.call([this] { connect_node(); });
  if (refused) {
    name_claim_.record(claimed);
    tasks_.spawn("start the node later", start_node_later());
    co_return ok();
  }
  name_claim_.end();
  // A store that takes no writes now is no reason to leave the pods alone.
  if (!claimed.ok()) kLog.warn("cannot register the node's name", "error", claimed.error().message());
  if (!worker_) {
    node_thread_.thread.call([this] { worker_ = make_worker(); });
    MK_CO_TRY(co_await rt::run_on<Result<void>>(node_thread_.loop(), [this] { return worker_->start(); }));
  }
  api_->set_own_kubelet(node_name_, [this] { return dial_kubelet(); });
  keep_role();
  co_return ok();
}

rt::Task<Result<int>> ServerNode::dial_kubelet() {
  if (stopped_) co_return Error(Reason::kServiceUnavailable, "the kubelet has stopped");
  auto connect = [this] { return worker_->connect_api_server(); };
  MK_CO_ASSIGN(UniqueFd socket,
               co_await rt::run_on<Result<UniqueFd>>(node_thread_.loop(), std::move(connect)));
  co_return socket.release();
}

void ServerNode::connect_node() {
  node_state_->connect(node_thread_.client(api_->client_as("system:node:" + node_name_, {"system:nodes"})),
                       node_thread_.client(api_->client_as("system:kube-proxy", {})),
                       node_thread_.client(api_->client_as("system:mk", {"system:masters"})));
}

rt::Task<> ServerNode::start_node_offline() {
  co_await process_.clock->sleep_for(offline::kServerPatience);
  if (has_quorum_ || safe_mode_.pauses(kNodePart)) co_return;
  const bool saved =
      co_await rt::run_on<bool>(node_thread_.loop(), [this] { return node_state_->start_offline(); });
  if (!saved || has_quorum_) co_return;
  node_thread_.thread.call([this] { worker_ = make_worker(); });
  const auto started =
      co_await rt::run_on<Result<void>>(node_thread_.loop(), [this] { return worker_->start(); });
  if (!started.ok()) kLog.error("cannot start the node", "error", started.error().message());
}

rt::Task<> ServerNode::start_node_later() {
  co_await process_.clock->sleep_for(std::chrono::seconds(10));
  co_await start_node_in_background();
}

rt::Task<> ServerNode::start_node_in_background() {
  const auto started = co_await start_node();
  if (!started.ok()) kLog.error("cannot start the node", "error", started.error().message());
}

// A node that somebody deletes comes back without it.
void ServerNode::keep_role() {
  client::ListOptions own;
  own.field_selector = "metadata.name=" + node_name_;
  own_node_ =
      std::make_unique<client::Informer>(api_->client_as("system:mk", {"system:masters"}), *process_.clock,
                                         *process_.random, api::resources::kNodes, "", std::move(own));
  own_node_->on_change([this](const api::Object&, const api::Object& after) {
    if (after && after.label(kControlPlane).empty())
      tasks_.spawn("label the server's node", mark_control_plane());
  });
  own_node_->start(tasks_);
}

// A node may not give itself a role; the server does it for its own.
rt::Task<> ServerNode::mark_control_plane() {
  api::JsonObject labels, metadata, patch;
  labels[kControlPlane] = "true";
  metadata["labels"] = std::move(labels);
  patch["metadata"] = std::move(metadata);
  client::Client& admin = api_->client_as("system:mk", {"system:masters"});
  client::WriteOptions options;
  auto patched =
      co_await admin.patch(api::resources::kNodes, api::Key("", node_name_), "", client::PatchType::kMerge,
                           api::Json(std::move(patch)), std::move(options));
  if (!patched.ok()) kLog.warn("cannot label the server's node", "error", patched.error().message());
}

}  // namespace mk::node
