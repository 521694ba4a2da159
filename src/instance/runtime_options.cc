#include "mk/instance/runtime_options.h"

#include "mk/base/real_path.h"
#include "mk/pki/sha256.h"
#include "mk/podnetwork/pod_network.h"

namespace mk::instance {
namespace {

constexpr char kDefaultDataDir[] = "/var/lib/mk";

// NodeFlags has resolved the given one.
bool is_default(const Options& options) {
  return options.data_dir == real_path(kDefaultDataDir);
}

}  // namespace

// Two agents on one machine have different data directories, and must share nothing else.
std::string run_dir(const Options& options) {
  return is_default(options) ? "/run/mk/agent" : options.paths().run();
}

std::string log_dir(const Options& options) {
  if (!options.pod_log_dir.empty()) return options.pod_log_dir;
  return is_default(options) ? kPodLogs : options.paths().pod_logs();
}

std::string plugin_dir(const Options& options) {
  return is_default(options) ? "/var/lib/kubelet" : "";
}

runtime::NodeRuntimeOptions runtime_options(const Options& options, const std::string& node_name) {
  runtime::NodeRuntimeOptions out;
  out.data_dir = options.paths().agent();
  out.run_dir = run_dir(options);
  if (!is_default(options)) {
    pki::Sha256 hash;
    hash.update(options.data_dir);
    out.memory_dir = "/run/mk/agent-" + hash.hex().substr(0, 16);
  }
  out.root_cgroup = options.root_cgroup;
  out.registries_yaml = options.private_registry;
  out.disable_default_registry_endpoint = options.disable_default_registry_endpoint;
  out.node_name = node_name;
  out.share_images = options.embedded_registry;
  out.selinux = options.selinux;
  out.network_plugins = options.flannel_backend == podnetwork::kNetworkPlugins;
  out.default_handler = options.default_runtime;
  out.nonroot_devices = options.nonroot_devices;
  if (options.prefer_bundled_bin) out.runtimes = {"crun", "runc"};
  for (const auto& entry : options.runtime_handler) {
    const auto mark = entry.find('=');
    out.handlers[entry.substr(0, mark)] = mark == std::string::npos ? entry : entry.substr(mark + 1);
  }
  return out;
}

}  // namespace mk::instance
