#include "containers/trial_container.h"

#include <fcntl.h>

#include "containers/overlay_check.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/user_namespace.h"
#include "mk/podnetwork/netlink.h"
#include "supervisor/image.h"
#include "supervisor/protocol.h"

namespace mk::runtime {
namespace {

constexpr Log kLog("kubelet");
constexpr const char* kPod = "trial";
constexpr const char* kCable = "vethmktrial";  // like the pods' own, so that whoever removes those finds it
constexpr int kMtu = 1280;
constexpr auto kPatience = std::chrono::seconds(30);

SandboxConfig pod_of_trial() {
  SandboxConfig out;
  out.pod_uid = out.pod_name = out.hostname = kPod;
  out.pod_ns = "mk";
  out.cgroup_parent = std::string("kubepods/") + kPod;
  out.resources.cpu_shares = 2;
  out.resources.memory_limit = 64 << 20;
  out.resources.pids_limit = 64;
  return out;
}

RuncRuntime::Settings below(RuncRuntime::Settings settings) {
  settings.program_dirs = {settings.options.data_dir + "/bin", settings.options.run_dir + "/bin"};
  settings.options.data_dir += "/trial";
  settings.options.run_dir += "/trial";
  settings.options.memory_dir.clear();  // the trial container has no Secrets
  settings.load_modules = false;
  // A default runtime that is missing must not make the node NotReady, which would evict its running pods.
  settings.options.default_handler.clear();
  return settings;
}

// Says what to change on the machine, if the step that failed tells.
std::string advice_for(const std::string& failure, const RuncRuntime::Settings& settings) {
  if (settings.cgroups.v2() && to_lower(failure).find("bpf") != std::string::npos)
    return "; with cgroup v2, containers need a kernel with CONFIG_CGROUP_BPF: install one, or add "
           "systemd.unified_cgroup_hierarchy=0 to the kernel's command line and reboot";
  if (failure.find("/proc/self/setgroups") != std::string::npos)
    return "; crun needs a kernel with CONFIG_USER_NS: install one, or install runc and restart mk";
  if (failure.find("hybrid mode") != std::string::npos)
    return "; crun does not run with controllers in both cgroup versions: install runc and start mk without "
           "--prefer-bundled-bin, or add systemd.unified_cgroup_hierarchy=1 to the kernel's command line and "
           "reboot";
  if (settings.selinux)
    return "; --selinux needs a container policy and mk's policy module: run semodule -i mk.cil with the "
           "release's file, and look for denials in the audit log";
  return "";
}

}  // namespace

std::optional<std::vector<std::string>> TrialContainer::Program::layer_folders(const std::string&) const {
  return std::vector<std::string>{"bin"};
}

rt::Task<Result<std::vector<std::string>>> TrialContainer::LooseCable::attach(std::string, int pid,
                                                                              AttachedPod) {
  auto work = [pid]() -> Result<std::vector<std::string>> {
    const std::string path = "/proc/" + std::to_string(pid) + "/ns/net";
    const UniqueFd target(sys::open(path, O_RDONLY | O_CLOEXEC));
    if (!target) return sys_error("open", path);
    MK_ASSIGN(Netlink host, Netlink::open());
    MK_TRY(host.delete_link(kCable));
    MK_TRY(host.add_veth({kCable, "eth0", target.get(), kMtu}));
    return std::vector<std::string>{"none"};
  };
  co_return co_await pool_.run(std::move(work));
}

TrialContainer::TrialContainer(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool,
                               RuncRuntime::Settings settings)
    : loop_(loop),
      clock_(clock),
      pool_(pool),
      settings_(below(settings)),
      program_(settings.options.data_dir),
      cable_(pool) {}

rt::Task<Result<void>> TrialContainer::run() {
  auto done = co_await attempt();
  settings_.load_modules = true;  // whoever mends the machine may have installed some
  if (done.ok()) co_return ok();
  // A cause that can be told apart says more than the step that it made fail.
  auto check = [folder = settings_.options.data_dir] { return check_overlay(folder); };
  auto cause = co_await pool_.run(std::move(check));
  if (!cause.ok()) co_return cause;
  const std::string& failure = done.error().message();
  co_return Error(done.error().reason(),
                  "this machine cannot run containers: " + failure + advice_for(failure, settings_));
}

rt::Task<Result<void>> TrialContainer::attempt() {
  MK_CO_TRY(co_await begin());
  auto config = pod_of_trial();
  MK_CO_ASSIGN(const SandboxStatus sandbox, co_await runtime_->run_sandbox(std::move(config)));
  ContainerConfig container;
  container.name = container.image_id = kPod;
  container.argv = {"/" + supervisor_name(), "--trial"};
  container.log_path = settings_.options.run_dir + "/log";
  container.resources.memory_limit = 32 << 20;
  MK_CO_ASSIGN(const std::string id, co_await runtime_->create_container(sandbox.id, std::move(container)));
  MK_CO_TRY(co_await runtime_->start_container(id));
  auto ended = co_await rt::with_timeout(clock_, kPatience, wait_for_end());
  if (!ended) co_return Error(Reason::kTimeout, "the trial container did not end");
  MK_CO_TRY(std::move(*ended));
  co_return check_output();
}

// SELinux replaces the descriptors that a container may not inherit by /dev/null, and the container runs on.
Result<void> TrialContainer::check_output() const {
  if (!settings_.selinux) return ok();
  const std::string log = read_file(settings_.options.run_dir + "/log").value_or("");
  if (log.find(supervisor::kTrialOutput) != std::string::npos) return ok();
  return Error(Reason::kInternalError, "the trial container could not write its log");
}

// With nothing left of an mk that was killed during a trial.
rt::Task<Result<void>> TrialContainer::begin() {
  MK_CO_TRY(make_dirs(settings_.options.data_dir));
  runtime_ = std::make_unique<RuncRuntime>(loop_, clock_, pool_, program_, &cable_, settings_);
  runtime_->on_change([this](const std::string&) { changed_.notify_all(); });
  MK_CO_TRY(co_await runtime_->start());
  co_await remove_all();
  co_return ok();
}

rt::Task<Result<void>> TrialContainer::wait_for_end() {
  for (;;) {
    const auto pod = co_await runtime_->pod(kPod);
    if (!pod || pod->containers.empty())
      co_return Error(Reason::kInternalError, "the trial container has vanished");
    const auto& status = pod->containers.front();
    if (status.state == ContainerState::kExited && status.exit_code == 0) co_return ok();
    if (status.state == ContainerState::kExited)
      co_return Error(Reason::kInternalError,
                      "the trial container ended with exit code " + std::to_string(status.exit_code));
    co_await changed_.wait();
  }
}

rt::Task<> TrialContainer::remove_all() {
  for (const auto& pod : co_await runtime_->snapshot()) {
    std::vector<std::string> ids = pod.older;
    ids.push_back(pod.sandbox.id);
    for (const auto& id : ids)
      if (auto removed = co_await runtime_->remove_sandbox(id); !removed.ok())
        kLog.warn("cannot remove the trial container completely", "error", removed.error().message());
  }
}

rt::Task<> TrialContainer::clean_up() {
  if (!runtime_ && !file_exists(settings_.options.run_dir)) co_return;
  if (!runtime_) (void)co_await begin();
  co_await remove_all();
  runtime_.reset();
  auto work = [options = settings_.options] {
    for (const auto& folder : {options.data_dir, options.run_dir})
      if (auto removed = remove_tree(folder); !removed.ok())
        kLog.warn("cannot delete", "path", folder, "error", removed.error().message());
  };
  co_await pool_.run(std::move(work));
}

std::string TrialContainer::ignored_limits() const {
  const auto missing = settings_.cgroups.missing();
  const auto lacks = [&missing](const char* name) {
    return std::ranges::find(missing, name) != missing.end();
  };
  if (is_rootless() && !missing.empty())
    return "limits of pods on " + join(missing, ", ") +
           " have no effect, as these cgroup v2 controllers are not delegated to this user; set Delegate=cpu "
           "cpuset io "
           "memory pids with `sudo systemctl edit user@.service` on a machine with cgroup v2, and log in "
           "again";
  std::vector<std::string> out;
  if (!lacks("cpu") && !settings_.cgroups.has_cpu_quota())
    out.emplace_back("CPU limits of pods have no effect, as the kernel lacks CONFIG_CFS_BANDWIDTH");
  if (!missing.empty())
    out.push_back("limits of pods on " + join(missing, ", ") +
                  " have no effect, as the kernel runs without these cgroup controllers");
  if (lacks("memory"))
    out.emplace_back(
        "if the kernel has CONFIG_MEMCG, add cgroup_enable=memory to the kernel's command line (on a "
        "Raspberry Pi: the one line of /boot/firmware/cmdline.txt) and reboot");
  return join(out, "; ");
}

}  // namespace mk::runtime
