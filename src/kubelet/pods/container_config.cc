#include "pods/container_config.h"

#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "cpus/cpu_assignments.h"
#include "devices/device_plugins.h"
#include "dra/dynamic_resources.h"
#include "files/plain_file.h"
#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "pods/actions.h"
#include "pods/app_armor.h"
#include "pods/applied_resources.h"
#include "pods/shutdown_plan.h"
#include "pods/sysctls.h"
#include "runtime/mount_points.h"
#include "runtime/users.h"
#include "status/container_status.h"
#include "volumes/etc_files.h"

namespace mk::kubelet {

namespace {

constexpr const char* kDefaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

// A security setting of the container, else of the pod.
const Json* setting(const Json& pod, const Json& container, std::string_view field) {
  if (const Json* own = api::find(container, "securityContext." + std::string(field))) return own;
  return api::find(pod, "spec.securityContext." + std::string(field));
}

std::optional<std::int64_t> number(const Json* value) {
  if (value == nullptr || !value->is_number()) return std::nullopt;
  return value->to_number<std::int64_t>();
}

std::string seccomp_of(const Json& pod, const Json& container) {
  const Json* profile = setting(pod, container, "seccompProfile");
  if (profile == nullptr) return "";
  const auto type = api::str(*profile, "type");
  if (type == "RuntimeDefault") return "RuntimeDefault";
  if (type == "Localhost") return "Localhost:" + std::string(api::str(*profile, "localhostProfile"));
  return "";
}

// A path that stays in the folder it starts from.
bool is_below(std::string_view path) {
  const auto parts = split(path, '/');
  return !path.empty() && !path.starts_with('/') &&
         std::find(parts.begin(), parts.end(), "..") == parts.end();
}

void set_image_user(SecurityContext& out, const std::string& user) {
  const auto colon = user.find(':');
  const auto uid = parse_int(std::string_view(user).substr(0, colon));
  if (!uid) {
    out.run_as_user_name = user;
    return;
  }
  out.run_as_user = uid;
  if (colon != std::string::npos && !out.run_as_group)
    out.run_as_group = parse_int(std::string_view(user).substr(colon + 1));
}

Variables split_variables(const std::vector<std::string>& lines) {
  Variables out;
  for (const auto& line : lines)
    if (const auto mark = line.find('='); mark != std::string::npos)
      out[line.substr(0, mark)] = line.substr(mark + 1);
  return out;
}

// An empty file that the container may write whatever user it runs as.
Result<void> make_termination_file(const std::string& path) {
  MK_TRY(make_dirs(path.substr(0, path.rfind('/'))));
  return write_plain_file(path, "", 0666);
}

rt::Task<Result<std::map<std::string, api::Object>>> read_references(Context& context, api::Object pod,
                                                                     const Json& container) {
  std::map<std::string, api::Object> out;
  for (const auto& reference : referenced_objects(container)) {
    const auto slash = reference.find('/');
    const bool secret = reference.compare(0, slash, "secrets") == 0;
    const api::Key key(std::string(pod.ns()), reference.substr(slash + 1));
    auto object =
        co_await context.client.get(secret ? api::resources::kSecrets : api::resources::kConfigMaps, key);
    if (object.ok())
      out[reference] =
          object->with([&](Json& json) { json.as_object()["kind"] = secret ? "Secret" : "ConfigMap"; });
    else if (!object.error().is(Reason::kNotFound))
      co_return std::move(object).error();
  }
  co_return out;
}

// What earlier containers of the pod have left in its volumes for this one's environment.
rt::Task<Result<std::map<std::string, std::string>>> read_env_files(Context& context,
                                                                    const PodVolumes& volumes,
                                                                    const Json& container) {
  std::map<std::string, std::string> out;
  ByteBudget budget("the files of the container's fileKeyRef variables", 64);
  for (const Json& variable : api::list(container, "env")) {
    const Json* ref = api::find(variable, "valueFrom.fileKeyRef");
    if (ref == nullptr) continue;
    const std::string volume(api::str(*ref, "volumeName")), path(api::str(*ref, "path"));
    if (out.contains(volume + "/" + path)) continue;
    auto read = [root = volumes.place(volume), path]() -> Result<std::string> {
      if (root.empty()) return std::string();
      return read_in_root(root, path);
    };
    auto content = co_await context.pool.run(std::move(read));
    if (!content.ok()) co_return std::move(content).error().wrap("fileKeyRef of volume \"" + volume + "\"");
    MK_CO_TRY(budget.take(content->size()));
    out[volume + "/" + path] = std::move(*content);
  }
  co_return out;
}

std::vector<PortMapping> mapped_ports(const Json& pod) {
  std::vector<PortMapping> out;
  for (const auto& container : all_containers(pod)) {
    for (const Json& port : api::list(*container.spec, "ports")) {
      const auto host_port = static_cast<int>(api::num(port, "hostPort"));
      if (host_port == 0) continue;
      out.push_back({to_lower(api::str(port, "protocol", "TCP")), std::string(api::str(port, "hostIP")),
                     host_port, static_cast<int>(api::num(port, "containerPort"))});
    }
  }
  return out;
}

void apply_basics(ContainerConfig& out, const Json& pod, const Json& spec, const ImageInfo& image,
                  const PodContext& context) {
  out.image_id = image.id;
  out.working_dir = std::string(api::str(spec, "workingDir", image.working_dir));
  out.stdin = api::flag(spec, "stdin");
  out.stdin_once = api::flag(spec, "stdinOnce");
  out.tty = api::flag(spec, "tty");
  out.resources = applied_container_resources(context, pod, spec);
  out.oom_score_adj = oom_score_adj(pod, spec, context.capacity);
  out.annotations[kImageNameAnnotation] = api::str(spec, "image");
  if (context.cpus != nullptr &&
      !context.cpus->exclusive(std::string(api::str(pod, "metadata.uid")), out.name).empty())
    out.annotations[kExclusiveCpusAnnotation] = out.resources.cpus;
  const auto signal = signal_number(api::str(spec, "lifecycle.stopSignal", image.stop_signal));
  if (signal != 0) out.stop_signal = signal;
}

}  // namespace

namespace {

// By which tools know a pod's sandbox and containers.
std::map<std::string, std::string> standard_labels(const Json& pod) {
  return {{"io.kubernetes.pod.name", std::string(api::str(pod, "metadata.name"))},
          {"io.kubernetes.pod.namespace", std::string(api::str(pod, "metadata.namespace"))},
          {"io.kubernetes.pod.uid", std::string(api::str(pod, "metadata.uid"))}};
}

}  // namespace

int signal_number(std::string_view name) {
  // The numbers from 1 to 31 are the same on all architectures that mk runs on.
  constexpr std::string_view kNames =
      "hup int quit ill trap abrt bus fpe kill usr1 segv usr2 pipe alrm term stkflt chld cont stop tstp ttin "
      "ttou urg xcpu xfsz vtalrm prof winch io pwr sys";
  constexpr int kFirstRealTime = 34, kLastRealTime = 64;
  const std::string lower = to_lower(name);
  name = std::string_view(lower).substr(lower.starts_with("sig") ? 3 : 0);
  name = name == "iot" ? "abrt" : name == "cld" ? "chld" : name == "poll" ? "io" : name;
  const auto names = split(kNames, ' ');
  std::int64_t number = parse_int(lower).value_or(0);
  if (const auto found = std::find(names.begin(), names.end(), name); found != names.end())
    number = found - names.begin() + 1;
  else if (name == "rtmin" || name == "rtmax")
    number = name == "rtmin" ? kFirstRealTime : kLastRealTime;
  else if (name.starts_with("rtmin+") || name.starts_with("rtmax-"))
    if (const auto offset = parse_int(name.substr(6)); offset && *offset > 0 && *offset <= 15)
      number = name[5] == '+' ? kFirstRealTime + *offset : kLastRealTime - *offset;
  return number >= 1 && number <= kLastRealTime ? static_cast<int>(number) : 0;
}

Result<SecurityContext> make_security_context(const Json& pod, const Json& container,
                                              const ImageInfo& image) {
  SecurityContext out;
  out.run_as_user = number(setting(pod, container, "runAsUser"));
  out.run_as_group = number(setting(pod, container, "runAsGroup"));
  if (!out.run_as_user && !image.user.empty()) set_image_user(out, image.user);
  MK_TRY(check_id("user", out.run_as_user.value_or(0)));
  const Json* non_root = setting(pod, container, "runAsNonRoot");
  if (non_root != nullptr && non_root->is_bool() && non_root->get_bool()) {
    const auto name = api::str(container, "name");
    if (!out.run_as_user && !out.run_as_user_name.empty())
      return Error(Reason::kInvalid, fmt::format("container has runAsNonRoot and image has non-numeric user "
                                                 "({}), cannot verify user is non-root "
                                                 "(pod: \"{}\", container: {})",
                                                 image.user, full_name(pod), name));
    if (out.run_as_user.value_or(0) == 0)
      return Error(
          Reason::kInvalid,
          fmt::format("container has runAsNonRoot and image will run as root (pod: \"{}\", container: {})",
                      full_name(pod), name));
  }
  for (const Json& group : api::list(pod, "spec.securityContext.supplementalGroups"))
    out.supplemental_groups.push_back(number(&group).value_or(0));
  if (const auto group = number(api::find(pod, "spec.securityContext.fsGroup")))
    out.supplemental_groups.push_back(*group);
  out.only_these_groups = api::str(pod, "spec.securityContext.supplementalGroupsPolicy") == "Strict";
  out.privileged = api::flag(container, "securityContext.privileged");
  out.read_only_root = api::flag(container, "securityContext.readOnlyRootFilesystem");
  out.no_new_privileges = !api::flag(container, "securityContext.allowPrivilegeEscalation", true);
  for (const Json& capability : api::list(container, "securityContext.capabilities.add"))
    out.add_capabilities.push_back(text_of(&capability));
  for (const Json& capability : api::list(container, "securityContext.capabilities.drop"))
    out.drop_capabilities.push_back(text_of(&capability));
  out.seccomp = out.privileged ? "" : seccomp_of(pod, container);
  // Empty lists stand for the runtime's default masks, and "-" for none.
  if (api::str(container, "securityContext.procMount") == "Unmasked" &&
      !api::flag(pod, "spec.hostUsers", true))
    out.masked_paths = out.readonly_paths = {"-"};
  return out;
}

SandboxConfig make_sandbox_config(const Json& pod, const KubeletOptions& options) {
  SandboxConfig out;
  out.pod_uid = std::string(api::str(pod, "metadata.uid"));
  out.pod_ns = std::string(api::str(pod, "metadata.namespace"));
  out.pod_name = std::string(api::str(pod, "metadata.name"));
  out.hostname = pod_hostname(pod, options);
  if (api::flag(pod, "spec.setHostnameAsFQDN") && !api::str(pod, "spec.subdomain").empty())
    out.hostname = fmt::format("{}.{}.{}.svc.{}", out.hostname, api::str(pod, "spec.subdomain"), out.pod_ns,
                               options.cluster_domain);
  out.host_network = host_network(pod);
  if (!out.host_network) out.ports = mapped_ports(pod);
  out.host_pid = api::flag(pod, "spec.hostPID");
  out.host_ipc = api::flag(pod, "spec.hostIPC");
  out.share_processes = api::flag(pod, "spec.shareProcessNamespace");
  for (const Json& sysctl : api::list(pod, "spec.securityContext.sysctls"))
    out.sysctls[sysctl_name(api::str(sysctl, "name"))] = std::string(api::str(sysctl, "value"));
  out.cgroup_parent = pod_cgroup(pod);
  out.resources = pod_resources(pod);
  for (const auto& label : api::object(pod, "metadata.labels"))
    out.labels[std::string(label.key())] = text_of(&label.value());
  out.labels.merge(standard_labels(pod));
  for (const auto& annotation : api::object(pod, "metadata.annotations"))
    out.annotations[std::string(annotation.key())] = text_of(&annotation.value());
  return out;
}

namespace {

// What device plugins have for the container; its own variables come first.
void add_devices(ContainerConfig& out, const PodContext& context, const api::Object& pod,
                 const Variables& variables) {
  const Allotment* given =
      context.devices == nullptr ? nullptr : context.devices->given(std::string(pod.uid()), out.name);
  if (given == nullptr) return;
  for (const auto& [name, value] : given->env)
    if (variables.count(name) == 0) out.env.push_back(name + "=" + value);
  out.mounts.insert(out.mounts.end(), given->mounts.begin(), given->mounts.end());
  out.devices.insert(out.devices.end(), given->devices.begin(), given->devices.end());
  out.annotations.insert(given->annotations.begin(), given->annotations.end());
  out.cdi_devices.insert(out.cdi_devices.end(), given->cdi_devices.begin(), given->cdi_devices.end());
}

}  // namespace

rt::Task<Result<ContainerConfig>> make_container_config(PodContext& context, PodVolumes& volumes,
                                                        api::Object pod, std::string container,
                                                        std::uint32_t attempt, ImageInfo image,
                                                        std::vector<std::string> pod_ips) {
  const Json* spec = find_container_spec(pod.json(), container);
  MK_ASSERT(spec != nullptr);
  ContainerConfig out;
  out.name = container;
  out.attempt = attempt;
  apply_basics(out, pod.json(), *spec, image, context);
  MK_CO_ASSIGN(out.security, make_security_context(pod.json(), *spec, image));
  for (const std::int64_t group : volumes.groups()) out.security.supplemental_groups.push_back(group);
  if (context.seccomp_default && !out.security.privileged &&
      setting(pod.json(), *spec, "seccompProfile") == nullptr)
    out.security.seccomp = "RuntimeDefault";
  if (!api::object(pod.json(), "spec.securityContext.seLinuxOptions").empty() ||
      !api::object(*spec, "securityContext.seLinuxOptions").empty())
    context.events.pod(pod.json(), "Warning", "SELinuxOptionsIgnored",
                       "seLinuxOptions are not applied, because mk runs containers without SELinux labels; "
                       "confine the container with seccompProfile or appArmorProfile",
                       container);
  if (const std::string local = "Localhost:"; out.security.seccomp.starts_with(local)) {
    const auto path = std::string_view(out.security.seccomp).substr(local.size());
    if (!is_below(path))
      co_return Error(Reason::kInvalid, "seccomp profile \"" + std::string(path) +
                                            "\" is not below the kubelet's seccomp folder");
    out.security.seccomp.insert(local.size(), context.options.data_dir + "/seccomp/");
  }
  MK_CO_ASSIGN(
      out.security.app_armor,
      co_await app_armor_profile(context.pool, asked_app_armor(pod.json(), *spec), out.security.privileged));
  out.labels = standard_labels(pod.json());
  out.labels["io.kubernetes.container.name"] = container;
  out.annotations.merge(shutdown_annotations(pod.json(), *spec, pod_ips.empty() ? "" : pod_ips.front()));
  EnvironmentInputs inputs;
  inputs.downward = DownwardInputs{&pod.json(), context.allocatable, context.options.node_ips, pod_ips};
  inputs.services = context.services.all();
  inputs.image = split_variables(image.env);
  MK_CO_ASSIGN(inputs.objects, co_await read_references(context, pod, *spec));
  MK_CO_ASSIGN(inputs.files, co_await read_env_files(context, volumes, *spec));
  MK_CO_ASSIGN(Variables variables, make_environment(*spec, inputs));
  variables.emplace("PATH", kDefaultPath);
  variables.emplace("HOSTNAME", pod_hostname(pod.json(), context.options));
  for (const auto& [name, value] : variables) out.env.push_back(name + "=" + value);
  MK_CO_ASSIGN(out.argv, make_argv(*spec, image, variables));
  if (out.argv.empty())
    co_return Error(Reason::kInvalid, "no command specified: neither the container nor its image names one");
  MK_CO_ASSIGN(out.mounts, co_await volumes.container_mounts(pod, container, std::move(pod_ips), variables));
  MK_CO_ASSIGN(out.devices, volumes.container_devices(*spec));
  if (context.claims != nullptr) {
    MK_CO_ASSIGN(out.cdi_devices, context.claims->cdi_devices(pod, *spec));
  }
  add_devices(out, context, pod, variables);
  const std::string termination = volumes.paths().termination(container, attempt);
  out.log_path = volumes.paths().log(container, attempt);
  auto prepare = [termination, log = out.log_path]() -> Result<void> {
    MK_TRY(make_termination_file(termination));
    return make_dirs(log.substr(0, log.rfind('/')));
  };
  MK_CO_TRY(co_await context.pool.run(std::move(prepare)));
  out.mounts.emplace_back(
      termination, std::string(api::str(*spec, "terminationMessagePath", "/dev/termination-log")), false);
  for (Mount& mount : out.mounts)
    if (!mount.container_path.starts_with('/')) mount.container_path.insert(0, "/");
  MK_CO_TRY(check_mount_point(out.mounts.back().container_path, termination));
  co_return out;
}

}  // namespace mk::kubelet
