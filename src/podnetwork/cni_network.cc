#include "cni_network.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <set>

#include "cni_attachment.h"
#include "devices.h"
#include "mk/base/files.h"
#include "mk/base/ip_set.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/host/folder_watch.h"
#include "mk/host/fs.h"
#include "mk/host/kernel_modules.h"
#include "mk/netlink/firewall.h"
#include "mk/rt/loop.h"
#include "names/podnetwork.h"
#include "node_rules.h"
#include "self_check.h"

namespace mk::podnetwork {
namespace {

constexpr Log kLog("kubelet");
constexpr auto kConfigurationEvery = std::chrono::seconds(10);
constexpr auto kFinishEvery = std::chrono::minutes(1);
constexpr int kTriesMax = 60;
constexpr auto kStatusEvery = std::chrono::minutes(1);  // while all is well
constexpr auto kSettled = std::chrono::seconds(5);      // installers replace files in less

// Plugins that use a bridge expect this of a node.
void filter_bridges(bool ipv6) {
  set_sysctl("net/bridge/bridge-nf-call-iptables", "1", false);
  if (ipv6) set_sysctl("net/bridge/bridge-nf-call-ip6tables", "1", false);
}

// mk does not know the devices of plugins, so their pods are known by their addresses.
std::vector<firewall::Edge> plugin_edges(const PodNetworkConfig& config) {
  std::vector<firewall::Edge> out;
  for (const IpRange& cluster : config.cluster) {
    const IpFamily family = cluster.family();
    const IpRange* services = of_family(config.services, family);
    if (services == nullptr || !netlink::kernel_has(family)) continue;
    firewall::Edge& edge = out.emplace_back(firewall::Edge{
        cluster, *services, std::nullopt, IpSet(config.routed_networks).ranges(family), {cluster}});
    for (const PeerNode& peer : config.peers)
      for (const IpAddress& address : tunnel_addresses(peer, family))
        edge.routing_nodes.push_back(IpSet::only(address));
  }
  return out;
}

}  // namespace

struct CniNetwork::Shared {
  explicit Shared(Folders given) : folders(std::move(given)) {}

  // Of a pod that has ended.
  Result<void> disconnect(cni::Attachment& attachment) {
    auto done =
        cni::disconnect(attachment.programs.empty() ? folders.programs : attachment.programs, attachment);
    cni::hide_namespace(attachment.container);
    // Who removed a plugin for good has taken away what it knew.
    const bool gone = !done.ok() && done.error().is(Reason::kNotFound);
    if (done.ok() || (gone && attachment.tries >= kTriesMax))
      return remove_tree(folders.records + "/" + attachment.container);
    if (attachment.tries == 0)
      kLog.warn("cannot tear down a pod's network completely, will retry", "container", attachment.container,
                "error", done.error().message());
    if (attachment.tries < kTriesMax) {
      ++attachment.tries;
      MK_TRY(cni::save(folders.records, attachment));
    }
    return done;
  }

  const Folders folders;
  NodeRules rules;
  std::mutex mutex;
  std::condition_variable free;
  std::set<std::string> busy;  // containers: nothing is done with one by two threads
};

// Holds a container for one thread.
class CniNetwork::Turn {
 public:
  Turn(std::shared_ptr<Shared> shared, std::string container)
      : shared_(std::move(shared)), container_(std::move(container)) {
    std::unique_lock lock(shared_->mutex);
    shared_->free.wait(lock, [this] { return shared_->busy.insert(container_).second; });
  }
  ~Turn() {
    const std::lock_guard lock(shared_->mutex);
    shared_->busy.erase(container_);
    shared_->free.notify_all();
  }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

 private:
  const std::shared_ptr<Shared> shared_;
  const std::string container_;
};

CniNetwork::CniNetwork(rt::Loop& loop, rt::Clock& clock, Folders folders)
    : loop_(loop), clock_(clock), shared_(std::make_shared<Shared>(std::move(folders))) {}

void CniNetwork::start(rt::Group& group, std::function<void()> changed) {
  group.spawn("CNI configuration", watch(std::move(changed)));
  finish(group);
}

void CniNetwork::finish(rt::Group& group) {
  group.spawn("CNI leftovers", finish_all());
}

std::string CniNetwork::missing() const {
  return "NetworkReady=false reason:NetworkPluginNotReady message:Network plugin returns error: " +
         (trouble_.empty() ? "cni plugin not initialized" : trouble_);
}

rt::Task<> CniNetwork::watch(std::function<void()> changed) {
  FolderWatch folder(loop_.executor(), clock_, shared_->folders.configuration);
  const auto wait = [](FolderWatch& of) -> rt::Task<> { (void)co_await of.changed(); };
  for (;;) {
    const std::string before = ready() ? "" : missing();
    co_await look();
    if ((ready() ? "" : missing()) != before) changed();
    co_await rt::race(wait(folder), clock_.sleep_for(kConfigurationEvery));
  }
}

rt::Task<> CniNetwork::look() {
  auto read = [folder = shared_->folders.configuration] { return cni::read_network(folder); };
  take(co_await plugins_.run(std::move(read)));
  if (!network_ || (ready() && network_ == asked_ && clock_.mono() - asked_at_ < kStatusEvery)) co_return;
  asked_ = network_;
  asked_at_ = clock_.mono();
  auto ask = [programs = shared_->folders.programs, network = network_] {
    return cni::ask_status(programs, *network);
  };
  const auto status = co_await plugins_.run(std::move(ask));
  trouble_ = status.ok() ? "" : status.error().message();
}

// A file that is gone or broken may be about to be replaced.
void CniNetwork::take(Result<cni::Json> found) {
  if (found.ok() && !found->is_null()) {
    unsettled_.reset();
    unread_.clear();
    if (network_ && *network_ == *found) return;
    network_ = std::make_shared<const cni::Json>(std::move(*found));
    kLog.info("pods are connected by CNI plugins", "network", api::str(*network_, "name"));
    return;
  }
  if (!unsettled_) unsettled_ = clock_.mono();
  if (clock_.mono() - *unsettled_ < kSettled) return;
  const std::string why = found.ok() ? "" : found.error().message();
  if (!why.empty() && why != unread_)
    kLog.warn("the CNI configuration cannot be read; keeping the previous one", "error", why);
  unread_ = why;
  if (found.ok()) network_.reset();
  if (!network_) trouble_ = why;
}

rt::Task<Result<void>> CniNetwork::configure(PodNetworkConfig config) {
  config_ = std::move(config);
  ipv6_first_ = !config_.pods.empty() && config_.pods.front().family() == IpFamily::kV6;
  auto work = [ipv6 = of_family(config_.cluster, IpFamily::kV6) != nullptr] {
    load_kernel_module("br_netfilter");
    filter_bridges(ipv6);
  };
  co_await plugins_.run(std::move(work));
  co_return co_await set_peers(config_.peers);
}

rt::Task<Result<void>> CniNetwork::set_peers(std::vector<PeerNode> peers) {
  config_.peers = std::move(peers);
  auto work = [shared = shared_, edges = plugin_edges(config_), node = config_.nodes] {
    return shared->rules.configure(edges, node);
  };
  co_return co_await plugins_.run(std::move(work));
}

rt::Task<Result<void>> CniNetwork::mend(RepairScope scope) {
  auto work = [shared = shared_, scope, ipv6 = of_family(config_.cluster, IpFamily::kV6) != nullptr] {
    if (scope == RepairScope::kAll) filter_bridges(ipv6);
    return shared->rules.mend(scope);
  };
  co_return co_await plugins_.run(std::move(work));
}

std::uint64_t CniNetwork::disturbances() const {
  return shared_->rules.disturbances();
}

rt::Task<NetworkVerdict> CniNetwork::check(NetworkCheckTargets targets) {
  if (!config_.has_foreign_proxy) co_return NetworkVerdict();
  auto work = [targets = std::move(targets)] { return check_foreign_proxy(targets); };
  auto verdict = co_await plugins_.run(std::move(work));
  if (verdict.ok()) co_return std::move(*verdict);
  co_return NetworkVerdict{NetworkVerdict::Status::kError, "NotChecked",
                           "the check cannot run: " + verdict.error().message()};
}

bool CniNetwork::connects(const std::string& sandbox_id) const {
  const auto attachment = cni::load(shared_->folders.records, cni::container_id(sandbox_id));
  return attachment.ok() && attachment->tries == 0;
}

rt::Task<> CniNetwork::keep_only(std::vector<std::string> sandbox_ids) {
  auto work = [shared = shared_, ids = std::move(sandbox_ids)] {
    std::set<std::string> wanted;
    for (const auto& id : ids) wanted.insert(cni::container_id(id));
    for (const auto& container : names_in(shared->folders.records)) {
      if (wanted.count(container) != 0) continue;
      auto attachment = cni::load(shared->folders.records, container);
      if (!attachment.ok())
        (void)remove_tree(shared->folders.records + "/" + container);  // after a power cut
      if (!attachment.ok() || attachment->tries != 0) continue;
      attachment->tries = 1;
      (void)cni::save(shared->folders.records, *attachment);
    }
  };
  co_await plugins_.run(std::move(work));
}

rt::Task<> CniNetwork::finish_all() {
  for (;;) {
    auto work = [shared = shared_] {
      for (const auto& container : names_in(shared->folders.records)) {
        const Turn turn(shared, container);
        auto attachment = cni::load(shared->folders.records, container);
        if (attachment.ok() && attachment->tries != 0) (void)shared->disconnect(*attachment);
      }
    };
    if (file_exists(shared_->folders.records)) co_await plugins_.run(std::move(work));
    co_await clock_.sleep_for(kFinishEvery);
  }
}

rt::Task<Result<std::vector<std::string>>> CniNetwork::add(cni::Json network, std::string programs,
                                                           std::string sandbox_id, int pid, AttachedPod pod) {
  auto work = [shared = shared_, network = std::move(network), programs = std::move(programs), pid,
               container = cni::container_id(sandbox_id),
               pod = std::move(pod)]() -> Result<std::vector<std::string>> {
    cni::Attachment attachment;
    attachment.container = container;
    attachment.network = network;
    attachment.programs = programs;
    MK_ASSIGN(attachment.capabilities, cni::make_capabilities(pod));
    MK_ASSIGN(attachment.arguments, cni::make_arguments(pod, container));
    const Turn turn(shared, container);
    // A configuration that has been corrected since must not keep the pod from starting.
    if (auto earlier = cni::load(shared->folders.records, container); earlier.ok())
      if (auto done = shared->disconnect(*earlier);
          !done.ok() && !done.error().is(Reason::kNotFound) && earlier->network == network)
        return std::move(done).error();
    MK_TRY(cni::save(shared->folders.records, attachment));
    MK_TRY(cni::show_namespace(container, pid));
    MK_TRY(cni::connect(programs, attachment));
    MK_TRY(cni::save(shared->folders.records, attachment));
    return cni::read_addresses(attachment.result);
  };
  auto addresses = co_await plugins_.run(std::move(work));
  if (!addresses.ok()) co_return std::move(addresses).error().wrap("failed to setup network for sandbox");
  co_return addresses;
}

rt::Task<Result<std::vector<std::string>>> CniNetwork::attach(std::string sandbox_id, int pid,
                                                              AttachedPod pod) {
  if (!ready()) co_return Error(Reason::kServiceUnavailable, "network is not ready: " + missing());
  auto addresses =
      co_await add(*network_, shared_->folders.programs, std::move(sandbox_id), pid, std::move(pod));
  if (!addresses.ok()) co_return addresses;
  for (const auto& text : *addresses) {
    const auto address = IpAddress::parse(text);
    const auto contains = [&address](const IpRange& range) { return range.contains(*address); };
    if (config_.cluster.empty() || std::ranges::any_of(config_.cluster, contains) ||
        std::exchange(warned_, true))
      continue;
    kLog.warn(
        "the CNI plugins give pods addresses outside of --cluster-cidr: they reach neither Services nor DNS; "
        "give "
        "plugins and servers the same range",
        "address", text, "cluster-cidr", ranges_text(config_.cluster));
  }
  const auto is_first = [six = ipv6_first_](const std::string& address) {
    return (address.find(':') != std::string::npos) == six;
  };
  std::stable_partition(addresses->begin(), addresses->end(), is_first);
  co_return addresses;
}

// What fails now is tried again without its pod, which can end.
rt::Task<Result<void>> CniNetwork::detach(std::string sandbox_id) {
  auto work = [shared = shared_, container = cni::container_id(sandbox_id)] {
    const Turn turn(shared, container);
    if (auto attachment = cni::load(shared->folders.records, container); attachment.ok())
      (void)shared->disconnect(*attachment);
  };
  co_await plugins_.run(std::move(work));
  co_return ok();
}

rt::Task<Result<void>> CniNetwork::set_host_ports(std::vector<HostPort> ports) {
  auto work = [shared = shared_, ports = std::move(ports), turn = ++ports_turn_]() mutable {
    std::set<std::string> served;  // by a plugin
    for (const auto& container : names_in(shared->folders.records)) {
      const auto attachment = cni::load(shared->folders.records, container);
      if (!attachment.ok() || !cni::has_capability(attachment->network, "portMappings")) continue;
      for (auto& address : cni::read_addresses(attachment->result).value_or({})) served.insert(address);
    }
    std::erase_if(ports, [&served](const HostPort& port) { return served.count(port.pod_ip) != 0; });
    return shared->rules.put_host_ports(std::move(ports), turn);
  };
  co_return co_await plugins_.run(std::move(work));
}

rt::Task<Result<void>> CniNetwork::tear_down() {
  auto work = [shared = shared_] {
    for (const auto& container : names_in(shared->folders.records))
      if (auto attachment = cni::load(shared->folders.records, container); attachment.ok())
        (void)shared->disconnect(*attachment);
    return remove_tree(shared->folders.records);
  };
  co_return co_await plugins_.run(std::move(work));
}

}  // namespace mk::podnetwork
