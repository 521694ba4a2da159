#include "containers/records.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/host/fs.h"
#include "names/runtime.h"
#include "supervisor/protocol.h"

namespace mk::runtime {
namespace {

std::int64_t to_number(rt::WallTime time) {
  return time.time_since_epoch().count();
}
rt::WallTime to_time(std::int64_t nanoseconds) {
  return rt::WallTime(rt::Duration(nanoseconds));
}

Result<api::Json> load(const std::string& path) {
  MK_ASSIGN(const std::string text, read_file(path));
  return api::parse_json(text, own_data());
}

api::Json texts(const std::map<std::string, std::string>& values) {
  api::JsonObject out;
  for (const auto& [name, value] : values) out[name] = api::text(value);
  return out;
}
std::map<std::string, std::string> texts(const api::Json& json, std::string_view field) {
  std::map<std::string, std::string> out;
  for (const auto& item : api::object(json, field))
    if (item.value().is_string()) out[std::string(item.key())] = std::string(item.value().get_string());
  return out;
}

// The records of earlier releases do not name the runtime, but the supervisor's command line does. The folder
// tells the supervisor from a process that has reused its pid.
std::string runtime_of_supervisor(const SandboxRecord& sandbox) {
  constexpr std::string_view kFlag = "--runc=";
  const std::string line = read_file("/proc/" + std::to_string(sandbox.supervisor) + "/cmdline").value_or("");
  const auto words = split(line, '\0');
  if (std::ranges::find(words, "--folder=" + sandbox.folder) == words.end()) return "";
  for (const auto word : words)
    if (word.starts_with(kFlag)) return std::string(word.substr(kFlag.size()));
  return "";
}

}  // namespace

std::shared_ptr<DiskGrant> new_grant(const SandboxRecord& sandbox) {
  return std::make_shared<DiskGrant>(real_path(sandbox.folder), Reserve::kStore, "the pod's state",
                                     namespace_account(sandbox.status.pod_ns));
}

std::int64_t record_bytes(const std::map<std::string, std::string>& labels,
                          const std::map<std::string, std::string>& annotations) {
  return std::ssize(api::to_json(texts(labels))) + std::ssize(api::to_json(texts(annotations))) + (8 << 10);
}

Result<void> save(const SandboxRecord& sandbox) {
  api::JsonObject out, sysctls;
  out["id"] = sandbox.status.id;
  out["uid"] = sandbox.config.pod_uid;
  out["namespace"] = sandbox.config.pod_ns;
  out["name"] = sandbox.config.pod_name;
  out["attempt"] = sandbox.status.attempt;
  out["created"] = to_number(sandbox.status.created_at);
  api::JsonArray ips;
  for (const auto& ip : sandbox.status.ips) ips.emplace_back(ip);
  out["ips"] = std::move(ips);
  out["hostname"] = sandbox.config.hostname;
  out["hostNetwork"] = sandbox.config.host_network;
  out["hostPid"] = sandbox.config.host_pid;
  out["hostIpc"] = sandbox.config.host_ipc;
  out["sharePid"] = sandbox.config.share_processes;
  out["firstUser"] = sandbox.config.first_user;
  out["handler"] = sandbox.config.handler;
  out["runtime"] = sandbox.runtime;
  out["level"] = sandbox.level;
  out["labels"] = texts(sandbox.config.labels);
  out["annotations"] = texts(sandbox.config.annotations);
  out["cgroup"] = sandbox.config.cgroup_parent;
  out["supervisor"] = sandbox.supervisor;
  out["pidNamespace"] = sandbox.pid_namespace;
  out["networked"] = sandbox.networked;
  api::JsonArray ports;
  for (const auto& port : sandbox.config.ports)
    ports.push_back(api::JsonObject{{"protocol", api::text(port.protocol)},
                                    {"hostIp", api::text(port.host_ip)},
                                    {"hostPort", port.host_port},
                                    {"port", port.container_port}});
  out["ports"] = std::move(ports);
  return replace_file(sandbox.folder + "/sandbox.json", api::to_json(out));
}

Result<SandboxRecord> load_sandbox(const std::string& folder) {
  MK_ASSIGN(const api::Json json, load(folder + "/sandbox.json"));
  SandboxRecord out;
  out.folder = folder;
  auto& status = out.status;
  auto& config = out.config;
  status.id = api::str(json, "id");
  config.pod_uid = status.pod_uid = api::str(json, "uid");
  config.pod_ns = status.pod_ns = api::str(json, "namespace");
  config.pod_name = status.pod_name = api::str(json, "name");
  status.attempt = static_cast<std::uint32_t>(api::num(json, "attempt"));
  status.created_at = to_time(api::num(json, "created"));
  for (const auto& ip : api::list(json, "ips"))
    if (ip.is_string()) status.ips.emplace_back(ip.get_string());
  config.hostname = api::str(json, "hostname");
  config.host_network = api::flag(json, "hostNetwork");
  config.host_pid = api::flag(json, "hostPid");
  config.host_ipc = api::flag(json, "hostIpc");
  config.share_processes = api::flag(json, "sharePid");
  config.first_user = api::num(json, "firstUser");
  config.handler = status.handler = api::str(json, "handler");
  config.labels = status.labels = texts(json, "labels");
  config.annotations = status.annotations = texts(json, "annotations");
  config.cgroup_parent = api::str(json, "cgroup");
  for (const auto& port : api::list(json, "ports"))
    config.ports.push_back({std::string(api::str(port, "protocol")), std::string(api::str(port, "hostIp")),
                            static_cast<int>(api::num(port, "hostPort")),
                            static_cast<int>(api::num(port, "port"))});
  out.supervisor = static_cast<int>(api::num(json, "supervisor"));
  out.pid_namespace = static_cast<int>(api::num(json, "pidNamespace"));
  out.networked = api::flag(json, "networked");
  out.runtime = api::str(json, "runtime");
  if (out.runtime.empty()) out.runtime = runtime_of_supervisor(out);
  out.level = api::str(json, "level");
  if (status.id.empty() || config.cgroup_parent.empty())
    return Error(Reason::kInvalid, folder + ": no sandbox record");
  return out;
}

Result<void> save(const SandboxRecord& sandbox, const ContainerRecord& container) {
  const auto& status = container.status;
  api::JsonObject out;
  out["id"] = status.id;
  out["sandbox"] = status.sandbox_id;
  out["uid"] = status.pod_uid;
  out["name"] = status.name;
  out["image"] = status.image_id;
  out["attempt"] = status.attempt;
  out["created"] = to_number(status.created_at);
  out["log"] = status.log_path;
  out["labels"] = texts(status.labels);
  out["annotations"] = texts(status.annotations);
  out["user"] = status.uid;
  out["group"] = status.gid;
  api::JsonArray groups;
  for (const auto group : status.groups) groups.emplace_back(group);
  out["groups"] = std::move(groups);
  out["deniedDevices"] = api::texts(status.denied_devices);
  out["awaitsPostStart"] = status.awaits_post_start;
  out["cgroup"] = container.cgroup;
  out["level"] = container.level;
  out["tty"] = container.tty;
  out["stdin"] = container.has_stdin;
  out["stopSignal"] = container.stop_signal;
  return replace_file(sandbox.folder + "/containers/" + status.id + "/container.json", api::to_json(out));
}

Result<std::shared_ptr<ContainerRecord>> load_container(const std::string& folder) {
  MK_ASSIGN(const api::Json json, load(folder + "/container.json"));
  auto out = std::make_shared<ContainerRecord>();
  auto& status = out->status;
  status.id = api::str(json, "id");
  status.sandbox_id = api::str(json, "sandbox");
  status.pod_uid = api::str(json, "uid");
  status.name = api::str(json, "name");
  status.image_id = api::str(json, "image");
  status.attempt = static_cast<std::uint32_t>(api::num(json, "attempt"));
  status.created_at = to_time(api::num(json, "created"));
  status.log_path = api::str(json, "log");
  status.labels = texts(json, "labels");
  status.annotations = texts(json, "annotations");
  status.uid = api::num(json, "user");
  status.gid = api::num(json, "group");
  for (const api::Json& group : api::list(json, "groups"))
    if (group.is_number()) status.groups.push_back(group.to_number<std::int64_t>());
  status.denied_devices = api::strings(json, "deniedDevices");
  status.awaits_post_start = api::flag(json, "awaitsPostStart");
  out->cgroup = api::str(json, "cgroup");
  out->level = api::str(json, "level");
  out->tty = api::flag(json, "tty");
  out->has_stdin = api::flag(json, "stdin");
  out->stop_signal = static_cast<int>(api::num(json, "stopSignal", 15));
  if (status.id.empty()) return Error(Reason::kInvalid, folder + ": no container record");
  return out;
}

bool read_exit_record(const std::string& folder, ContainerStatus& status) {
  const auto text = read_file(folder + "/" + supervisor::kExitName);
  if (!text.ok()) return false;
  const auto fields = split(trim(*text), ' ');
  if (fields.size() != 5) return false;
  status.state = ContainerState::kExited;
  status.exit_code = static_cast<int>(parse_int(fields[0]).value_or(255));
  status.signal = static_cast<int>(parse_int(fields[1]).value_or(0));
  status.oom_killed = fields[2] == "1";
  status.started_at = to_time(parse_int(fields[3]).value_or(0));
  status.finished_at = to_time(parse_int(fields[4]).value_or(0));
  return true;
}

std::size_t charged_bytes(const std::vector<std::string>& texts) {
  std::size_t bytes = texts.size() * sizeof(std::string);
  for (const std::string& text : texts)
    for (const unsigned char c : text) bytes += c < ' ' ? 6 : c == '"' || c == '\\' ? 2 : 1;
  return bytes < kLargeConfiguration ? 0 : bytes;
}

}  // namespace mk::runtime
