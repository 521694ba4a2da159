#include <span>

#include "mk/base/c_string.h"
#include "stats/family.h"
#include "stats/stats.h"

// /metrics/cadvisor: what cgroups have used and may, under the names that cAdvisor gives it.
namespace mk::kubelet {
namespace {

struct Column {
  const char *name, *type, *help;
  std::int64_t Usage::*value;
  double scale = 1;
  const char* labels = "";
};
constexpr Column kColumns[] = {
    {"container_cpu_usage_seconds_total", "counter", "Cumulative cpu time consumed in seconds.",
     &Usage::cpu_ns, kNano, "cpu=\"total\","},
    {"container_cpu_user_seconds_total", "counter", "Cumulative user cpu time consumed in seconds.",
     &Usage::user_ns, kNano},
    {"container_cpu_system_seconds_total", "counter", "Cumulative system cpu time consumed in seconds.",
     &Usage::system_ns, kNano},
    {"container_cpu_cfs_periods_total", "counter", "Number of elapsed enforcement period intervals.",
     &Usage::periods},
    {"container_cpu_cfs_throttled_periods_total", "counter", "Number of throttled period intervals.",
     &Usage::throttled_periods},
    {"container_cpu_cfs_throttled_seconds_total", "counter",
     "Total time duration the container has been throttled.", &Usage::throttled_ns, kNano},
    {"container_spec_cpu_period", "gauge", "CPU period of the container.", &Usage::cpu_period_us},
    {"container_spec_cpu_quota", "gauge", "CPU quota of the container.", &Usage::cpu_quota_us},
    {"container_spec_cpu_shares", "gauge", "CPU share of the container.", &Usage::cpu_shares},
    {"container_spec_memory_limit_bytes", "gauge", "Memory limit for the container.", &Usage::memory_limit},
    {"container_memory_usage_bytes", "gauge",
     "Current memory usage in bytes, including all memory regardless of when it was accessed",
     &Usage::memory},
    {"container_memory_max_usage_bytes", "gauge", "Maximum memory usage recorded in bytes",
     &Usage::memory_most},
    {"container_memory_working_set_bytes", "gauge", "Current working set in bytes.", &Usage::working_set},
    {"container_memory_rss", "gauge", "Size of RSS in bytes.", &Usage::rss},
    {"container_memory_cache", "gauge", "Number of bytes of page cache memory.", &Usage::cache},
    {"container_memory_swap", "gauge", "Container swap usage in bytes.", &Usage::swap},
    {"container_oom_events_total", "counter", "Count of out of memory events observed for the container",
     &Usage::oom_kills},
    {"container_processes", "gauge", "Number of processes running inside the container.", &Usage::processes},
};

struct DiskColumn {
  const char *name, *help;
  std::int64_t DiskTraffic::*value;
};
constexpr DiskColumn kDisks[] = {
    {"container_fs_reads_total", "Cumulative count of reads completed", &DiskTraffic::reads},
    {"container_fs_writes_total", "Cumulative count of writes completed", &DiskTraffic::writes},
    {"container_fs_reads_bytes_total", "Cumulative count of bytes read", &DiskTraffic::read_bytes},
    {"container_fs_writes_bytes_total", "Cumulative count of bytes written", &DiskTraffic::written_bytes}};

struct TrafficColumn {
  const char *name, *help;
  std::int64_t Traffic::*value;
};
constexpr TrafficColumn kTraffic[] = {{"bytes", "bytes", &Traffic::bytes},
                                      {"packets", "packets", &Traffic::packets},
                                      {"packets_dropped", "packets dropped", &Traffic::dropped},
                                      {"errors", "errors encountered", &Traffic::errors}};

// A cgroup: the machine's own, a pod's, or a container's.
struct Group {
  std::string labels;
  const Usage* usage;
  rt::WallTime started_at;
  std::span<const InterfaceUsage> interfaces = {};  // a container uses those of its pod
};

std::string labels_of(std::string_view container, std::string_view id, std::string_view image,
                      std::string_view name, const PodUsage& pod) {
  return metric_label("container", container) + "," + metric_label("id", id) + "," +
         metric_label("image", image) + "," + metric_label("name", name) + "," + of_pod(pod);
}

std::vector<Group> groups_of(const Sample& sample) {
  std::vector<Group> out{{labels_of("", "/", "", "", PodUsage()), &sample.node.usage, sample.node.booted_at,
                          sample.node.interfaces}};
  for (const auto& pod : sample.pods) {
    out.push_back({labels_of("", pod.cgroup, "", "", pod), &pod.usage, pod.started_at, pod.interfaces});
    for (const auto& container : pod.containers) {
      const auto image = sample.images.find(container.image_id);
      const std::string& image_name = image == sample.images.end() ? container.image_id : image->second;
      out.push_back({labels_of(container.name, container.cgroup, image_name, container.id, pod),
                     &container.usage, container.started_at});
    }
  }
  return out;
}

void add_traffic(const std::vector<Group>& groups, rt::WallTime at, std::string& out) {
  for (const auto& [direction, sent] : {std::pair<const char*, bool>{"receive", false}, {"transmit", true}}) {
    for (const auto& column : kTraffic) {
      const std::string name = fmt::format("container_network_{}_{}_total", direction, column.name);
      const std::string help =
          fmt::format("Cumulative count of {} {}", column.help, sent ? "transmitted" : "received");
      Family family(out, name, "counter", c_string(help), at);
      for (const auto& group : groups) {
        for (const auto& item : group.interfaces)
          family.add(metric_label("interface", item.name) + "," + group.labels,
                     (sent ? item.sent : item.received).*column.value);
      }
    }
  }
}

void add_stalls(const std::vector<Group>& groups, rt::WallTime at, std::string& out) {
  for (const auto& [resource, stalls] :
       {std::pair("cpu", &Usage::cpu_stalls), {"memory", &Usage::memory_stalls}, {"io", &Usage::io_stalls}}) {
    for (const auto& [state, tasks, times] :
         {std::tuple("stalled", "all", &Stalls::full), {"waiting", "some", &Stalls::some}}) {
      const std::string help =
          fmt::format("Time in which {} tasks of the container waited for {}.", tasks, resource);
      Family family(out, fmt::format("container_pressure_{}_{}_seconds_total", resource, state), "counter",
                    c_string(help), at);
      for (const auto& group : groups)
        if (const auto& known = group.usage->*stalls)
          family.add(group.labels, ((*known).*times).total_us, kMicro);
    }
  }
}

}  // namespace

std::string cadvisor_metrics(const Sample& sample, int cores) {
  std::string out;
  const auto groups = groups_of(sample);
  for (const auto& column : kColumns) {
    const bool is_setting = std::string_view(column.name).starts_with("container_spec_");
    Family family(out, column.name, column.type, column.help,
                  is_setting ? std::nullopt : std::optional(sample.at));
    for (const auto& group : groups)
      family.add(column.labels + group.labels, group.usage->*column.value, column.scale);
  }
  for (const auto& column : kDisks) {
    Family family(out, column.name, "counter", column.help, sample.at);
    for (const auto& group : groups)
      for (const auto& disk : group.usage->disks)
        family.add(metric_label("device", disk.device) + "," + group.labels, disk.*column.value);
  }
  Family started(out, "container_start_time_seconds", "gauge",
                 "Start time of the container since unix epoch in seconds.", std::nullopt);
  for (const auto& group : groups) started.add(group.labels, millis(group.started_at), kMilli);
  Family seen(out, "container_last_seen", "gauge", "Last time a container was seen by the exporter",
              sample.at);
  for (const auto& group : groups) seen.add(group.labels, rt::unix_seconds(sample.at));
  const auto& files = sample.node.files;
  const std::string root = metric_label("device", files.device) + "," + groups.front().labels;
  Family(out, "container_fs_limit_bytes", "gauge",
         "Number of bytes that can be consumed by the container on this filesystem.", sample.at)
      .add(root, files.capacity);
  Family(out, "container_fs_usage_bytes", "gauge",
         "Number of bytes that are consumed by the container on this filesystem.", sample.at)
      .add(root, files.used);
  add_traffic(groups, sample.at, out);
  add_stalls(groups, sample.at, out);
  Family(out, "machine_cpu_cores", "gauge", "Number of logical CPU cores.", std::nullopt).add("", cores);
  Family(out, "machine_memory_bytes", "gauge", "Amount of memory installed on the machine.", std::nullopt)
      .add("", sample.node.memory_total);
  return out;
}

}  // namespace mk::kubelet
