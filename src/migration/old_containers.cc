#include "old_containers.h"

#include <algorithm>

#include "bolt.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::migration {
namespace {

std::map<int, std::string> cgroups_of_pod_processes() {
  std::map<int, std::string> out;
  for (const auto& name : names_in("/proc")) {
    const auto pid = static_cast<int>(parse_int(name).value_or(0));
    std::string cgroups = pid > 0 ? read_file("/proc/" + name + "/cgroup").value_or("") : "";
    if (cgroups.find("kubepods") != std::string::npos && is_process_alive(pid)) out[pid] = std::move(cgroups);
  }
  return out;
}

// A field of /proc/PID/stat behind the name, numbered as in proc(5).
std::string stat_field(int pid, std::size_t number) {
  const std::string stat = read_file("/proc/" + std::to_string(pid) + "/stat").value_or("");
  const auto fields = split(std::string_view(stat).substr(std::min(stat.rfind(')'), stat.size())), ' ');
  return number - 2 < fields.size() ? std::string(fields[number - 2]) : "";
}

}  // namespace

bool is_process_alive(int pid) {
  const std::string state = stat_field(pid, 3);
  return !state.empty() && state != "Z";
}

// ".../podUID/ID" with the cgroupfs driver, ".../kubepods-podU_I_D.slice/docker-ID.scope" with systemd's.
std::string container_in_cgroups(const std::string& cgroups, const std::string& pod_uid) {
  constexpr std::size_t kIdLength = 64;
  for (const std::string& parent :
       {"/pod" + pod_uid + "/", "-pod" + replace_all(pod_uid, "-", "_") + ".slice"}) {
    const auto at = cgroups.find(parent);
    if (at == std::string::npos) continue;
    std::string_view name = std::string_view(cgroups).substr(at + parent.size());
    name = name.substr(0, name.find_first_of("./\n", 1));
    if (name.size() >= kIdLength && name.find("conmon") == std::string_view::npos)
      return std::string(name.substr(name.size() - kIdLength));
  }
  return "";
}

std::vector<OldPod> find_old_pods(const K3s& k3s, const api::JsonArray& objects) {
  std::map<std::string, api::Json> known;
  for (const auto& uid : names_in(k3s.root + k3s.kubelet_dir + "/pods")) known[uid] = nullptr;
  for (const auto& pod : objects) {
    // A static pod runs under another uid than its mirror pod has.
    const auto* mirror = api::object(pod, "metadata.annotations").if_contains("kubernetes.io/config.mirror");
    known[std::string(mirror != nullptr && mirror->is_string() ? std::string_view(mirror->get_string())
                                                               : api::str(pod, "metadata.uid"))] = pod;
  }
  const auto processes = cgroups_of_pod_processes();
  std::vector<OldPod> out;
  for (auto& [uid, object] : known) {
    OldPod pod{uid, std::move(object), {}};
    for (const auto& [pid, cgroups] : processes) pod.containers.insert(container_in_cgroups(cgroups, uid));
    pod.containers.erase("");
    if (!pod.containers.empty()) out.push_back(std::move(pod));
  }
  return out;
}

std::vector<int> container_processes(const std::string& pod_uid, const std::string& id) {
  constexpr std::size_t kStartTime = 22;
  std::set<std::pair<std::int64_t, int>> by_age;
  for (const auto& [pid, cgroups] : cgroups_of_pod_processes())
    if (container_in_cgroups(cgroups, pod_uid) == id)
      if (const auto started = parse_int(stat_field(pid, kStartTime))) by_age.emplace(*started, pid);
  std::vector<int> out;
  out.reserve(by_age.size());
  for (const auto& [started, pid] : by_age) out.push_back(pid);
  return out;
}

std::string recorded_stop_signal(const K3s& k3s, const std::string& id) {
  std::string record =
      read_file(k3s.root + "/var/lib/docker/containers/" + id + "/config.v2.json").value_or("");
  const auto collect = [&record](std::string_view, std::string_view value, bool) {
    record += value;
    return ok();
  };
  for (const std::string& root : {k3s.data_dir + "/agent/containerd", k3s.root + "/var/lib/containerd"})
    if (const auto file = Bolt::open(root + "/io.containerd.metadata.v1.bolt/meta.db"); file.ok())
      (void)(*file)->each_at({"v1", "k8s.io", "containers", id, "extensions"}, collect);
  constexpr std::string_view kField = R"("StopSignal":")";  // both records hold compact JSON
  const auto at = record.rfind(kField);
  if (at == std::string::npos) return "";
  record.erase(0, at + kField.size());
  return record.substr(0, record.find('"'));
}

std::vector<std::string> exec_prefix(const K3s& k3s, const std::string& id) {
  const std::string bundled = k3s.data_dir + "/data/current/bin/runc";
  for (const std::string root :
       {"/run/containerd/runc/k8s.io", "/run/docker/runtime-runc/moby", "/run/runc", "/run/crun"}) {
    if (file_exists(root + "/" + id + "/status")) return {"crun", "--root", root, "exec", id};
    if (file_exists(root + "/" + id + "/state.json"))
      return {!k3s.external_runtime && file_exists(bundled) ? bundled : "runc", "--root", root, "exec", id};
  }
  return {};
}

}  // namespace mk::migration
