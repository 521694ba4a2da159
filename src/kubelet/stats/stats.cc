#include "stats/stats.h"

#include <fmt/core.h>

#include <set>

#include "stats/family.h"
#include "view/pod_view.h"

namespace mk::kubelet {

namespace {

constexpr auto kApart = std::chrono::seconds(1);

void put(JsonObject& out, const char* name, std::int64_t value) {
  if (value >= 0) out[name] = value;
}

void put_stalls(JsonObject& out, const std::optional<Stalls>& stalls) {
  const auto times = [](const StallTimes& of) {
    return JsonObject{
        {"total", of.total_us}, {"avg10", of.avg10}, {"avg60", of.avg60}, {"avg300", of.avg300}};
  };
  if (stalls) out["psi"] = JsonObject{{"full", times(stalls->full)}, {"some", times(stalls->some)}};
}

Json cpu_json(rt::WallTime at, const Usage& usage, std::int64_t rate) {
  JsonObject out{{"time", text(rt::format_time(at))}};
  put(out, "usageNanoCores", rate);
  put(out, "usageCoreNanoSeconds", usage.cpu_ns);
  put_stalls(out, usage.cpu_stalls);
  return out;
}

Json memory_json(rt::WallTime at, const Usage& usage, std::int64_t available) {
  JsonObject out{{"time", text(rt::format_time(at))}};
  put(out, "availableBytes", available);
  put(out, "usageBytes", usage.memory);
  put(out, "workingSetBytes", usage.working_set);
  put(out, "rssBytes", usage.rss);
  put(out, "pageFaults", usage.page_faults);
  put(out, "majorPageFaults", usage.major_page_faults);
  put_stalls(out, usage.memory_stalls);
  return out;
}

// What the node, a pod and a container have in common.
JsonObject usage_json(rt::WallTime at, rt::WallTime started_at, const Usage& usage, std::int64_t rate,
                      std::int64_t memory_limit) {
  const bool is_limited = memory_limit >= 0 && usage.working_set >= 0;
  const auto available = is_limited ? std::max<std::int64_t>(0, memory_limit - usage.working_set) : -1;
  JsonObject out{{"startTime", text(rt::format_time(started_at))},
                 {"cpu", cpu_json(at, usage, rate)},
                 {"memory", memory_json(at, usage, available)}};
  if (usage.io_stalls) {
    JsonObject io{{"time", text(rt::format_time(at))}};
    put_stalls(io, usage.io_stalls);
    out["io"] = std::move(io);
  }
  if (usage.swap >= 0)
    out["swap"] = JsonObject{{"time", text(rt::format_time(at))}, {"swapUsageBytes", usage.swap}};
  return out;
}

Json files_json(rt::WallTime at, const FileSystemUsage& files, const DiskUse& used) {
  return JsonObject{{"time", text(rt::format_time(at))}, {"availableBytes", files.available},
                    {"capacityBytes", files.capacity},   {"usedBytes", used.bytes},
                    {"inodesFree", files.inodes_free},   {"inodes", files.inodes},
                    {"inodesUsed", used.inodes}};
}

JsonArray volumes_json(rt::WallTime at, const PodUsage& pod, const std::vector<VolumeReport>& volumes) {
  JsonArray out;
  for (const auto& volume : volumes) {
    JsonObject one{{"time", text(rt::format_time(at))}, {"name", text(volume.name)}};
    put(one, "availableBytes", volume.use.available);
    put(one, "capacityBytes", volume.use.capacity);
    put(one, "usedBytes", volume.use.used);
    put(one, "inodes", volume.use.inodes);
    put(one, "inodesFree", volume.use.inodes_free);
    put(one, "inodesUsed", volume.use.inodes_used);
    if (!volume.claim.empty())
      one["pvcRef"] = JsonObject{{"name", text(volume.claim)}, {"namespace", text(pod.ns)}};
    out.push_back(std::move(one));
  }
  return out;
}

// The first interface stands for all if there is no eth0. `all` is not empty.
Json network_json(rt::WallTime at, const std::vector<InterfaceUsage>& all) {
  JsonArray interfaces;
  std::size_t main = 0;
  for (const auto& item : all) {
    if (item.name == "eth0") main = interfaces.size();
    interfaces.push_back(JsonObject{{"name", text(item.name)},
                                    {"rxBytes", item.received.bytes},
                                    {"rxErrors", item.received.errors},
                                    {"txBytes", item.sent.bytes},
                                    {"txErrors", item.sent.errors}});
  }
  JsonObject out = interfaces[main].as_object();
  out["time"] = text(rt::format_time(at));
  out["interfaces"] = std::move(interfaces);
  return out;
}

Json pod_json(const Sample& sample, const CpuRates& rates, const PodUsage& pod) {
  JsonObject out =
      usage_json(sample.at, pod.started_at, pod.usage, rates.nano_cores(pod.uid), pod.usage.memory_limit);
  out["podRef"] = JsonObject{{"name", text(pod.name)}, {"namespace", text(pod.ns)}, {"uid", text(pod.uid)}};
  DiskUse ephemeral;
  const auto count = [&ephemeral](const DiskUse& used) {
    ephemeral = {ephemeral.bytes + used.bytes, ephemeral.inodes + used.inodes};
    return used;
  };
  JsonArray containers;
  for (const auto& container : pod.containers) {
    JsonObject one = usage_json(sample.at, container.started_at, container.usage,
                                rates.nano_cores(container.id), container.usage.memory_limit);
    one["name"] = text(container.name);
    if (const auto files = sample.files.find(container.id); files != sample.files.end()) {
      one["rootfs"] = files_json(sample.at, sample.node.files, count(files->second.rootfs));
      one["logs"] = files_json(sample.at, sample.node.files, count(files->second.logs));
    }
    containers.push_back(std::move(one));
  }
  out["containers"] = std::move(containers);
  if (!pod.interfaces.empty()) out["network"] = network_json(sample.at, pod.interfaces);
  if (const auto volumes = sample.volumes.find(pod.uid); volumes != sample.volumes.end()) {
    out["volume"] = volumes_json(sample.at, pod, volumes->second);
    for (const auto& volume : volumes->second)
      if (volume.is_ephemeral_storage && volume.use.used >= 0)
        count({volume.use.used, volume.use.inodes_used});
    out["ephemeral-storage"] = files_json(sample.at, sample.node.files, ephemeral);
  }
  if (pod.usage.processes >= 0) out["process_stats"] = JsonObject{{"process_count", pod.usage.processes}};
  return out;
}

}  // namespace

void CpuRates::add(const Sample& sample) {
  if (at_ != rt::WallTime() && sample.at - at_ < kApart) return;
  const double seconds = std::chrono::duration<double>(sample.at - at_).count();
  std::map<std::string, std::int64_t> now;
  now[""] = sample.node.usage.cpu_ns;
  for (const auto& pod : sample.pods) {
    now[pod.uid] = pod.usage.cpu_ns;
    for (const auto& container : pod.containers) now[container.id] = container.usage.cpu_ns;
  }
  rates_.clear();
  for (const auto& [id, total] : now) {
    const auto before = last_.find(id);
    if (before != last_.end() && before->second >= 0 && total >= before->second)
      rates_[id] = static_cast<std::int64_t>(static_cast<double>(total - before->second) / seconds);
  }
  last_ = std::move(now);
  at_ = sample.at;
}

std::int64_t CpuRates::nano_cores(const std::string& id) const {
  const auto found = rates_.find(id);
  return found == rates_.end() ? -1 : found->second;
}

Json summary_of(const Sample& sample, const CpuRates& rates, const std::string& node_name) {
  const auto& node = sample.node;
  JsonArray pods;
  for (const auto& pod : sample.pods) pods.push_back(pod_json(sample, rates, pod));
  JsonObject whole =
      usage_json(sample.at, node.booted_at, node.usage, rates.nano_cores(""), node.memory_total);
  whole["nodeName"] = text(node_name);
  if (node.usage.swap >= 0) whole["swap"].as_object()["swapAvailableBytes"] = node.swap_free;
  const Json files =
      files_json(sample.at, node.files,
                 {node.files.capacity - node.files.available, node.files.inodes - node.files.inodes_free});
  whole["fs"] = files;
  whole["runtime"] = JsonObject{{"imageFs", files}, {"containerFs", files}};
  if (!node.interfaces.empty()) whole["network"] = network_json(sample.at, node.interfaces);
  if (node.threads)
    whole["rlimit"] = JsonObject{{"time", text(rt::format_time(sample.at))},
                                 {"maxpid", node.threads->limit},
                                 {"curproc", node.threads->now}};
  return JsonObject{{"node", std::move(whole)}, {"pods", std::move(pods)}};
}

Json only_cpu_and_memory(Json summary) {
  const auto shorten = [](Json& stats) {
    for (const char* field : {"fs", "io", "network", "process_stats", "rlimit", "runtime"})
      stats.as_object().erase(field);
  };
  shorten(summary.at("node"));
  for (Json& pod : summary.at("pods").as_array()) {
    shorten(pod);
    for (Json& container : pod.at("containers").as_array()) shorten(container);
  }
  return summary;
}

std::string resource_metrics(const Sample& sample) {
  std::string out;
  const auto at = sample.at;
  const auto containers = [&](Family family, auto value, double scale) {
    for (const auto& pod : sample.pods)
      for (const auto& container : pod.containers)
        family.add(metric_label("container", container.name) + "," + of_pod(pod), value(container), scale);
  };
  containers(
      Family(out, "container_cpu_usage_seconds_total", "counter",
             "Cumulative cpu time consumed by the container in core-seconds", at),
      [](const ContainerUsage& c) { return c.usage.cpu_ns; }, kNano);
  containers(
      Family(out, "container_memory_working_set_bytes", "gauge",
             "Current working set of the container in bytes", at),
      [](const ContainerUsage& c) { return c.usage.working_set; }, 1);
  containers(
      Family(out, "container_start_time_seconds", "gauge",
             "Start time of the container since unix epoch in seconds", std::nullopt),
      [](const ContainerUsage& c) { return millis(c.started_at); }, kMilli);
  containers(
      Family(out, "container_swap_usage_bytes", "gauge", "Swap in use by the container in bytes", at),
      [](const ContainerUsage& c) { return c.usage.swap; }, 1);
  Family(out, "node_swap_usage_bytes", "gauge", "Swap in use by the node in bytes", at)
      .add("", sample.node.usage.swap);
  Family(out, "node_cpu_usage_seconds_total", "counter",
         "Cumulative cpu time consumed by the node in core-seconds", at)
      .add("", sample.node.usage.cpu_ns, kNano);
  Family(out, "node_memory_working_set_bytes", "gauge", "Current working set of the node in bytes", at)
      .add("", sample.node.usage.working_set);
  Family cpu(out, "pod_cpu_usage_seconds_total", "counter",
             "Cumulative cpu time consumed by the pod in core-seconds", at);
  for (const auto& pod : sample.pods) cpu.add(of_pod(pod), pod.usage.cpu_ns, kNano);
  Family memory(out, "pod_memory_working_set_bytes", "gauge", "Current working set of the pod in bytes", at);
  for (const auto& pod : sample.pods) memory.add(of_pod(pod), pod.usage.working_set);
  Family swap(out, "pod_swap_usage_bytes", "gauge", "Swap in use by the pod in bytes", at);
  for (const auto& pod : sample.pods) swap.add(of_pod(pod), pod.usage.swap);
  out +=
      "# HELP resource_scrape_error 1 if there was an error while getting container metrics, 0 otherwise\n"
      "# TYPE resource_scrape_error gauge\nresource_scrape_error 0\n";
  return out;
}

std::string volume_metrics(const Sample& sample) {
  struct VolumeColumn {
    const char *name, *help;
    std::int64_t VolumeUse::*value;
  };
  constexpr VolumeColumn kVolumes[] = {
      {"capacity_bytes", "Capacity in bytes of the volume", &VolumeUse::capacity},
      {"available_bytes", "Number of available bytes in the volume", &VolumeUse::available},
      {"used_bytes", "Number of used bytes in the volume", &VolumeUse::used},
      {"inodes", "Maximum number of inodes in the volume", &VolumeUse::inodes},
      {"inodes_free", "Number of free inodes in the volume", &VolumeUse::inodes_free},
      {"inodes_used", "Number of used inodes in the volume", &VolumeUse::inodes_used}};
  std::string out;
  for (const auto& column : kVolumes) {
    Family family(out, std::string("kubelet_volume_stats_") + column.name, "gauge", column.help, sample.at);
    std::set<std::string> told;  // several pods may have one claim
    for (const auto& pod : sample.pods)
      if (const auto volumes = sample.volumes.find(pod.uid); volumes != sample.volumes.end())
        for (const auto& volume : volumes->second)
          if (!volume.claim.empty() && told.insert(pod.ns + "/" + volume.claim).second)
            family.add(
                metric_label("namespace", pod.ns) + "," + metric_label("persistentvolumeclaim", volume.claim),
                volume.use.*column.value);
  }
  return out;
}

}  // namespace mk::kubelet
