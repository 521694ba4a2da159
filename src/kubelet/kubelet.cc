#include "mk/kubelet/kubelet.h"

#include <algorithm>

#include "backup/volume_jobs.h"
#include "context/events.h"
#include "context/object_watcher.h"
#include "credentials/api_accounts.h"
#include "credentials/credential_providers.h"
#include "cri/cri_server.h"
#include "devices/device_plugins.h"
#include "devices/host_devices.h"
#include "dra/dynamic_resources.h"
#include "eviction/eviction_manager.h"
#include "image_folder/image_folder.h"
#include "image_gc/image_collector.h"
#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/problems.h"
#include "mk/host/mounter.h"
#include "mk/host/propagation.h"
#include "node/node_agent.h"
#include "plugins/registry.h"
#include "plugins/shown_dir.h"
#include "pods/log_tails.h"
#include "pods/node_cgroups.h"
#include "pods/pod_manager.h"
#include "pods/sysctls.h"
#include "server/kubelet_server.h"
#include "server/pod_resources.h"
#include "server/prefetcher.h"
#include "static_pods/static_pods.h"
#include "volumes/csi/csi_volumes.h"
#include "volumes/local_path.h"
#include "volumes/trash_keeper.h"

namespace mk::kubelet {

namespace {

constexpr Log kLog("kubelet");

class NodeKubelet : public Kubelet {
 public:
  NodeKubelet(rt::Loop& loop, rt::Clock& clock, rt::Random& random, rt::BlockingPool& pool,
              client::Client& client, NodeRuntime& runtime, KubeletOptions options)
      : options_(std::move(options)),
        runtime_(runtime),
        events_(client, clock, options_.node_name),
        objects_(loop, client, clock, random),
        services_(client, clock, random, api::resources::kServices, "", client::ListOptions()),
        context_{{{loop, clock, random, pool, client, runtime, options_, events_, objects_, kernel_mounter(),
                   services_}}},
        local_paths_(context_, [this]() -> const api::Object& { return node_.node(); }),
        plugins_(context_, options_.data_dir + "/plugins_registry"),
        shown_dir_(show_data_dir(options_.shown_dir, options_.data_dir)),
        csi_(context_, plugins_, shown_dir_),
        devices_(context_, plugins_,
                 [this] {
                   node_.want_status();
                   pods_.wake_all();  // their statuses tell of devices' health
                 }),
        host_devices_(context_, devices_),
        claims_(context_, plugins_, [this] { pods_.wake_all(); }),
        pods_(context_),
        node_(context_, [this] { pods_.wake_all(); }),
        volume_jobs_(context_, pods_),
        server_(context_, pods_),
        pod_resources_(context_, pods_),
        cri_(context_, options_.cri_socket),
        image_folder_(context_, options_.data_dir + "/images"),
        statics_(context_, pods_, [this]() -> const api::Object& { return node_.node(); }),
        group_(loop.executor()) {
    options_.notify_trash = trash_.notifier();
  }

  rt::Task<Result<void>> start() override {
    MK_CO_ASSIGN(KubeletSettings settings, parse_kubelet_arguments(options_.arguments));
    MK_CO_TRY(apply(settings));
    set_eviction_thresholds(disk_thresholds(options_.data_dir, settings));
    MK_CO_TRY(load_credential_providers(settings));
    if (const auto shared = make_shared_mount(options_.data_dir); !shared.ok())
      kLog.warn("CSI drivers in pods cannot publish volumes", "error", shared.error().message());
    runtime_.containers->on_change([this](const std::string& uid) {
      pods_.runtime_changed(uid);
      cri_.changed(uid);
    });
    volume_jobs_.clean_up(group_);
    MK_CO_TRY(co_await runtime_.containers->start());
    if (options_.after_adoption) co_await options_.after_adoption();
    events_.start(group_);
    volume_jobs_.hooks().start(group_);
    group_.spawn("the trash of volumes", trash_.run());
    if (!options_.shown_dir.empty() && shown_dir_ != options_.shown_dir)
      events_.node("Warning", "PluginsCannotReachKubelet",
                   options_.shown_dir + " is in use, so CSI drivers and device plugins cannot reach mk");
    node_.start_trial(group_);  // takes as long as the rest of the start, beside it
    auto registered = co_await node_.register_node();
    if (!registered.ok()) co_return registered;
    if (options_.offline()) group_.spawn("register the node", register_when_online());
    auto listening = server_.start();
    if (!listening.ok()) co_return listening;
    auto use_changed = [this] { node_.want_status(); };
    co_await csi_.track_use(std::move(use_changed));
    node_.volumes_in_use = [this] { return csi_.in_use(); };
    node_.has_former_addresses = [this] {
      return std::ranges::any_of(pods_.workers(), &PodWorker::has_former_address);
    };
    node_.start(group_);
    local_paths_.start(group_);
    context_.csi = &csi_;
    csi_.on_driver([this] { pods_.wake_all(); });
    if (auto made = co_await csi_.start(group_); !made.ok())
      kLog.warn("cannot create the CSINode", "error", made.error().message());
    MK_CO_TRY(co_await start_devices());
    context_.claims = &claims_;
    claims_.start(group_);
    // A node's first pod may be a CSI driver or a log collector whose hostPath volumes need these.
    for (const auto& made : {make_dirs(options_.data_dir + "/pods", 0750),
                             make_dirs(options_.data_dir + "/plugins", 0750), make_dirs(options_.log_dir)})
      if (!made.ok()) kLog.warn("cannot create a directory", "error", made.error().message());
    MK_CO_TRY(plugins_.start(group_));
    services_.start(group_);
    // Containers see the services that exist when they start.
    co_await services_.wait_synced();
    pods_.refuse = [this, unsafe = settings.unsafe_sysctls](corev1::Pod pod) {
      auto refused = refuse_sysctls(pod, unsafe);
      return refused ? refused : refuse_under_pressure(pod, context_.pressure);
    };
    image_folder_.start(group_);
    const Observations signals = read_signals(options_.data_dir);
    const std::int64_t max_pids = signals.contains(Signal::kPids) ? signals.at(Signal::kPids).capacity : 0;
    cgroups_.emplace(context_, pods_, limits_of_all_pods(settings, context_.capacity, max_pids));
    co_await start_pods();
    server_.serve_volume_job = [this](std::shared_ptr<net::Exchange> exchange) {
      return volume_jobs_.serve(std::move(exchange));
    };
    server_.serve_prefetch = [this](std::shared_ptr<net::Exchange> exchange) {
      return prefetcher_.serve(std::move(exchange));
    };
    group_.spawn("cgroups of pods", cgroups_->run());
    claims_.take_back_unless(group_, [this](const std::string& uid) {
      return options_.offline() || pods_.by_uid(uid) != nullptr;
    });
    MK_CO_TRY(pod_resources_.start());
    if (!options_.cri_socket.empty()) MK_CO_TRY(cri_.start());
    start_reclaiming(settings);
    kLog.info("kubelet started", "node", options_.node_name, "port", server_.port());
    co_return ok();
  }

  rt::Task<> stop() override {
    co_await server_.stop();
    co_await volume_jobs_.stop();
    co_await volume_jobs_.hooks().drain();
    co_await cri_.stop();
    co_await pod_resources_.stop();
    co_await devices_.stop();
    co_await pods_.stop();
    co_await group_.stop();
    co_await objects_.stop();
  }

  rt::Task<> drain() override { co_await pods_.drain(); }
  void evict(const std::string& uid, const std::string& message) override {
    if (PodWorker* worker = pods_.by_uid(uid)) worker->evict("Evicted", message, std::chrono::seconds(0));
  }
  Result<void> set_identity(net::TlsIdentity identity, pki::KeyPair client_certificate) override {
    options_.identity = identity;
    options_.client_certificate = std::move(client_certificate);
    return server_.set_identity(std::move(identity));
  }
  Result<UniqueFd> connect_api_server() override { return server_.connect_api_server(); }
  volumes::Trash trash() const override { return trash_of(options_); }
  bool node_ready() const override { return node_.ready(); }

 private:
  Result<void> apply(const KubeletSettings& settings) {
    for (const auto& note : settings.notes) report_unsupported_setting(note);
    options_.arguments = settings.arguments;  // /configz shows what was read, whatever becomes of the files
    if (settings.fail_on_swap && node_swaps())
      return Error(Reason::kInvalid,
                   "swap is on, which kubelet-arg fail-swap-on=true forbids: turn it off with swapoff -a");
    if (!settings.address.empty()) options_.bind_address = settings.address;
    context_.seccomp_default = settings.seccomp_default;
    context_.verify_pull_credentials = settings.verify_pull_credentials;
    context_.restart_delay_max = settings.restart_delay_max;
    context_.system_log_query = settings.system_log_query;
    context_.server_limits.tls = settings.tls;
    context_.server_limits.connections_max = 1024;  // the kubelet may share a small machine with a server
    context_.server_limits.buffered_max = 8 << 20;
    context_.server_limits.upgraded_idle_timeout = settings.streaming_idle_timeout;
    if (settings.max_pods > 0) options_.max_pods = settings.max_pods;
    if (!settings.resolv_conf.empty()) options_.resolv_conf = settings.resolv_conf;
    runtime_.containers->limit_logs(settings.log_size, settings.log_files);
    context_.pod_pids_max = settings.pod_pids_max;
    context_.capacity = read_node_facts(options_.data_dir, options_.max_pods).capacity;
    context_.reserved = withheld_from_pods(settings, context_.capacity);
    context_.resource_policy = settings.resource_policy;
    context_.status_every = settings.status_every;
    if (!settings.static_cpus) return ok();
    auto cpus = CpuAssignments::make(CpuTopology::read(), *settings.static_cpus);
    if (cpus.ok())
      context_.cpus = &cpus_.emplace(*std::move(cpus));
    else
      report_ignored_setting("kubelet-arg cpu-manager-policy=static has no effect: " +
                             cpus.error().message());
    return ok();
  }

  Result<void> load_credential_providers(const KubeletSettings& settings) {
    if (settings.credential_config.empty()) return ok();
    MK_ASSIGN(const std::string yaml, read_file(settings.credential_config));
    MK_ASSIGN(auto providers, parse_credential_providers(yaml, settings.credential_folder));
    credentials_.emplace(context_.clock, context_.pool, accounts_, std::move(providers));
    context_.credentials = &*credentials_;
    return ok();
  }

  rt::Task<Result<void>> start_devices() {
    context_.devices = &devices_;
    context_.host_devices = &host_devices_;
    MK_CO_TRY(devices_.start(group_));
    MK_CO_TRY(co_await host_devices_.start(group_));
    // Only now: a status before the first scan would say that the attached devices are gone.
    node_.offered_devices = [this] { return devices_.counts(); };
    node_.want_status();
    co_return ok();
  }

  rt::Task<> drop_dead() {
    co_await runtime_.containers->reclaim();
    co_await images_->make_room();
    std::vector<std::string> ended;
    for (const api::Object& pod : pods_.all_ended()) ended.push_back(PodPaths(options_, pod).logs);
    co_await context_.pool.run([ended = std::move(ended)] { std::ranges::for_each(ended, cut_to_tails); });
  }

  void start_reclaiming(const KubeletSettings& settings) {
    images_ = std::make_unique<ImageCollector>(context_, pods_, settings);
    images_->start(group_);
    context_.before_pull = [this] { return images_->before_pull(); };
    context_.remove_unused_images = [this] { return images_->remove_unused(); };
    EvictionManager::Hooks hooks{[this] { node_.want_status(); }, [this] { return drop_dead(); }};
    trash_.drop_dead = hooks.drop_dead;
    eviction_ = std::make_unique<EvictionManager>(context_, pods_, settings, std::move(hooks));
    eviction_->start(group_);
  }

  rt::Task<> register_when_online() {
    while (options_.offline()) co_await context_.clock.sleep_for(std::chrono::seconds(1));
    if (const auto registered = co_await node_.register_node(); !registered.ok())
      kLog.error("cannot register the node", "error", registered.error().message());
    node_.want_status();
  }

  rt::Task<> start_pods() {
    const std::function<const api::Object&()> node = [this]() -> const api::Object& { return node_.node(); };
    if (options_.static_pods_dir.empty()) co_return co_await pods_.start(node);
    pods_.static_changed = [this] { statics_.wake(); };
    auto statics = co_await statics_.load();
    co_await pods_.start(node, std::move(statics));
    statics_.start(group_);
  }

  KubeletOptions options_;
  NodeRuntime& runtime_;
  EventRecorder events_;
  ObjectWatcher objects_;
  client::Informer services_;
  PodContext context_;
  LocalPaths local_paths_;
  TrashKeeper trash_{context_};
  PluginRegistry plugins_;
  const std::string shown_dir_;  // where plugins find this kubelet
  CsiVolumes csi_;
  DevicePlugins devices_;
  HostDevices host_devices_;
  DynamicResources claims_;
  std::optional<CpuAssignments> cpus_;
  PodManager pods_;
  std::optional<NodeCgroups> cgroups_;
  NodeAgent node_;
  VolumeJobs volume_jobs_;
  KubeletServer server_;
  PodResourcesServer pod_resources_;
  CriServer cri_;
  ImageFolder image_folder_;
  StaticPods statics_;
  ApiAccounts accounts_{context_};
  std::optional<CredentialProviders> credentials_;
  std::unique_ptr<ImageCollector> images_;
  std::unique_ptr<EvictionManager> eviction_;
  Prefetcher prefetcher_{context_, group_};
  rt::Group group_;  // last: its tasks use everything above
};

}  // namespace

std::unique_ptr<Kubelet> make_kubelet(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                      rt::BlockingPool& pool, client::Client& client, NodeRuntime& runtime,
                                      KubeletOptions options) {
  return std::make_unique<NodeKubelet>(loop, clock, random, pool, client, runtime, std::move(options));
}

}  // namespace mk::kubelet
