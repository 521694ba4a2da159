#include "worker.h"

#include "cluster_network.h"
#include "components.h"
#include "copy_confinement.h"
#include "kernel_settings.h"
#include "mk/api/build_info.h"
#include "mk/api/load_balancers.h"
#include "mk/api/overlay_ports.h"
#include "mk/api/resource.h"
#include "mk/backup/backup.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/problems.h"
#include "mk/base/strings.h"
#include "mk/base/url_parts.h"
#include "mk/base/user_namespace.h"
#include "mk/base/version.h"
#include "mk/client/measured_client.h"
#include "mk/compat/traefik.h"
#include "mk/firewall/backends.h"
#include "mk/firewall/interfaces.h"
#include "mk/instance/disabled.h"
#include "mk/instance/host.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/published_addresses.h"
#include "mk/kubelet/resolv_conf.h"
#include "mk/netlink/devices.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/rt/process.h"
#include "mk/runtime/measured_runtime.h"
#include "other_addresses.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

bool has_foreign_proxy(const WorkerOptions& worker) {
  return ClusterNetwork::of(worker.options).has_foreign_proxy;
}

// Where the node's DNS listens; the proxy leads the cluster's DNS address there for pods and the node itself.
// An address that no pulled cable and no new lease takes away, and that nobody else reaches: the loopback's,
// or over IPv6, where pods cannot be led to that, the cluster's DNS address itself. Not 53, which a resolver
// of the host's own may hold.
constexpr const char* kLocalAddress = "127.0.0.1";

std::string local_address(const WorkerOptions& worker, IpFamily family) {
  if (family == IpFamily::kV4) return kLocalAddress;
  const auto* dns = instance::address_of(worker.cluster.cluster_dns, family);
  return dns == nullptr || has_foreign_proxy(worker) ? "" : *dns;
}

constexpr auto kTryAgain = std::chrono::seconds(10);

constexpr Metric kNodeName{"kubelet_node_name", "gauge", "The node's name. The count is always 1."};

std::vector<IpRange> routed_networks(const WorkerOptions& worker) {
  return instance::routed_networks(worker.options.routed_networks).value();
}

// --resolv-conf, or the kubelet's flag of that name: the cluster's DNS and pods ask the same servers.
std::string resolv_conf(const instance::Options& options) {
  const std::string own = kubelet::resolv_conf_of(options.kubelet_arg);
  return own.empty() ? options.resolv_conf : own;
}

std::vector<proxy::LocalRedirect> local_redirects(const WorkerOptions& worker) {
  std::vector<proxy::LocalRedirect> out;
  if (has_foreign_proxy(worker)) return out;
  for (const auto& address : worker.cluster.cluster_dns)
    for (const char* protocol : {"UDP", "TCP"})
      out.push_back({"", address, 53, protocol, local_address(worker, family_of(address)), kNodeDnsPort});
  // Pods beside the only API server reach it without the machine's address, which goes with a pulled cable.
  const std::string local = local_address(worker, worker.cluster.service_cidr.front().family());
  const bool listens_there =
      !instance::binds_one_address(worker.options) || worker.options.bind_address == local;
  if (!worker.alone && listens_there && !local.empty())
    out.push_back({"default/kubernetes", "", 443, "TCP", local, worker.options.https_listen_port, true});
  return out;
}

networkpolicy::LocalServers local_servers(const WorkerOptions& worker) {
  networkpolicy::LocalServers out;
  const auto add = [](std::vector<IpAddress>& list, const std::string& text) {
    if (const auto address = IpAddress::parse(text)) list.push_back(*address);
  };
  for (const auto& range : worker.cluster.service_cidr)
    add(out.redirected, local_address(worker, range.family()));
  for (const auto& address : worker.node_ips) add(out.addresses, address);
  add(out.addresses, worker.options.advertise_address);
  out.dns_port = kNodeDnsPort;
  out.gateway_labels = compat::traefik_pod_labels();
  out.gateway_port_aliases = compat::traefik_pod_ports();
  return out;
}

rt::Task<std::vector<networkpolicy::Sandbox>> ready_sandboxes(runtime::ContainerRuntime& containers) {
  std::vector<networkpolicy::Sandbox> out;
  for (const runtime::PodSnapshot& pod : co_await containers.snapshot())
    if (const auto& sandbox = pod.sandbox; sandbox.ready)
      out.push_back({{sandbox.pod_ns, sandbox.pod_name}, sandbox.pod_uid, sandbox.ips});
  co_return out;
}

bool has_bridge(const WorkerOptions& worker) {
  return worker.options.flannel_backend != podnetwork::kNetworkPlugins;
}

// An agent relays by default, because a gateway reads the Secrets of all namespaces.
std::string gateway_mode(const WorkerOptions& worker) {
  const instance::Options& options = worker.options;
  if (instance::is_gateway_disabled(options)) return "off";
  if (options.gateway != "auto") return options.gateway;
  return worker.alone ? "relay" : "full";
}

dns::DnsOptions dns_options(const WorkerOptions& worker, bool has_plugins) {
  dns::DnsOptions dns;
  for (const auto& range : worker.cluster.service_cidr)
    if (std::string local = local_address(worker, range.family()); !local.empty())
      dns.listen_addresses.push_back(std::move(local));
  // Some plugins lead pods to Services themselves, and to DNS at its endpoints: the nodes.
  if (has_plugins) {
    dns.clients = routed_networks(worker);
    for (const IpRange& range : worker.cluster.cluster_cidr) dns.clients.push_back(range);
    for (const auto& address : worker.node_ips)
      if (address != kLocalAddress && !instance::interface_of(address).empty())
        dns.listen_addresses.push_back(address);
  }
  if (dns.listen_addresses.empty()) dns.listen_addresses.emplace_back(kLocalAddress);
  dns.port = kNodeDnsPort;
  dns.cluster_domain = worker.cluster.cluster_domain;
  dns.resolv_conf = resolv_conf(worker.options);
  dns.gateway_aliases.emplace_back(compat::kTraefikService);
  return dns;
}

// A copy of a cluster must not take the names of the original.
dns::LocalNameOptions local_name_options(const WorkerOptions& worker) {
  using Mode = dns::LocalNameOptions::Mode;
  const instance::Options& options = worker.options;
  dns::LocalNameOptions out;
  out.mode = options.mdns == "on"                     ? Mode::kOn
             : options.mdns == "off" || options.cis() ? Mode::kOff
                                                      : Mode::kAuto;
  out.announces = !options.is_copy && !options.rootless;
  out.cluster_cidr = worker.cluster.cluster_cidr;
  for (const std::string& each : worker.node_ips)
    if (const auto address = IpAddress::parse(each)) out.node_addresses.push_back(*address);
  out.virtual_ip = IpAddress::parse(options.virtual_ip);
  out.rivals_file = options.paths().agent() + "/names-of-other-devices";
  return out;
}

gateway::GatewayOptions gateway_options(const WorkerOptions& worker) {
  gateway::GatewayOptions out;
  out.node_name = worker.node_name;
  out.has_bridge = has_bridge(worker);
  out.bind_address = instance::every_address(worker.cluster.cluster_cidr);
  out.cluster_ranges = worker.cluster.cluster_cidr;
  for (const IpRange& range : worker.cluster.service_cidr) out.cluster_ranges.push_back(range);
  out.orders_certificates = !worker.options.is_copy;
  out.reserves_hosts = worker.options.cis();
  out.machine_addresses = [virtual_ip = worker.options.virtual_ip] {
    std::vector<std::string> all{virtual_ip};
    for (const netlink::Device& device : netlink::network_devices())
      for (const netlink::DeviceAddress& each : device.addresses) all.push_back(each.range.address.str());
    return all;
  };
  return out;
}

// "10.0.0.1:6443": whom this node's requests go to, for metrics.
std::string api_host(const WorkerOptions& worker) {
  if (!worker.alone) return "127.0.0.1:" + std::to_string(worker.options.https_listen_port);
  return std::string(UrlParts(worker.options.join).authority);
}

// Servers find the kubelet at the node's first address, so --bind-address can only narrow it to that one. An
// agent may share its configuration file with a server, whose address it does not have.
std::string node_listen_address(const WorkerOptions& worker) {
  const std::string& own = worker.node_ips.front();
  const bool narrows = instance::binds_one_address(worker.options) &&
                       instance::reaches_itself_at(worker.options.bind_address) &&
                       instance::reaches_itself_at(own);
  return narrows ? own : instance::every_address(worker.cluster.cluster_cidr);
}

// Reports the settings that this machine cannot apply as they are given.
void warn_of_settings(const WorkerOptions& worker) {
  if (const std::string used = node_listen_address(worker);
      instance::binds_one_address(worker.options) && used != worker.options.bind_address)
    report_unsupported_setting(
        "the kubelet does not listen on --bind-address, which is not the node's address, but on " + used +
        "; see --node-ip");
  if (has_bridge(worker) && worker.options.flannel_external_ip && !worker.alone &&
      worker.options.flannel_backend != podnetwork::kWireGuard)
    kLog.warn(
        "with --flannel-external-ip, VXLAN carries pod traffic unencrypted and unauthenticated between the "
        "external addresses; use --flannel-backend wireguard-native");
}

// These only name the sockets that the kernel lists.
std::vector<PortTable::OwnPort> own_ports(const WorkerOptions& worker, const ProxyAddresses& doors) {
  const instance::Options& options = worker.options;
  return {{"tcp", options.https_listen_port, "the API server", "https-listen-port"},
          {"tcp", options.peer_port, "the servers' peer connections", "peer-port"},
          {"tcp", options.kubelet_port, "the kubelet", "kubelet-port"},
          {"tcp", kControllersPort, "the controllers' metrics", "kube-controller-manager-arg"},
          {"tcp", kSchedulerPort, "the scheduler's metrics", "kube-scheduler-arg"},
          {"tcp", doors.health_port, "the Service proxy's health", "kube-proxy-arg healthz-bind-address"},
          {"tcp", doors.metrics_port, "the Service proxy's metrics", "kube-proxy-arg metrics-bind-address"},
          {"tcp", kNodeDnsPort, "the cluster's DNS", ""},
          {"udp", kNodeDnsPort, "the cluster's DNS", ""},
          {"udp", 5353, "local names", "mdns"},
          {"udp", api::kVxlanPort, "the pod network", "flannel-backend"},
          {"udp", api::kWireGuardPorts.front(), "the pod network", "flannel-backend"},
          {"udp", api::kWireGuardPorts.back(), "the pod network", "flannel-backend"}};
}

kubelet::KubeletOptions kubelet_options(const WorkerOptions& worker) {
  const instance::Options& options = worker.options;
  kubelet::KubeletOptions out;
  out.node_name = worker.node_name;
  out.node_ips = worker.node_ips;
  out.hostname = worker.node_name;
  for (const auto& [type, addresses] : {std::pair("ExternalIP", &options.node_external_ip),
                                        std::pair("InternalDNS", &options.node_internal_dns),
                                        std::pair("ExternalDNS", &options.node_external_dns)})
    for (const auto& address : *addresses) out.more_addresses.emplace_back(type, address);
  out.data_dir = options.paths().agent();
  out.static_pods_dir = options.paths().static_pods();
  out.cri_socket = instance::run_dir(options) + "/cri.sock";
  out.log_dir = instance::log_dir(options);
  if (out.log_dir == instance::kPodLogs) out.log_links = "/var/log/containers";
  out.shown_dir = instance::plugin_dir(options);
  out.local_path_folder = options.storage_path();
  out.trash_retention =
      volumes::parse_retention(options.volume_trash_retention).value_or(out.trash_retention);
  out.other_directories = {options.data_dir, options.paths().store(), options.paths().snapshots(),
                           options.paths().pushed_images()};
  out.root_cgroup = options.root_cgroup;
  out.cluster_dns = kubelet::cluster_dns_of(options.kubelet_arg);
  if (out.cluster_dns.empty()) out.cluster_dns = worker.cluster.cluster_dns;
  out.cluster_domain = worker.cluster.cluster_domain;
  out.cluster_cidr = worker.cluster.cluster_cidr;
  out.service_cidr = worker.cluster.service_cidr;
  out.node_labels = options.node_label;
  out.node_taints = options.node_taint;
  out.devices = options.device;
  out.bind_address = node_listen_address(worker);
  out.port = options.kubelet_port;
  out.heartbeat_seconds = options.heartbeat_seconds;
  out.arguments = options.kubelet_arg;
  out.unapplied_protections = options.unapplied_protections;
  out.identity = worker.kubelet_identity;
  if (options.flannel_backend != "vxlan") out.pod_network = options.flannel_backend;
  out.uses_external_ips = ClusterNetwork::of(options).uses_external_ips;
  out.has_foreign_proxy = has_foreign_proxy(worker);
  out.routed_networks = routed_networks(worker);
  out.share_images = options.embedded_registry;
  out.server_urls = worker.server_urls;
  out.always_pulls_images = worker.always_pulls_images;
  out.on_server = !worker.alone;
  if (worker.is_store_full) out.is_store_full = worker.is_store_full;
  out.client_certificate = worker.client_certificate;
  out.resolv_conf = resolv_conf(options);
  out.version = kVersion;
  if (options.is_copy)
    out.admit_to_copy = std::bind_front(admit_to_copy, worker.cluster.cluster_cidr, !has_bridge(worker));
  if (!worker.alone)
    out.backup_repository = [options](const std::string& destination, const std::string& name) {
      return backup::repository_of(options, destination, name);
    };
  return out;
}

}  // namespace

Result<void> check_worker_settings(const WorkerOptions& worker) {
  MK_TRY(kubelet::check_options(kubelet_options(worker)));
  MK_TRY(read_proxy_arguments(worker.options.kube_proxy_arg));
  if (!worker.options.publish_addresses.empty() && (has_foreign_proxy(worker) || is_rootless()))
    return Error(Failure::kBadSetting,
                 "--publish-addresses cannot be enforced with --disable-kube-proxy or without root; use the "
                 "settings of the other proxy, or --bind-address on a rootless server");
  return ok();
}

Worker::Worker(rt::Loop& loop, rt::Clock& clock, rt::Random& random, rt::BlockingPool& pool, Clients clients,
               WorkerOptions options)
    : loop_(loop),
      clock_(clock),
      random_(random),
      pool_(pool),
      kubelet_client_(
          client::make_measured_client(clients.kubelet, clock, kubelet_metrics_, api_host(options))),
      proxy_client_(client::make_measured_client(clients.proxy, clock, proxy_metrics_, api_host(options))),
      clients_{*kubelet_client_, *proxy_client_, clients.dns, clients.gateway},
      options_(std::move(options)),
      history_(clock, pool, options_.options.paths().agent() + "/history"),
      host_(options_.options, options_.cluster, options_.node_ips, resolv_conf(options_.options)),
      ports_(options_.options),
      proxy_doors_(loop, clock, proxy_metrics_),
      upgrade_(loop.executor(), clock, pool, clients_.kubelet, options_.options.paths().upgrade()),
      tasks_(loop.executor()) {
  for (MetricSet* metrics : {&kubelet_metrics_, &proxy_metrics_}) {
    metrics->add_source(process_metrics);
    metrics->add_source(api::build_metrics);
  }
  kubelet_metrics_.add_source([this] { return runtime_.metrics ? runtime_.metrics() : std::string(); });
  gateway::GatewayOptions gateway = gateway_options(options_);
  gateway.published = [this] { return ports_.published(); };
  gateway.pod_with = [this](gateway::SocketPort port) { return ports_.pod_with(port); };
  gateway.program_with = [this](gateway::SocketPort port) { return ports_.program_with(port); };
  gateway.see_ports = [this](std::vector<gateway::SocketPort> ports) {
    ports_.see_gateway(std::move(ports));
  };
  // With "off" the relay gets no listeners, and only removes what an earlier start has left.
  gateway_ = gateway_mode(options_) == "full"
                 ? gateway::make_gateway(loop, clock, random, clients_.gateway, std::move(gateway))
                 : gateway::make_relay(loop, clock, clients_.gateway, std::move(gateway));
  mirrors_ = mirror::make_mirrors(loop, clock, random, pool, clients_.kubelet, mirror_options());
  kubelet_metrics_.add_source([this] { return mirrors_->metrics(); });
  kubelet_metrics_.set(kNodeName, metric_label("node", options_.node_name), 1);
}

Worker::~Worker() = default;

rt::Task<Result<void>> Worker::start() {
  if (options_.alone) MK_CO_TRY(as_setting(kubelet::check_options(kubelet_options(options_))));
  history::Run run{std::string(trim(read_file("/proc/sys/kernel/random/boot_id").value_or(""))),
                   std::string(kVersion)};
  co_await history_.start(std::move(run));
  tasks_.spawn("keep the history", history_.run([this] { return options_.state->offline(); }));
  record_kernel_settings();
  warn_of_settings(options_);
  if (options_.options.gateway == "relay" && !has_bridge(options_))
    report_ignored_setting("--gateway relay has no effect with CNI plugins; use --gateway full");
  co_await settle_confinement(pool_, options_.options.is_copy, options_.cluster.cluster_cidr);
  // The gateway's first requests would delay the node. Without a server, the node may have to wait instead.
  const bool offline = options_.state->offline();
  if (offline) start_gateway();
  mirrors_->start();
  co_await start_again();
  if (!offline) start_gateway();
  tasks_.spawn("look after the node", look_after());
  co_return ok();
}

void Worker::start_gateway() {
  if (clock_.mono() >= options_.gateway_start) return gateway_->start();
  tasks_.spawn("start the gateway after safe mode", start_gateway_later());
}

rt::Task<> Worker::start_gateway_later() {
  co_await clock_.sleep_until(options_.gateway_start);
  gateway_->start();
}

// The containers run on meanwhile, and are adopted.
rt::Task<> Worker::start_again() {
  if (std::exchange(works_, false)) co_await drop_parts();
  auto started = co_await start_parts();
  works_ = started.ok();
  if (!works_) co_await give_up(std::move(started).error());
}

rt::Task<> Worker::look_after() {
  for (;;) {
    if (works_) co_await rt::race(tell_other_addresses(), clock_.sleep_for(kTryAgain));
    co_await clock_.sleep_for(kTryAgain);
    if (options_.options.is_copy) co_await settle_confinement(pool_, true, options_.cluster.cluster_cidr);
    const HostWatcher::Changes changed = host_.look();
    const bool publishes_elsewhere = ports_.read_addresses();
    if (publishes_elsewhere) gateway_->bind_again();
    if (changed.addresses || changed.iptables || publishes_elsewhere || !works_)
      co_await start_again();
    else if (changed.name_servers)
      dns_->read_resolv_conf();
    if (!works_) continue;
    ports_.check(std::bind_front(&proxy::Proxy::warn, proxy_.get()));
    co_await blocked_ports_.check(pool_, runtime_.network->disturbances());
  }
}

// After a failure the Node still differs, so the next look tries again.
rt::Task<> Worker::tell_other_addresses() {
  const std::string present = other_addresses(options_);
  if (other_addresses_.value_or(present) == present || options_.state->offline()) co_return;
  api::JsonObject annotations, metadata, patch;
  annotations[api::kOtherAddressesAnnotation] = present.empty() ? api::Json() : api::Json(api::text(present));
  metadata["annotations"] = std::move(annotations);
  patch["metadata"] = std::move(metadata);
  const auto patched = co_await clients_.kubelet.patch(
      api::resources::kNodes, api::Key("", options_.node_name), "", client::PatchType::kMerge,
      api::Json(std::move(patch)), client::WriteOptions());
  if (!patched.ok())
    kLog.debug("cannot report the node's other addresses", "error", patched.error().message());
}

rt::Task<> Worker::drop_parts() {
  co_await stop_parts();
  dns_.reset();
  proxy_.reset();
  kubelet_.reset();
  network_policies_.reset();
  runtime_.trial.reset();
  runtime_.containers.reset();  // they use the other two
  runtime_.images.reset();
  runtime_.network.reset();
}

rt::Task<> Worker::give_up(Error why) {
  co_await drop_parts();
  if (why.message() != failure_) kLog.error("this node cannot run pods, will retry", "why", why.message());
  failure_ = why.message();
  options_.show_status("this node cannot run pods, will retry: " + failure_);
  auto reported = co_await kubelet::report_failed_node(clock_, pool_, clients_.kubelet,
                                                       kubelet_options(options_), failure_);
  if (!reported.ok())
    kLog.warn("cannot report this in the node's status", "error", reported.error().message());
}

void Worker::keep_name() const {
  const std::string path = options_.options.paths().node_name(), name = options_.node_name;
  const std::string host = instance::host_name();
  if (trim(read_file(path).value_or("")) == name) {
    if (host != name)
      kLog.info("the host name differs from the node name, which is kept; --node-name changes it", "node",
                name, "host", host);
    return;
  }
  auto kept = make_dirs(path.substr(0, path.rfind('/')));
  if (kept.ok()) kept = write_file(path, name + "\n");
  if (!kept.ok()) kLog.warn("cannot save the node's name", "error", kept.error().message());
}

proxy::ProxyOptions Worker::proxy_options(const ProxyAddresses& doors) {
  proxy::ProxyOptions out;
  out.node_name = options_.node_name;
  out.cluster_cidr = options_.cluster.cluster_cidr;
  out.service_cidr = options_.cluster.service_cidr;
  out.kubelet_port = options_.options.kubelet_port;
  out.bind_address = instance::every_address(options_.cluster.cluster_cidr);
  out.local_redirects = local_redirects(options_);
  out.serves = !has_foreign_proxy(options_);
  if (options_.alone && ClusterNetwork::of(options_.options).uses_external_ips)
    out.remote_agent = {host_of(api_host(options_)), options_.options.node_external_ip};
  out.metrics = &proxy_metrics_;
  out.virtual_ip = IpAddress::parse(options_.options.virtual_ip);
  out.announces = !options_.options.is_copy;
  out.gateway_on_bridge = has_bridge(options_) && gateway_mode(options_) != "off";
  out.routed_networks = routed_networks(options_);
  out.published = ports_.published();
  out.node_port_addresses = doors.node_port_addresses(options_.node_ips).intersection(out.published);
  out.see_frontends = std::bind_front(&PortTable::see_service, &ports_);
  out.rules_written = [this] { ports_.write_note(); };
  out.see_gateways = [this](const api::GatewayView& view) {
    gateway_->see(view);
    if (network_policies_) network_policies_->see_gateways(view);
  };
  return out;
}

// Where WireGuard encrypts the pod network, the copies use its addresses.
mirror::MirrorOptions Worker::mirror_options() {
  mirror::MirrorOptions out;
  out.node_name = options_.node_name;
  out.storage_path = options_.options.storage_path();
  out.state_directory = options_.options.paths().agent();
  out.address = [this]() -> std::string {
    if (options_.options.flannel_backend != podnetwork::kWireGuard) return options_.node_ips.front();
    for (const netlink::Device& device : netlink::network_devices())
      for (const netlink::DeviceAddress& each : device.addresses)
        if (device.name == firewall::kWireGuardDevice &&
            options_.cluster.cluster_cidr.front().contains(each.range.address))
          return each.range.address.str();
    return "";
  };
  out.offline = [this] { return options_.state->offline(); };
  out.trash = [this] { return kubelet_ ? kubelet_->trash() : kubelet::trash_of(kubelet_options(options_)); };
  out.evict_pod = [this](const std::string& uid, const std::string& message) {
    if (kubelet_) kubelet_->evict(uid, message);
  };
  return out;
}

rt::Task<Result<void>> Worker::start_parts() {
  MK_CO_TRY(check_worker_settings(options_));
  const auto runtime = instance::runtime_options(options_.options, options_.node_name);
  MK_CO_ASSIGN(runtime_, runtime::make_node_runtime(loop_, clock_, pool_, runtime));
  runtime_.containers =
      runtime::make_measured_runtime(std::move(runtime_.containers), clock_, kubelet_metrics_);
  MK_CO_ASSIGN(ProxyAddresses doors, read_proxy_arguments(options_.options.kube_proxy_arg));
  ports_.reset(own_ports(options_, doors), options_.cluster.cluster_cidr);
  dns::DnsOptions dns = dns_options(options_, runtime.network_plugins);
  dns.local_names = local_name_options(options_);
  dns.local_names.published = ports_.published();
  dns.local_names.serves_web = [this] { return gateway_->serves_web(); };
  dns_ = dns::make_dns(loop_, clock_, random_, clients_.dns, std::move(dns));
  proxy_ = proxy::make_proxy(loop_, clock_, random_, pool_, clients_.proxy, proxy_options(doors));
  kubelet::KubeletOptions kubelet = kubelet_options(options_);
  kubelet_address_ = kubelet::listen_address_of(kubelet.arguments).value_or(kubelet.bind_address);
  kubelet.metrics = &kubelet_metrics_;
  kubelet.history = &history_;
  kubelet.offline = [this] { return options_.state->offline(); };
  kubelet.saved_pod_ips = options_.state->saved_pod_ips();
  kubelet.see_pod = [this](const api::Object& before, const api::Object& after) {
    if (ports_.see_pod(before, after)) gateway_->bind_again();
  };
  kubelet.see_node = [this](const api::Object& node) {
    other_addresses_ = node.annotation(api::kOtherAddressesAnnotation);
    if (options_.state->offline()) return;
    upgrade_.see(node);
    mirrors_->see_node(node);
  };
  kubelet.open_mirrored = [this](api::Object volume, std::shared_ptr<void>& hold) {
    return mirrors_->open(std::move(volume), hold);
  };
  if (options_.options.disable_network_policy) {
    MK_CO_TRY(co_await networkpolicy::remove_rules(pool_));
  } else {
    network_policies_ = networkpolicy::make_network_policies(
        loop_, clock_, random_, pool_, clients_.proxy, options_.node_name,
        instance::families_of(options_.cluster.cluster_cidr), local_servers(options_),
        [this] { return ready_sandboxes(*runtime_.containers); });
    kubelet.after_adoption = [this] { return network_policies_->start(); };
    kubelet.admit_to_network = [this](api::Object pod, std::vector<std::string> addresses) {
      return network_policies_->admit(std::move(pod), std::move(addresses));
    };
  }
  kubelet_ =
      kubelet::make_kubelet(loop_, clock_, random_, pool_, clients_.kubelet, runtime_, std::move(kubelet));
  for (std::string* address : {&doors.health_address, &doors.metrics_address})
    if (instance::is_every_address(*address))
      *address = instance::every_address(options_.cluster.cluster_cidr);
  // The proxy's rules limit host ports, so they must be in force before a pod starts.
  const bool is_limited = !options_.options.publish_addresses.empty();
  if (is_limited) MK_CO_TRY(co_await proxy_->start());
  MK_CO_TRY(co_await kubelet_->start());
  if (!is_limited) MK_CO_TRY(co_await proxy_->start());
  if (const auto removed = co_await pool_.run(firewall::remove_rules_of_other_backend); !removed.ok())
    kLog.warn("cannot remove mk's rules from the other backend of iptables; Services may fail until a reboot",
              "error", removed.error().message());
  if (const std::string own = local_address(options_, IpFamily::kV6); !own.empty()) {
    MK_CO_TRY(instance::add_service_address(own));
    // The kernel lets nobody listen there until it has looked at the address, on a thread of its own.
    for (int look = 0; look < 200 && !instance::reaches_itself_at(own); ++look)
      co_await clock_.sleep_for(std::chrono::milliseconds(5));
  }
  MK_CO_TRY(co_await dns_->start());
  if (has_foreign_proxy(options_))
    instance::remove_service_address();
  else
    proxy_doors_.open(doors, *proxy_);
  keep_name();
  kLog.info("node started", "node", options_.node_name, "address", join(options_.node_ips, ", "), "runtime",
            runtime::find_runtime(runtime).value_or(""), "iptables", rt::find_program("iptables"));
  options_.show_status("node " + options_.node_name + " runs at " + join(options_.node_ips, ", "));
  co_return ok();
}

rt::Task<Result<UniqueFd>> Worker::connect_api_server() {
  if (!kubelet_) co_return Error(Reason::kServiceUnavailable, "the kubelet does not run");
  co_return kubelet_->connect_api_server();
}

std::string Worker::kubelet_address() const {
  return instance::is_every_address(kubelet_address_) ? kLocalAddress : kubelet_address_;
}

Result<void> Worker::set_identity(net::TlsIdentity identity, pki::KeyPair client_certificate) {
  options_.kubelet_identity = identity;
  options_.client_certificate = client_certificate;
  return kubelet_ ? kubelet_->set_identity(std::move(identity), std::move(client_certificate)) : ok();
}

rt::Task<> Worker::stop() {
  co_await tasks_.stop();
  co_await stop_parts();
  co_await history_.stop();
  co_await gateway_->stop();
  co_await mirrors_->stop();
  co_await upgrade_.stop();  // after the kubelet, whose news of the node start its tasks
}

rt::Task<> Worker::stop_parts() {
  co_await proxy_doors_.close();
  if (dns_) co_await dns_->stop();
  if (proxy_) co_await proxy_->stop();
  if (kubelet_) co_await kubelet_->stop();
  if (network_policies_) co_await network_policies_->stop();
}

}  // namespace mk::node
