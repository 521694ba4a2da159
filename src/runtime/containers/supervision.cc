#include "containers/runtime.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/rt/backoff.h"
#include "supervisor/protocol.h"

// The part of RuncRuntime that stays connected to the pods' supervisors. A connection may close while its
// supervisor lives, so only a socket at which nobody listens proves a supervisor's death.
namespace mk::runtime {
namespace {

constexpr Log kLog("kubelet");
constexpr int kExitUnknown = 137;  // killed, as far as anybody can tell
constexpr int kQuietAttempts = 10;

// A supervisor of any version is adopted, because rejecting it would kill a running pod.
void report_protocol_version(const std::string& sandbox, const PodLink::Answer& listed) {
  const std::int64_t version =
      listed.results.empty() ? supervisor::kFirstProtocolVersion : parse_int(listed.results[0]).value_or(0);
  if (version == supervisor::kProtocolVersion) return;
  kLog.info("adopted a pod supervisor of another mk release", "sandbox", sandbox, "protocol", version,
            "current", supervisor::kProtocolVersion);
}

}  // namespace

rt::Task<> RuncRuntime::connect(Sandbox sandbox) {
  const std::weak_ptr<SandboxRecord> weak = sandbox;
  rt::Backoff backoff(std::chrono::milliseconds(1), std::chrono::seconds(1));
  for (int attempt = 0;; ++attempt) {
    const bool had_link = sandbox->link != nullptr;
    if (attempt > 0) co_await clock_.sleep_for(backoff.next());
    if (had_link && !sandbox->link) co_return;  // the sandbox was stopped
    auto link = PodLink::connect(loop_.executor(), sandbox->folder);
    if (!link.ok() && link.error().is(Reason::kServiceUnavailable))
      co_return co_await supervisor_lost(sandbox);
    if (attempt == kQuietAttempts)
      kLog.warn("cannot stay connected to a pod's supervisor, will retry", "sandbox", sandbox->status.id,
                "error", link.ok() ? "it closes the connection" : link.error().message());
    if (!link.ok()) continue;
    sandbox->link = std::move(*link);
    sandbox->link->on_event = [this, weak](const std::vector<std::string>& fields) {
      if (const auto alive = weak.lock()) on_event(alive, fields);
    };
    sandbox->link->listen(group_);
    if (attempt > 0) co_await forget_exited(sandbox);
    if (!sandbox->link) co_return;
    std::vector<std::string> request = {"watch"};  // the events it brings fill in the states
    const auto listed = co_await sandbox->link->request(std::move(request));
    if (!sandbox->link) co_return;
    if (!listed.ok() || sandbox->link->closed()) continue;
    report_protocol_version(sandbox->status.id, *listed);
    sandbox->link->on_closed = [this, weak] {
      if (const auto alive = weak.lock()) group_.spawn("reconnect to a supervisor", reconnect(alive));
    };
    sandbox->link_changed.notify_all();
    co_return;
  }
}

rt::Task<> RuncRuntime::reconnect(Sandbox sandbox) {
  if (sandbox->link) co_await connect(sandbox);
}

// A supervisor of an earlier release closes the connection when its list of containers fills the socket.
rt::Task<> RuncRuntime::forget_exited(Sandbox sandbox) {
  const auto containers = sandbox->containers;
  for (const auto& [id, container] : containers) {
    ContainerStatus recorded;
    if (!sandbox->link || !read_exit_record(container_folder(*sandbox, id), recorded)) continue;
    record_lost(*sandbox, *container);
    notify(*sandbox);
    std::vector<std::string> request = {"forget", id};
    (void)co_await sandbox->link->request(std::move(request));
  }
}

rt::Task<Result<PodLink::Answer>> RuncRuntime::ask(Sandbox sandbox, std::vector<std::string> request) {
  while (sandbox->link) {
    if (sandbox->link->closed()) {
      co_await sandbox->link_changed.wait();
      continue;
    }
    auto answer = co_await sandbox->link->request(request);
    if (answer.ok() || !answer.error().is(Reason::kServiceUnavailable)) co_return answer;
  }
  co_return Error(Reason::kServiceUnavailable, "the pod's supervisor is gone");
}

// "container <id> <state> <pid> <exit code> <signal> <oom> <started> <finished>"
void RuncRuntime::on_event(const Sandbox& sandbox, const std::vector<std::string>& fields) {
  if (fields.size() < 9 || fields[0] != "container") return;
  const auto found = sandbox->containers.find(fields[1]);
  if (found == sandbox->containers.end()) return;
  const auto container = found->second;
  const auto number = [&](std::size_t i) { return parse_int(fields[i]).value_or(0); };
  auto& status = container->status;
  status.state = fields[2] == "exited"    ? ContainerState::kExited
                 : fields[2] == "running" ? ContainerState::kRunning
                                          : ContainerState::kCreated;
  container->pid = static_cast<int>(number(3));
  status.exit_code = static_cast<int>(number(4));
  status.signal = static_cast<int>(number(5));
  status.oom_killed = number(6) != 0;
  if (number(7) > 0) status.started_at = rt::WallTime(rt::Duration(number(7)));
  if (number(8) > 0) status.finished_at = rt::WallTime(rt::Duration(number(8)));
  container->changed.notify_all();
  notify(*sandbox);
}

// Without its supervisor nobody keeps a pod's logs and exit codes: what is left of it ends.
rt::Task<> RuncRuntime::supervisor_lost(Sandbox sandbox) {
  sandbox->link.reset();
  sandbox->link_changed.notify_all();
  if (sandbox->status.ready)
    kLog.error("a pod's supervisor died, killing the pod's containers", "sandbox", sandbox->status.id);
  sandbox->status.ready = false;
  std::vector<std::string> groups;
  for (const auto& [id, container] : sandbox->containers) groups.push_back(container->cgroup);
  auto work = [cgroups = settings_.cgroups, groups] {
    for (const auto& group : groups) cgroups.kill_all(group);
  };
  co_await pool_.run(std::move(work));
  for (const auto& [id, container] : sandbox->containers) record_lost(*sandbox, *container);
  notify(*sandbox);
}

// For a container of which no supervisor will tell any more.
void RuncRuntime::record_lost(const SandboxRecord& sandbox, ContainerRecord& container) const {
  auto& status = container.status;
  if (status.state == ContainerState::kExited) return;
  container.changed.notify_all();
  if (read_exit_record(container_folder(sandbox, status.id), status)) return;
  status.state = ContainerState::kExited;
  status.exit_code = kExitUnknown;
  status.signal = 9;
  status.finished_at = clock_.now();
}

}  // namespace mk::runtime
