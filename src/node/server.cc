#include "server.h"

#include "api_options.h"
#include "closed_folders.h"
#include "cluster_network.h"
#include "component_manager.h"
#include "components.h"
#include "controller_accounts.h"
#include "controller_options.h"
#include "enclosing_volumes.h"
#include "first_start.h"
#include "health/safe_mode.h"
#include "health/server_reports.h"
#include "kinds/definitions.h"
#include "kinds/own_kinds.h"
#include "leader_work.h"
#include "mk/api/resource.h"
#include "mk/apiserver/node_names.h"
#include "mk/apiserver/server.h"
#include "mk/backup/backup.h"
#include "mk/backup/restored_work.h"
#include "mk/backup/service.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"
#include "mk/base/user_namespace.h"
#include "mk/credentials/credentials.h"
#include "mk/instance/cluster_copy.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/instance/component_thread.h"
#include "mk/instance/disabled.h"
#include "mk/instance/follow_addresses.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/host.h"
#include "mk/instance/host_names.h"
#include "mk/instance/join.h"
#include "mk/instance/key_copies.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/options.h"
#include "mk/instance/own_addresses.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/membership/membership.h"
#include "mk/proxy/virtual_ip.h"
#include "mk/quorum/replicated_store.h"
#include "mk/registry/registry.h"
#include "mk/rootless/rootless.h"
#include "mk/rt/group.h"
#include "mk/rt/server_process.h"
#include "mk/snapshots/keeper.h"
#include "mk/snapshots/mirror_records.h"
#include "mk/snapshots/store_recovery.h"
#include "server_address.h"
#include "server_alerts.h"
#include "server_console.h"
#include "server_history.h"
#include "server_manifests.h"
#include "server_node.h"
#include "server_settings.h"
#include "serving_names.h"
#include "start_settings.h"
#include "store_metrics.h"
#include "throwaway/simulated_nodes.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

class ServerRole : public instance::Role {
 public:
  ServerRole(instance::Process& process, instance::Options options)
      : process_(process), options_(std::move(options)) {}

  rt::Task<Result<void>> start() override;
  rt::Task<> stop() override;

 private:
  Result<void> prepare();
  rt::Task<Result<void>> start_store();
  rt::Task<Result<void>> start_api();
  rt::Task<> install_own_kinds();
  rt::Task<Result<void>> publish_ports();
  rt::Task<Result<void>> start_snapshots();
  rt::Task<Result<void>> start_backups();
  rt::Task<Result<void>> start_registry();
  rt::Task<Result<void>> share_settings();
  rt::Task<Result<void>> start_leader_work();
  rt::Task<Result<void>> start_node();
  rt::Task<Result<void>> start_maintenance();
  rt::Task<> stop_store();
  rt::Task<> stop_api();
  rt::Task<> stop_sharing();
  std::unique_ptr<controller::Manager> make_controllers();
  std::unique_ptr<scheduler::Scheduler> make_scheduler();
  apiserver::ServerOptions server_options();
  rt::Task<Result<void>> claim_node_name();
  rt::Task<> use_addresses();
  void hold_virtual_ip();
  Result<void> apply_manifests(client::Client& admin);
  rt::Task<Result<api::Json>> operate_on_nodes(apiserver::OperationCall call);
  rt::Task<Result<api::Json>> operate_on_health(apiserver::OperationCall call, DiskProbe probe);
  rt::Task<Result<api::Json>> operate_on_history(apiserver::OperationCall call);
  rt::Task<Result<api::Json>> operate_on_manifests(apiserver::OperationCall call);
  rt::Task<Result<api::Json>> health_for_alerts();
  std::vector<std::uint64_t> server_ids() const;
  credentials::Credentials::Listener credentials_listener();

  instance::Process& process_;
  instance::Options options_;
  const SafeMode safe_mode_{*process_.clock, instance::store_dir(options_), true};
  // The main loop serves the API.
  instance::ComponentThread consensus_{process_, "consensus"}, controllers_thread_{process_, "controllers"},
      scheduler_thread_{process_, "scheduler"}, node_thread_{process_, "node"};
  std::string node_name_;
  instance::OwnAddresses own_;
  instance::NetworkSettings network_;
  apiserver::AuditOptions audit_;
  apiserver::AccessOptions access_;
  controller::ManagerOptions controllers_;
  const std::unique_ptr<credentials::Credentials> credentials_ =
      credentials::make_credentials(process_, options_);
  const instance::ServerFiles& files_ = credentials_->files();
  ServerSettings settings_{options_, network_, files_};
  store::CountingDisk disk_{store::make_real_disk()};
  Components components_{*process_.clock, "127.0.0.1:" + std::to_string(options_.https_listen_port)};
  std::unique_ptr<membership::Membership> membership_;
  std::unique_ptr<snapshots::SnapshotKeeper> snapshots_;
  std::unique_ptr<backup::Service> backups_;
  std::unique_ptr<registry::Service> registry_;
  std::unique_ptr<ServerAlerts> alerts_;
  rt::MonoTime next_write_probe_;
  std::unique_ptr<ServerConsole> console_;  // nullptr: there is none
  std::unique_ptr<ServerHistory> history_;  // it outlives the requests of the API
  std::unique_ptr<apiserver::ApiServer> api_;
  std::unique_ptr<OwnKinds> own_kinds_;
  std::unique_ptr<rootless::RootlessNetwork> rootless_;  // nullptr without --rootless
  std::unique_ptr<apiserver::NodeNames> node_names_;
  std::unique_ptr<LeaderWork> leader_work_;
  std::unique_ptr<ServerNode> node_;  // nullptr with --disable-agent
  std::unique_ptr<ServerManifests> manifests_;
  std::unique_ptr<SimulatedNodes> simulated_;  // of a throwaway server
  client::Client* admin_ = nullptr;
  bool is_new_cluster_ = false, started_ = false;
  ComponentManager manager_;
  ProblemReporter problems_;
  rt::Group tasks_{process_.loop.executor()};
};

// Runs a second time after --auto-restore has replaced the store.
Result<void> ServerRole::prepare() {
  instance::report_malformed_names(options_, problems_);
  MK_ASSIGN(ServerSetup setup, read_server_setup(options_));
  node_name_ = snapshots::node_name_of(options_);
  MK_ASSIGN(const auto saving, offline::parse_saving(options_.offline_state));
  if (!options_.disable_agent && !node_)
    node_ = std::make_unique<ServerNode>(process_, node_thread_, options_, files_, network_, own_, node_name_,
                                         saving, safe_mode_, access_.admission);
  network_ = std::move(setup.network);
  audit_ = std::move(setup.audit);
  access_ = std::move(setup.access);
  controllers_ = std::move(setup.controllers);
  options_.advertise_address =
      instance::fixed_advertised_address(options_, network_.service.front().family());
  MK_ASSIGN(own_, instance::choose_addresses(options_, network_));
  if (instance::is_every_address(options_.bind_address))
    options_.bind_address = instance::every_address(network_.cluster);
  MK_TRY(
      credentials_->load(serving_names(options_, node_name_), serving_addresses(options_, network_, own_)));
  MK_ASSIGN(console_, ServerConsole::make(process_, options_, files_));
  membership_ = membership::make_membership(process_, consensus_, options_, files_, own_.advertised);
  return membership_->open_store(
      disk_, [this] { return safe_mode_.pauses(kControllersPart) || safe_mode_.pauses(kSchedulerPart); });
}

apiserver::ServerOptions ServerRole::server_options() {
  apiserver::ServerOptions out = api_options(options_, network_);
  credentials_->configure(out);
  out.advertise_address = own_.advertised;
  out.audit = audit_;
  out.access = access_;
  ClusterNetwork for_agents = ClusterNetwork::of(options_);
  for_agents.always_pulls_images = access_.admission.always_pulls_images();
  out.agent_settings = for_agents.labels();
  out.before_listening = [this] {
    return credentials_->start_revocations(*api_, api_->client_as("system:mk", {"system:masters"}));
  };
  out.before_ready = [this] { return install_own_kinds(); };
  out.servers = &membership_->servers();
  out.operations["snapshots"] = [keeper = snapshots_.get()](apiserver::OperationCall call) {
    return keeper->operate(std::move(call));
  };
  out.operations["backup"] = [this](apiserver::OperationCall call) {
    return backup::operate(backups_.get(), std::move(call));
  };
  out.operations["nodes"] = [this](apiserver::OperationCall call) {
    return operate_on_nodes(std::move(call));
  };
  out.operations["health"] = [this](apiserver::OperationCall call) {
    return operate_on_health(std::move(call), DiskProbe::kWrite);
  };
  out.operations["history"] = [this](apiserver::OperationCall call) {
    return operate_on_history(std::move(call));
  };
  out.operations["manifests"] = [this](apiserver::OperationCall call) {
    return operate_on_manifests(std::move(call));
  };
  out.operations["alerts"] = [this](apiserver::OperationCall call) {
    return alerts_->operate(std::move(call));
  };
  out.operations["images"] = [this](apiserver::OperationCall call) {
    return registry::operate(registry_.get(), std::move(call));
  };
  out.operations["site"] = [this](const apiserver::OperationCall& /*call*/) {
    return describe_site(options_, own_, api_->port());
  };
  if (console_) out.console = console_->handler();
  return out;
}

std::vector<std::uint64_t> ServerRole::server_ids() const {
  std::vector<std::uint64_t> out;
  for (const auto& server : membership_->servers().list()) out.push_back(server.id);
  return out;
}

rt::Task<Result<void>> ServerRole::claim_node_name() {
  MK_CO_ASSIGN(std::string password, instance::node_password(options_));
  apiserver::NodeClaim claim(node_name_, std::move(password));
  claim.server = files_.server_id;
  claim.servers = server_ids();
  co_return co_await node_names_->claim(std::move(claim));
}

rt::Task<> ServerRole::use_addresses() {
  auto used = credentials_->set_addresses(serving_addresses(options_, network_, own_));
  if (used.ok()) used = membership_->set_host(own_.advertised);  // the quorum may depend on it
  while (!started_) co_await process_.clock->sleep_for(std::chrono::seconds(1));
  if (used.ok()) used = credentials_->use_certificates();
  if (!used.ok()) settings_.require_restart("its address " + own_.advertised, used.error());
  api_->set_advertise_address(own_.advertised);
  write_join_url(options_, own_, api_->port());
}

// Also without a quorum, because Ingresses and node ports answer at the address.
void ServerRole::hold_virtual_ip() {
  if (!network_.virtual_ip || options_.is_copy) return;
  auto standing = [this] {
    const auto status = membership_->store().status();
    if (admin_ == nullptr || status.leader == 0 || !membership_->servers().check_serving().ok())
      return proxy::Standing::kNoQuorum;
    return status.leading ? proxy::Standing::kLeader : proxy::Standing::kFollower;
  };
  tasks_.spawn("hold the virtual IP",
               proxy::hold_virtual_ip(*process_.clock, *network_.virtual_ip, standing));
}

// DELETE /mk/v1/nodes/NAME: for good, with all that its machine has to get in.
rt::Task<Result<api::Json>> ServerRole::operate_on_nodes(apiserver::OperationCall call) {
  if (call.method != "DELETE" || call.rest.empty() || call.rest.find('/') != std::string::npos)
    co_return Error(Reason::kMethodNotAllowed, "a node is removed with DELETE /mk/v1/nodes/NAME");
  MK_CO_TRY(co_await node_names_->remove(call.rest, server_ids()));
  kLog.info("node removed, its certificates are no longer accepted", "node", call.rest);
  co_return api::Json(api::JsonObject());
}

rt::Task<Result<api::Json>> ServerRole::operate_on_health(apiserver::OperationCall call, DiskProbe probe) {
  auto findings = co_await settings_.findings();
  std::ranges::copy(membership_->findings(), std::back_inserter(findings));
  co_return co_await report_health(process_, options_, std::move(findings), std::move(call), probe);
}

rt::Task<Result<api::Json>> ServerRole::operate_on_history(apiserver::OperationCall call) {
  if (!history_) co_return Error(Reason::kServiceUnavailable, "the server is starting");
  co_return co_await history_->operate(std::move(call));
}

rt::Task<Result<api::Json>> ServerRole::operate_on_manifests(apiserver::OperationCall call) {
  if (!manifests_) co_return Error(Reason::kServiceUnavailable, "the server is starting");
  co_return co_await manifests_->operate(std::move(call));
}

// A write in each round would wear an SD card, so the probe writes once an hour until it fails.
rt::Task<Result<api::Json>> ServerRole::health_for_alerts() {
  const rt::MonoTime now = process_.clock->mono();
  const DiskProbe probe = now >= next_write_probe_ ? DiskProbe::kWrite : DiskProbe::kAccess;
  MK_CO_ASSIGN(api::Json health, co_await operate_on_health({"GET", "", nullptr}, probe));
  const auto is_failing = [](const api::Json& each) { return api::str(each, "reason") == "DiskFailing"; };
  if (probe == DiskProbe::kWrite && std::ranges::none_of(api::list(health, "items"), is_failing))
    next_write_probe_ = now + std::chrono::hours(1);
  co_return health;
}

credentials::Credentials::Listener ServerRole::credentials_listener() {
  credentials::Credentials::Listener out;
  out.certificates_changed = [this] {
    if (console_) console_->trust(files_.ca.trusted());
    return node_ ? node_->use_certificates() : ok();
  };
  out.authorities_changed = [this](const Result<void>& used) {
    if (!used.ok()) settings_.require_restart("the cluster's new CAs", used.error());
    leader_work_->begin_anew();  // the controllers publish the CAs
  };
  return out;
}

std::unique_ptr<controller::Manager> ServerRole::make_controllers() {
  if (options_.is_api_only || safe_mode_.pauses(kControllersPart)) return nullptr;
  controller::ManagerOptions manager = controllers_;
  manager.ca_pem = files_.ca.trusted();
  manager.ca = files_.ca;
  manager.cron_jobs = !options_.is_copy;
  manager.metrics = &components_.controllers();
  manager.has_other_voters = [this] { return membership_->has_other_voters(); };
  const ControllerAccounts accounts(*api_, process_.loop, controllers_thread_);
  manager.aggregated_access = [accounts](const std::string& name) { return accounts.aggregated(name); };
  manager.get_metrics = accounts.aggregated("horizontal-pod-autoscaler").get;
  controller::ClientFor client_for = [this, accounts](const std::string& name) -> client::Client& {
    return components_.measured(accounts.client(name), components_.controllers());
  };
  return controller::make_manager(controllers_thread_.loop(), *process_.clock, *controllers_thread_.random,
                                  std::move(client_for), std::move(manager));
}

std::unique_ptr<scheduler::Scheduler> ServerRole::make_scheduler() {
  if (options_.disable_scheduler || safe_mode_.pauses(kSchedulerPart)) return nullptr;
  return scheduler::make_scheduler(
      scheduler_thread_.loop(), *process_.clock, *scheduler_thread_.random,
      components_.measured(scheduler_thread_.client(api_->client_as("system:kube-scheduler", {})),
                           components_.scheduler()),
      &components_.scheduler());
}

rt::Task<Result<void>> ServerRole::start() {
  return manager_.start({
      {"store", [this] { return start_store(); }, [this] { return stop_store(); }},
      {"encryption", [this] { return credentials_->start_encryption(*membership_); },
       [this] { return credentials_->stop_encryption(); }},
      {"mirror records",
       [this] { return snapshots::renew_mirror_records(credentials_->store(), options_.paths()); }, nullptr},
      {"restored work",
       [this] {
         return backup::suspend_restored_work(credentials_->store(), options_, files_.cluster_id,
                                              rt::format_time(process_.clock->now()));
       },
       nullptr},
      {"API server", [this] { return start_api(); }, [this] { return stop_api(); }},
      {"host ports", [this] { return publish_ports(); }, [this] { return stop_if_created(rootless_); }},
      {"snapshots", [this] { return start_snapshots(); }, [this] { return snapshots_->stop(); }},
      {"backups", [this] { return start_backups(); }, [this] { return backups_->stop(); }},
      {"registry", [this] { return start_registry(); }, [this] { return registry_->stop(); }},
      {"shared settings", [this] { return share_settings(); }, [this] { return stop_sharing(); }},
      {"controllers", [this] { return start_leader_work(); },
       [this] { return stop_if_created(leader_work_); }},
      {"node", [this] { return start_node(); }, [this] { return stop_if_created(node_); }},
      {"maintenance", [this] { return start_maintenance(); },
       [this] { return credentials_->stop_renewal(); }},
  });
}

// The tasks use all components.
rt::Task<> ServerRole::stop() {
  co_await tasks_.stop();
  co_await stop_if_created(alerts_);
  co_await stop_if_created(backups_);  // before the node, whose end would count as the failure of a job
  safe_mode_.forget_crashes();
  co_await manager_.stop();
}

rt::Task<Result<void>> ServerRole::start_store() {
  MK_CO_TRY(instance::restore_key_files(options_.data_dir));
  MK_CO_TRY(co_await prepare_first_start(*process_.clock, options_));
  MK_CO_TRY(close_folders(options_));
  if (!options_.join.empty()) MK_CO_TRY(co_await membership::fetch_secrets(process_, options_));
  MK_CO_TRY(settings_.recall());
  is_new_cluster_ =
      !file_exists(options_.paths().cluster_id()) && !file_exists(instance::store_dir(options_));
  MK_CO_TRY(co_await snapshots::open_or_restore(process_, options_, [this] { return prepare(); }));
  MK_CO_ASSIGN(options_.is_copy, co_await instance::detect_copy(process_, options_, files_));
  MK_CO_TRY(instance::forget_original_servers(options_.paths()));
  if (options_.is_copy) kLog.warn(instance::describe_copy(options_.paths()).what);
  hold_virtual_ip();
  alerts_ = std::make_unique<ServerAlerts>(process_, options_, files_, membership_->servers(),
                                           [this] { return health_for_alerts(); });
  MK_CO_TRY(alerts_->start());
  tasks_.spawn("follow the address", instance::follow_addresses(*process_.clock, options_, network_, own_,
                                                                [this] { return use_addresses(); }));
  if (node_) node_->start_without_quorum();
  MK_CO_TRY(co_await membership_->enter_cluster());
  if (node_) node_->quorum_found();
  co_return ok();
}

rt::Task<> ServerRole::stop_store() {
  co_await stop_if_created(node_);  // it may have started without a quorum
  co_await stop_if_created(membership_);
}

rt::Task<Result<void>> ServerRole::start_api() {
  snapshots_ = std::make_unique<snapshots::SnapshotKeeper>(process_, options_, files_,
                                                           membership_->store());  // the API has its route
  api_ = apiserver::make_api_server(process_.loop, *process_.clock, credentials_->store(), server_options());
  MK_CO_TRY(co_await api_->start());
  membership_->api_started();
  alerts_->api_started();
  admin_ = &api_->client_as("system:mk", {"system:masters"});
  history_ = std::make_unique<ServerHistory>(*process_.clock, *api_, *admin_);
  node_names_ = std::make_unique<apiserver::NodeNames>(*admin_, *process_.clock);
  api_->add_metrics([this, store = instance::store_dir(options_)] {
    return store_metrics(membership_->store(), disk_, files_.server_id,
                         instance::state_size(store).value_or(0) + instance::log_size(store));
  });
  if (is_new_cluster_) MK_CO_TRY(co_await offline::permit_saved_secrets(*admin_));
  co_return ok();
}

rt::Task<> ServerRole::install_own_kinds() {
  std::vector<OwnKinds::Source> sources{volume_operation_definitions, pushed_image_definitions};
  if (!options_.is_api_only) sources.push_back(plan_definitions);
  if (!options_.is_api_only && !options_.disable_helm_controller) sources.push_back(helm_chart_definitions);
  own_kinds_ =
      std::make_unique<OwnKinds>(*process_.clock, *process_.random,
                                 api_->client_as("system:mk", {"system:masters"}), std::move(sources));
  return own_kinds_->start(tasks_);
}

rt::Task<> ServerRole::stop_api() {
  co_await credentials_->stop_revocations();
  co_await api_->stop();
}

rt::Task<Result<void>> ServerRole::publish_ports() {
  if (!is_rootless()) co_return ok();
  rootless_ = std::make_unique<rootless::RootlessNetwork>(process_, *admin_, options_.host_bind_address);
  co_return co_await rootless_->start(api_->port());
}

rt::Task<Result<void>> ServerRole::start_snapshots() {
  MK_CO_TRY(as_setting(snapshots_->start()));
  snapshots_->report_to(*admin_);
  api_->add_metrics([this] { return snapshots_->metrics(); });
  co_return ok();
}

rt::Task<Result<void>> ServerRole::start_backups() {
  backups_ = backup::make_service({process_, options_, files_, *api_, *admin_, *snapshots_});
  api_->add_metrics([this] { return backups_->metrics(); });
  return backups_->start();
}

rt::Task<Result<void>> ServerRole::start_registry() {
  registry_ = registry::make_service({process_.loop, *process_.clock, process_.pool, *admin_,
                                      options_.paths().pushed_images(),
                                      [this] { return other_api_addresses(membership_->servers()); },
                                      [this] { return admin_connection(options_, files_); }});
  registry_->start();
  co_return ok();
}

rt::Task<Result<void>> ServerRole::share_settings() {
  co_await credentials_->start_sharing(*api_, *admin_);
  co_await settings_.store(*admin_);
  co_await publish_mdns_setting(*admin_, options_, is_new_cluster_ && options_.join.empty());
  membership_->share_flags(*admin_);
  co_return ok();
}

rt::Task<> ServerRole::stop_sharing() {
  co_await membership_->stop_sharing_flags();
  co_await credentials_->stop_sharing();
}

rt::Task<Result<void>> ServerRole::start_leader_work() {
  membership_->follow_deleted_nodes(*admin_, node_name_, tasks_);
  MK_CO_TRY(components_.listen(*api_, options_));
  Components::show(*api_, !options_.disable_scheduler, [this]() -> std::string {
    if (const auto serving = membership_->servers().check_serving(); !serving.ok())
      return serving.error().message();
    return membership_->store().status().leader != 0 ? "" : "no leader: a quorum of servers is unreachable";
  });
  write_join_url(options_, own_, api_->port());
  MK_CO_TRY(credentials_->write_kubeconfigs());
  leader_work_ = std::make_unique<LeaderWork>(
      process_.loop.executor(), controllers_thread_.thread, [this] { return make_controllers(); },
      scheduler_thread_.thread, [this] { return make_scheduler(); });
  membership_->set_leading_changed([this](bool leading) {
    credentials_->leading_changed();
    leader_work_->set_leading(leading);
  });
  credentials_->leading_changed();
  leader_work_->start(membership_->store().status().leading);
  co_return ok();
}

rt::Task<Result<void>> ServerRole::start_node() {
  if (node_) co_return co_await node_->start(*api_, [this] { return claim_node_name(); });
  if (options_.is_api_only) co_return ok();
  if (options_.is_throwaway) {
    simulated_ = std::make_unique<SimulatedNodes>(*admin_, *process_.clock, *process_.random);
    co_return co_await simulated_->start(tasks_, network_.cluster.front(), options_.simulated_nodes);
  }
  for (const char* name : {"gateway", "dns"}) rt::stop_server_processes(name);
  const auto released = co_await node_names_->release(node_name_, files_.server_id);
  if (!released.ok()) kLog.warn("cannot release the node's name", "error", released.error().message());
  co_return ok();
}

rt::Task<Result<void>> ServerRole::start_maintenance() {
  if (!options_.join.empty()) tasks_.spawn("check --join", membership_->check_join_address());
  credentials_->start_renewal(*admin_, credentials_listener());
  MK_CO_TRY(apply_manifests(*admin_));
  if (!options_.disable_agent)
    tasks_.spawn("mark enclosing volumes", mark_enclosing_volumes(process_, options_, *admin_));
  tasks_.spawn("safe mode", safe_mode_.run([this] { leader_work_->begin_anew(); }));
  started_ = true;
  kLog.info("mk started", "kubeconfig", options_.write_kubeconfig);
  co_return ok();
}

// Whoever writes there is an administrator of the cluster.
Result<void> ServerRole::apply_manifests(client::Client& admin) {
  MK_TRY(make_dirs(options_.paths().manifests(), 0700));
  MK_ASSIGN(SourceSettings source, read_source_settings(options_));
  SourceFollower::Server server{*process_.clock,
                                process_.pool,
                                admin,
                                std::to_string(files_.server_id),
                                files_.cluster_id,
                                options_.site_values_file,
                                options_.paths().manifests(),
                                [this] { return membership_->store().status().leading; },
                                [this](const std::string& node) { return api_->kubelet_of(node); }};
  manifests_ = std::make_unique<ServerManifests>(options_, std::move(server), std::move(source));
  alerts_->describe_manifests = [this] { return manifests_->summary(); };
  tasks_.spawn("apply manifests", safe_mode_.run_part(kManifestsPart, manifests_->run()));
  return ok();
}

}  // namespace

std::unique_ptr<instance::Role> make_server_role(instance::Process& process, instance::Options options) {
  return std::make_unique<ServerRole>(process, std::move(options));
}

}  // namespace mk::node
