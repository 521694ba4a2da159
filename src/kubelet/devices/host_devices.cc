#include "devices/host_devices.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/inotify.h>

#include <algorithm>
#include <cerrno>
#include <optional>

#include "context/events.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "view/snapshot.h"

namespace mk::kubelet {
namespace {

constexpr Log kDeviceLog("kubelet");
constexpr auto kScanWithoutInotify = std::chrono::seconds(1);
constexpr std::size_t kDeviceEventBytes = 16 << 10;
// IN_CLOSE_WRITE is left out, because every use of /dev/null would cause a scan.
constexpr std::uint32_t kDeviceEvents = IN_CREATE | IN_DELETE | IN_MOVE | IN_ATTRIB | IN_ONLYDIR;

// "c 188:0 412 31337 zigbee"
std::string annotation_entry(const OfferedNode& offered) {
  return offered.node.instance + " " + offered.rule.name;
}

std::string number_in_entry(std::string_view entry) {
  return std::string(entry.substr(0, entry.find(' ', 2)));
}

std::string annotation_of_nodes(const std::vector<const OfferedNode*>& nodes) {
  std::vector<std::string> entries(nodes.size());
  std::ranges::transform(nodes, entries.begin(), [](const auto* node) { return annotation_entry(*node); });
  return join(entries, ",");
}

std::string free_container_path(const std::string& wanted, const std::vector<Device>& devices) {
  std::string path = wanted;
  for (int i = 1; std::ranges::count(devices, path, &Device::container_path) != 0; ++i)
    path = fmt::format("{}-{}", wanted, i);
  return path;
}

struct ScanResult {
  std::vector<OfferedNode> nodes;
  bool watches_all = true;
};

ScanResult scan_and_watch(const std::string& root, const std::vector<DeviceRule>& rules, int notify) {
  ScanResult out;
  const auto watch = [&out, notify](const std::string& folder) {
    if (sys::inotify_add_watch(notify, folder, kDeviceEvents) < 0 && errno != ENOENT && errno != ENOTDIR)
      out.watches_all = false;
  };
  out.nodes = DeviceScan(root, watch).match(rules);
  return out;
}

}  // namespace

HostDevices::HostDevices(Context& context, DevicePlugins& plugins, std::string root)
    : context_(context), plugins_(plugins), root_(std::move(root)) {}

rt::Task<Result<void>> HostDevices::start(rt::Group& group) {
  group_ = &group;
  MK_CO_ASSIGN(rules_, parse_device_rules(context_.options.devices));
  if (const auto recorded = record_settings(); !recorded.ok())
    kDeviceLog.warn("`mk devices list` will show outdated settings", "error", recorded.error().message());
  if (!rules_.empty()) {
    notify_ = std::make_shared<UniqueFd>(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
    co_await scan();
  }
  co_await revoke_removed();  // also those whose setting was removed
  offer();
  if (!rules_.empty()) group.spawn("host devices", follow());
  co_return ok();
}

Result<void> HostDevices::record_settings() const {
  const std::string path = device_settings_file(context_.options.data_dir);
  const std::string text = join(context_.options.devices, "\n");
  if (read_file(path).value_or("") == text) return ok();
  return text.empty() ? remove_tree(path) : write_file(path, text);
}

rt::Task<> HostDevices::follow() {
  std::optional<rt::AsyncFd> events;
  if (const int copy = ::fcntl(notify_->get(), F_DUPFD_CLOEXEC, 0); copy >= 0)
    events.emplace(context_.loop.executor(), copy);
  while (true) {
    if (events && watches_all_) {
      const auto read = co_await events->read_some(kDeviceEventBytes);
      if (!read.ok()) events.reset();
    } else {
      co_await context_.clock.sleep_for(kScanWithoutInotify);
    }
    const Nodes before = attached_;
    co_await scan();
    if (std::ranges::equal(before, attached_, {}, &Nodes::value_type::first, &Nodes::value_type::first))
      continue;
    co_await revoke_removed();
    report_changes(before);
    offer();
  }
}

rt::Task<> HostDevices::scan() {
  auto work = [root = root_, rules = rules_, notify = notify_] {
    return scan_and_watch(root, rules, notify->get());
  };
  const ScanResult found = co_await context_.pool.run(std::move(work));
  if (watches_all_ && !found.watches_all)
    kDeviceLog.warn(
        "devices are checked once a second, because inotify refuses to watch them; raise "
        "fs.inotify.max_user_instances and fs.inotify.max_user_watches");
  watches_all_ = found.watches_all;
  attached_.clear();
  for (const OfferedNode& offered : found.nodes) attached_[annotation_entry(offered)] = offered;
}

void HostDevices::report_changes(const Nodes& before) const {
  const auto report = [this](const Nodes& these, const Nodes& except, const char* reason, const char* verb) {
    for (const auto& [entry, offered] : these) {
      if (except.contains(entry)) continue;
      const std::string message =
          fmt::format("{} of {} was {}", printable_token(offered.node.path), offered.rule.resource(), verb);
      kDeviceLog.info(message);
      context_.events.node("Normal", reason, message);
    }
  };
  report(before, attached_, "DeviceRemoved", "removed");
  report(attached_, before, "DeviceAttached", "attached");
}

void HostDevices::offer() const {
  std::map<std::string, std::set<std::string>> ids;  // by resource
  for (const DeviceRule& rule : rules_) ids.try_emplace(rule.resource());
  for (const auto& [entry, offered] : attached_)
    for (std::int64_t share = 0; share < offered.rule.shared; ++share)
      ids[offered.rule.resource()].insert(with_share(offered.node.id, share));
  for (const auto& [resource, devices] : ids) plugins_.offer(resource, devices);
}

// This does not wait for the pods' workers, which may be pulling an image or running a hook.
rt::Task<> HostDevices::revoke_removed() {
  ContainerRuntime& runtime = *context_.runtime.containers;
  const auto pods = co_await runtime.snapshot();
  for (const PodSnapshot& pod : pods) {
    for (const ContainerStatus& container : pod.containers) {
      const auto annotation = container.annotations.find(kHostDevicesAnnotation);
      if (ended(container) || annotation == container.annotations.end()) continue;
      for (const auto entry : split(annotation->second, ',')) {
        if (attached_.contains(std::string(entry))) continue;
        const auto denied = co_await runtime.deny_device(container.id, number_in_entry(entry));
        if (denied.ok()) continue;
        kDeviceLog.warn("killing a container, because its access to a removed device cannot be revoked",
                        "pod", pod.sandbox.pod_ns + "/" + pod.sandbox.pod_name, "error",
                        denied.error().message());
        group_->spawn("kill container " + container.id, kill_container(container.id));
      }
    }
  }
}

rt::Task<> HostDevices::kill_container(std::string id) {
  const auto stopped = co_await context_.runtime.containers->stop_container(id, rt::Duration::zero());
  if (!stopped.ok())
    kDeviceLog.warn("cannot stop container", "container", id, "error", stopped.error().message());
}

const OfferedNode* HostDevices::find(const std::string& resource, const std::string& id) const {
  const std::string device = without_share(id);
  for (const auto& [entry, offered] : attached_)
    if (offered.node.id == device && offered.rule.resource() == resource) return &offered;
  return nullptr;
}

std::string HostDevices::missing(const std::string& pod_uid, const std::string& container) const {
  const Allotment* given = plugins_.given(pod_uid, container);
  if (given == nullptr) return "";
  for (const auto& [resource, ids] : given->ids)
    for (const auto& id : ids)
      if (is_host_device(resource) && find(resource, id) == nullptr)
        return fmt::format(
            "the device {} of {} is not attached; attach it, or delete the pod to use another one",
            without_share(id), resource);
  return "";
}

std::vector<const OfferedNode*> HostDevices::nodes_of(const std::string& pod_uid,
                                                      const std::string& container) const {
  std::vector<const OfferedNode*> out;
  const Allotment* given = plugins_.given(pod_uid, container);
  if (given == nullptr) return out;
  for (const auto& [resource, ids] : given->ids)
    for (const auto& id : ids)
      if (const OfferedNode* offered = find(resource, id)) out.push_back(offered);
  return out;
}

Result<void> HostDevices::add_to(ContainerConfig& config, const std::string& pod_uid) const {
  if (std::string why = missing(pod_uid, config.name); !why.empty())
    return Error(Reason::kNotFound, std::move(why));
  const auto nodes = nodes_of(pod_uid, config.name);
  for (const OfferedNode* offered : nodes) {
    const std::string& wanted =
        offered->rule.container_path.empty() ? offered->node.path : offered->rule.container_path;
    config.devices.push_back(
        {root_ + offered->node.path, free_container_path(wanted, config.devices), "rw", offered->node.group});
    if (offered->node.group != 0) config.security.supplemental_groups.push_back(offered->node.group);
  }
  if (!nodes.empty()) config.annotations[kHostDevicesAnnotation] = annotation_of_nodes(nodes);
  return ok();
}

bool HostDevices::are_attached(const std::string& annotation) const {
  return std::ranges::all_of(split(annotation, ','), [this](std::string_view entry) {
    const auto found = attached_.find(std::string(entry));
    return found != attached_.end() &&
           DeviceScan(root_).instance_at(found->second.node.path) == found->second.node.instance;
  });
}

bool HostDevices::have_returned(const ContainerStatus& container) const {
  const auto annotation = container.annotations.find(kHostDevicesAnnotation);
  if (annotation == container.annotations.end() || !missing(container.pod_uid, container.name).empty())
    return false;
  return !container.denied_devices.empty() ||
         annotation->second != annotation_of_nodes(nodes_of(container.pod_uid, container.name));
}

}  // namespace mk::kubelet
