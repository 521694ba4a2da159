#include "copy_confinement.h"
#include "kernel_settings.h"
#include "mk/client/https_client.h"
#include "mk/firewall/backends.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/host.h"
#include "mk/instance/one_off.h"
#include "mk/instance/options.h"
#include "mk/instance/runtime_options.h"
#include "mk/kubelet/shown_dir.h"
#include "mk/mirror/mirrors.h"
#include "mk/net/client.h"
#include "mk/networkpolicy/network_policies.h"
#include "mk/node/commands.h"
#include "mk/proxy/proxy.h"
#include "mk/rt/server_process.h"
#include "mk/runtime/leftovers.h"

// `mk cleanup`: a restart of mk keeps pods running on purpose; this ends them when mk itself has gone for
// good.
namespace mk::node {
namespace {

class CleanUp : public instance::OneOff {
 public:
  CleanUp(instance::Process& process, instance::Options options)
      : instance::OneOff("cleanup", process, std::move(options)) {}

  rt::Task<> run() {
    for (const char* name : {"gateway", "dns"}) rt::stop_server_processes(name);
    auto runtime = runtime::make_node_runtime(process_.loop, *process_.clock, process_.pool,
                                              instance::runtime_options(options_, ""));
    if (!runtime.ok()) {
      note("runtime", runtime.error());
      co_return;
    }
    record_kernel_settings();
    mirror::Shutdown mirrors(options_.storage_path(), std::chrono::seconds(0));
    co_await remove_pods(*runtime->containers);
    if (auto done = mirrors.finish(); !done.ok()) note("mirrored volumes", done.error());
    co_await runtime->trial->clean_up();
    if (auto done = co_await runtime->network->tear_down(); !done.ok()) note("pod network", done.error());
    co_await remove_rules();
    restore_kernel_settings();
    if (auto done = runtime::remove_leftovers(instance::runtime_options(options_, "")); !done.ok())
      note("files and cgroups", done.error());
    kubelet::hide_data_dir(instance::plugin_dir(options_), options_.paths().agent());
    instance::remove_loopback_address();
    instance::remove_service_address();
  }

 private:
  rt::Task<> remove_pods(runtime::ContainerRuntime& containers) {
    if (auto started = co_await containers.start(); !started.ok()) {
      note("containers", started.error());
      co_return;
    }
    for (const auto& pod : co_await containers.snapshot()) {
      const auto& id = pod.sandbox.id;
      if (auto stopped = co_await containers.stop_sandbox(id); !stopped.ok()) note(id, stopped.error());
      for (const auto& container : pod.containers) {
        if (auto removed = co_await containers.remove_container(container.id); !removed.ok())
          note(container.id, removed.error());
      }
      if (auto removed = co_await containers.remove_sandbox(id); !removed.ok()) note(id, removed.error());
      for (const auto& older : pod.older) {
        if (auto removed = co_await containers.remove_sandbox(older); !removed.ok())
          note(older, removed.error());
      }
    }
  }

  rt::Task<> remove_rules() {
    // Taking rules down asks no server for anything; the client only completes the proxy.
    net::ClientOptions nowhere;
    nowhere.base_url = "http://127.0.0.1:1";
    auto http = net::make_http_client(process_.loop, *process_.clock, std::move(nowhere), own_data());
    MK_ASSERT(http.ok());
    const auto client = client::make_https_client(**http, "mk");
    const auto proxy = proxy::make_proxy(process_.loop, *process_.clock, *process_.random, process_.pool,
                                         *client, proxy::ProxyOptions());
    if (auto done = co_await proxy->tear_down(); !done.ok()) note("service rules", done.error());
    if (auto done = co_await networkpolicy::remove_rules(process_.pool); !done.ok())
      note("rules of NetworkPolicies", done.error());
    if (auto done = co_await process_.pool.run(remove_copy_confinement); !done.ok())
      note("rules of a trial cluster", done.error());
    if (auto done = co_await process_.pool.run(firewall::remove_rules_of_all_backends); !done.ok())
      note("remaining rules of iptables", done.error());
  }
};

}  // namespace

int clean_up(instance::Options options) {
  if (instance::is_node_in_use(options.data_dir)) {
    constexpr int kStillRunning = 3;  // mk-uninstall.sh stops at this exit code
    std::fputs("mk cleanup: mk is running on this machine, so nothing was changed; stop it first\n", stderr);
    return kStillRunning;
  }
  return instance::run_one_off<CleanUp>(std::move(options));
}

}  // namespace mk::node
