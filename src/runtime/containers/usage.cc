#include <map>
#include <tuple>

#include "containers/runtime.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/host/block_device.h"
#include "mk/runtime/node_usage.h"

// What pods use, from the counters of their cgroups.
namespace mk::runtime {

namespace {

std::int64_t read_number(const std::string& path) {
  const auto text = read_file(path);
  return text.ok() ? parse_int(trim(*text)).value_or(-1) : -1;
}

// "name value" lines.
class Counters {
 public:
  explicit Counters(const std::string& path) : text_(read_file(path).value_or("")) {}
  std::int64_t get(std::string_view name) const {
    const std::string_view text = text_;
    for (auto at = text.find(name); at != std::string_view::npos; at = text.find(name, at + 1)) {
      const std::string_view rest = text.substr(at + name.size());
      if ((at == 0 || text[at - 1] == '\n') && rest.starts_with(' '))
        return parse_int(trim(rest.substr(0, rest.find('\n')))).value_or(-1);
    }
    return -1;
  }
  std::int64_t nanoseconds(std::string_view name) const {
    const auto microseconds = get(name);
    return microseconds < 0 ? -1 : microseconds * 1000;
  }

 private:
  const std::string text_;
};

// By device number: "8:0 Read 12" (v1, a file each for bytes and operations), "8:0 rbytes=12 wbytes=3 rios=1"
// (v2).
std::vector<DiskTraffic> disk_use(std::string_view v1_bytes, std::string_view v1_operations,
                                  std::string_view v2) {
  std::map<std::string_view, DiskTraffic> found;
  const auto read = [&found](std::string_view text, std::string_view word,
                             std::int64_t DiskTraffic::*counter) {
    for (const auto line : split(text, '\n')) {
      const auto at = line.find(word);
      if (at == std::string_view::npos || line.find(':') > line.find(' ')) continue;
      const auto number = line.substr(at + word.size());
      found[line.substr(0, line.find(' '))].*counter +=
          parse_int(number.substr(0, number.find(' '))).value_or(0);
    }
  };
  for (const auto& [bytes, operations, bytes_word, operations_word, moved, times] :
       {std::tuple(v1_bytes, v1_operations, " Read ", " Read ", &DiskTraffic::read_bytes,
                   &DiskTraffic::reads),
        {v1_bytes, v1_operations, " Write ", " Write ", &DiskTraffic::written_bytes, &DiskTraffic::writes},
        {v2, v2, " rbytes=", " rios=", &DiskTraffic::read_bytes, &DiskTraffic::reads},
        {v2, v2, " wbytes=", " wios=", &DiskTraffic::written_bytes, &DiskTraffic::writes}}) {
    read(bytes, bytes_word, moved);
    read(operations, operations_word, times);
  }
  std::vector<DiskTraffic> out;
  for (auto& [number, use] : found) {
    use.device = device_name(number);
    out.push_back(std::move(use));
  }
  return out;
}

struct UsageWork {
  std::vector<PodUsage> pods;
  Cgroups cgroups;
  UsageDetail detail;

  std::vector<PodUsage> operator()() {
    for (auto& pod : pods) {
      pod.usage = cgroups.usage(pod.cgroup, detail);
      if (pod.network_process != 0 && detail == UsageDetail::kAll)
        pod.interfaces = interfaces_of(
            read_file("/proc/" + std::to_string(pod.network_process) + "/net/dev").value_or(""));
      for (auto& container : pod.containers) container.usage = cgroups.usage(container.cgroup, detail);
    }
    return std::move(pods);
  }
};

}  // namespace

// Limits that are none are large numbers in v1 and "max" in v2.
std::int64_t read_limit(const std::string& path) {
  const std::int64_t value = read_number(path);
  return value >= std::int64_t{1} << 60 ? -1 : value;
}

void Cgroups::add_processor_use(const std::string& group, Usage& out) const {
  const auto file = [&](const char* name) { return usage_file("cpu", group, name); };
  const Counters cpu(file("cpu.stat"));
  out.periods = cpu.get("nr_periods");
  out.throttled_periods = cpu.get("nr_throttled");
  if (v2_) {
    out.cpu_ns = cpu.nanoseconds("usage_usec");
    out.user_ns = cpu.nanoseconds("user_usec");
    out.system_ns = cpu.nanoseconds("system_usec");
    out.throttled_ns = cpu.nanoseconds("throttled_usec");
    const std::string limit = read_file(file("cpu.max")).value_or("");  // "max 100000"
    const auto space = limit.find(' ');
    out.cpu_quota_us = parse_int(std::string_view(limit).substr(0, space)).value_or(-1);
    if (space != std::string::npos)
      out.cpu_period_us = parse_int(trim(std::string_view(limit).substr(space))).value_or(-1);
    const auto weight = read_number(file("cpu.weight"));
    if (weight > 0) out.cpu_shares = 2 + (weight - 1) * 262142 / 9999;  // KEP-2254
    return;
  }
  out.cpu_ns = read_number(usage_file("cpuacct", group, "cpuacct.usage"));
  out.user_ns = read_number(usage_file("cpuacct", group, "cpuacct.usage_user"));
  out.system_ns = read_number(usage_file("cpuacct", group, "cpuacct.usage_sys"));
  out.throttled_ns = cpu.get("throttled_time");
  out.cpu_quota_us = read_number(file("cpu.cfs_quota_us"));
  out.cpu_period_us = read_number(file("cpu.cfs_period_us"));
  out.cpu_shares = read_number(file("cpu.shares"));
}

void Cgroups::add_memory_use(const std::string& group, Usage& out) const {
  const auto file = [&](const char* name) { return usage_file("memory", group, name); };
  const Counters memory(file("memory.stat"));
  out.memory = read_number(file(v2_ ? "memory.current" : "memory.usage_in_bytes"));
  out.rss = memory.get(v2_ ? "anon" : "total_rss");
  const auto idle = std::max<std::int64_t>(0, memory.get(v2_ ? "inactive_file" : "total_inactive_file"));
  out.working_set = out.memory < 0 ? -1 : std::max<std::int64_t>(0, out.memory - idle);
  out.cache = memory.get(v2_ ? "file" : "total_cache");
  out.swap = v2_ ? read_number(file("memory.swap.current")) : memory.get("total_swap");
  out.page_faults = memory.get(v2_ ? "pgfault" : "total_pgfault");
  out.major_page_faults = memory.get(v2_ ? "pgmajfault" : "total_pgmajfault");
}

// v2 counts what it cannot limit, too.
std::string Cgroups::usage_file(const char* controller, const std::string& group, const char* name) const {
  const auto* tree = v2_ ? &trees_.front() : tree_of(controller);
  return tree == nullptr ? std::string() : tree->mount + group + "/" + name;
}

Usage Cgroups::usage(const std::string& group, UsageDetail detail) const {
  Usage out;
  add_memory_use(group, out);
  if (detail == UsageDetail::kCpuAndMemory && !v2_)
    out.cpu_ns = read_number(usage_file("cpuacct", group, "cpuacct.usage"));
  else if (detail == UsageDetail::kCpuAndMemory)
    out.cpu_ns = Counters(usage_file("cpu", group, "cpu.stat")).nanoseconds("usage_usec");
  if (detail != UsageDetail::kAll) return out;
  add_processor_use(group, out);
  const auto memory = [&](const char* name) { return usage_file("memory", group, name); };
  out.memory_most = read_number(memory(v2_ ? "memory.peak" : "memory.max_usage_in_bytes"));
  out.memory_limit = read_limit(memory(v2_ ? "memory.max" : "memory.limit_in_bytes"));
  out.oom_kills = Counters(memory(v2_ ? "memory.events" : "memory.oom_control")).get("oom_kill");
  out.processes = read_number(usage_file("pids", group, "pids.current"));
  out.disks = disk_use(read_file(usage_file("blkio", group, "blkio.throttle.io_service_bytes")).value_or(""),
                       read_file(usage_file("blkio", group, "blkio.throttle.io_serviced")).value_or(""),
                       v2_ ? read_file(usage_file("io", group, "io.stat")).value_or("") : "");
  if (v2_) read_stalls(usage_file("", group, ""), ".pressure", out);
  return out;
}

rt::Task<std::vector<PodUsage>> RuncRuntime::usage(UsageDetail detail) {
  UsageWork work{{}, settings_.cgroups, detail};
  for (const auto& [id, sandbox] : sandboxes_) {
    if (!sandbox->status.ready) continue;
    PodUsage pod;
    pod.uid = sandbox->status.pod_uid;
    pod.ns = sandbox->status.pod_ns;
    pod.name = sandbox->status.pod_name;
    pod.started_at = sandbox->status.created_at;
    pod.cgroup = settings_.cgroups.path(sandbox->config.cgroup_parent);
    for (const auto& [container_id, container] : sandbox->containers) {
      const auto& status = container->status;
      if (status.state == ContainerState::kRunning)
        pod.containers.push_back({status.id,
                                  status.name,
                                  status.image_id,
                                  container->cgroup,
                                  status.started_at,
                                  {},
                                  rootfs_folder(container_id) + "/upper",
                                  status.log_path});
    }
    pod.network_process = sandbox->config.host_network ? 0 : sandbox->supervisor;
    work.pods.push_back(std::move(pod));
  }
  if (detail == UsageDetail::kNone) co_return std::move(work.pods);
  co_return co_await pool_.run(std::move(work));
}

}  // namespace mk::runtime
