#include "pods/container_config.h"

#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "cpus/cpu_assignments.h"
#include "devices/device_plugins.h"
#include "devices/host_devices.h"
#include "dra/dynamic_resources.h"
#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/finding.h"
#include "mk/base/memory_charge.h"
#include "mk/base/strings.h"
#include "mk/host/plain_file.h"
#include "mk/runtime/mount_points.h"
#include "mk/runtime/users.h"
#include "pods/actions.h"
#include "pods/app_armor.h"
#include "pods/applied_resources.h"
#include "pods/as_docker.h"
#include "pods/shutdown_plan.h"
#include "pods/sysctls.h"
#include "status/container_status.h"
#include "volumes/etc_files.h"

namespace mk::kubelet {

namespace {

constexpr const char* kDefaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

// The container's, else the pod's.
corev1::SeccompProfile seccomp_profile(corev1::Pod pod, corev1::Container container) {
  const auto own = container.security_context().seccomp_profile();
  return own ? own : pod.spec().security_context().seccomp_profile();
}

std::string seccomp_of(corev1::Pod pod, corev1::Container container) {
  const auto profile = seccomp_profile(pod, container);
  if (profile.type() == corev1::SeccompProfileType::kRuntimeDefault) return "RuntimeDefault";
  if (profile.type() == corev1::SeccompProfileType::kLocalhost)
    return "Localhost:" + std::string(profile.localhost_profile());
  return "";
}

// A container's options replace the pod's, except that a container without a level keeps the pod's level.
SeLinuxOptions selinux_options(corev1::Pod pod, corev1::Container container) {
  const auto own = container.security_context().se_linux_options();
  const auto common = pod.spec().security_context().se_linux_options();
  const auto chosen = has_fields(own) ? own : common;
  return {std::string(chosen.user()), std::string(chosen.role()), std::string(chosen.type()),
          std::string(non_empty_or(chosen.level(), common.level()))};
}

void report_ignored_selinux_options(PodContext& context, corev1::Pod pod, corev1::Container container) {
  if (context.runtime.labels_containers) return;
  if (!has_fields(pod.spec().security_context().se_linux_options()) &&
      !has_fields(container.security_context().se_linux_options()))
    return;
  const auto cause = non_empty_or(context.runtime.selinux_ignored, "the node runs without --selinux");
  context.events.pod(pod, "Warning", "SELinuxOptionsIgnored",
                     fmt::format("seLinuxOptions are not applied, because {}", cause),
                     std::string(container.name()));
}

void report_unknown_capabilities(PodContext& context, corev1::Pod pod, const ContainerConfig& container) {
  if (const auto unknown = runtime::unknown_capabilities(container.security); !unknown.empty())
    context.events.pod(pod, "Warning", "CapabilityIgnored",
                       "Linux has no such capability; check its spelling: " + excerpt(join(unknown, ", ")),
                       container.name);
}

void report_ignored_bandwidth(PodContext& context, corev1::Pod pod) {
  if (context.runtime.has_network_plugins) return;
  for (const char* key : {"kubernetes.io/ingress-bandwidth", "kubernetes.io/egress-bandwidth"})
    if (pod.metadata().annotations().contains(key) &&
        !context.runtime.network->added_plugins().limits_bandwidth)
      context.events.pod(
          pod, "Warning", "AnnotationIgnored",
          fmt::format("{} has no effect, because mk's own pod network limits no bandwidth", key));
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

// What a container's variables take while its configuration is made. Other pods make theirs during each wait.
class EnvironmentMemory {
 public:
  explicit EnvironmentMemory(std::string_view ns)
      : charge_(MemoryUse::kWork, "the pods of " + namespace_account(ns)) {}

  Result<void> add(std::size_t bytes) {
    constexpr std::size_t kExempt = 256 << 10;
    bytes_ += bytes;
    return bytes_ <= kExempt ? ok() : charge_.resize(bytes_);
  }

 private:
  MemoryCharge charge_;
  std::size_t bytes_ = 0;
};

rt::Task<Result<std::map<std::string, api::Object>>> read_references(Context& context, api::Object pod,
                                                                     corev1::Container container,
                                                                     EnvironmentMemory& memory) {
  std::map<std::string, api::Object> out;
  for (const auto& reference : referenced_objects(container)) {
    const auto slash = reference.find('/');
    const bool secret = reference.compare(0, slash, "secrets") == 0;
    const api::Key key(std::string(pod.ns()), reference.substr(slash + 1));
    auto object =
        co_await context.client.get(secret ? api::resources::kSecrets : api::resources::kConfigMaps, key);
    if (object.ok()) MK_CO_TRY(memory.add(object->bytes().size()));
    if (object.ok())
      out[reference] = with_kind(*object, secret);
    else if (!object.error().is(Reason::kNotFound))
      co_return std::move(object).error();
  }
  co_return out;
}

// What earlier containers of the pod have left in its volumes for this one's environment.
rt::Task<Result<std::map<std::string, std::string>>> read_env_files(Context& context,
                                                                    const PodVolumes& volumes,
                                                                    corev1::Container container,
                                                                    EnvironmentMemory& memory) {
  std::map<std::string, std::string> out;
  ByteBudget budget("the files of the container's fileKeyRef variables", 64);
  for (const auto variable : container.env()) {
    const auto ref = variable.value_from().file_key_ref();
    if (!ref) continue;
    const std::string volume(ref.volume_name()), path(ref.path());
    if (out.contains(volume + "/" + path)) continue;
    auto read = [root = volumes.place(volume), path]() -> Result<std::string> {
      if (root.empty()) return std::string();
      return read_in_root(root, path);
    };
    auto content = co_await context.pool.run(std::move(read));
    if (!content.ok()) co_return std::move(content).error().wrap("fileKeyRef of volume \"" + volume + "\"");
    MK_CO_TRY(budget.take(content->size()));
    MK_CO_TRY(memory.add(content->size()));
    out[volume + "/" + path] = std::move(*content);
  }
  co_return out;
}

std::vector<PortMapping> mapped_ports(corev1::Pod pod) {
  std::vector<PortMapping> out;
  for (const auto& container : all_containers(pod)) {
    for (const auto port : container.spec.ports()) {
      const auto host_port = static_cast<int>(port.host_port());
      if (host_port == 0) continue;
      out.push_back({to_lower(port.protocol().value_or(corev1::Protocol::kTcp).text()),
                     std::string(port.host_ip()), host_port, static_cast<int>(port.container_port())});
    }
  }
  return out;
}

void apply_basics(ContainerConfig& out, corev1::Pod pod, corev1::Container spec, const ImageInfo& image,
                  const PodContext& context) {
  out.image_id = image.id;
  out.working_dir = non_empty_or(spec.working_dir(), image.working_dir);
  out.stdin = spec.stdin_();
  out.stdin_once = spec.stdin_once();
  out.tty = spec.tty();
  out.resources = applied_container_resources(context, pod, spec);
  out.oom_score_adj = oom_score_adj(pod, spec, context.capacity);
  out.annotations[kImageNameAnnotation] = spec.image();
  if (context.cpus != nullptr &&
      !context.cpus->exclusive(std::string(pod.metadata().uid()), out.name).empty())
    out.annotations[kExclusiveCpusAnnotation] = out.resources.cpus;
  const auto signal = signal_number(non_empty_or(spec.lifecycle().stop_signal().text(), image.stop_signal));
  if (signal != 0) out.stop_signal = signal;
}

}  // namespace

namespace {

// By which tools know a pod's sandbox and containers.
std::map<std::string, std::string> standard_labels(corev1::Pod pod) {
  return {{"io.kubernetes.pod.name", std::string(pod.metadata().name())},
          {"io.kubernetes.pod.namespace", std::string(pod.metadata().ns())},
          {"io.kubernetes.pod.uid", std::string(pod.metadata().uid())}};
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

Result<SecurityContext> make_security_context(corev1::Pod pod, corev1::Container container,
                                              const ImageInfo& image) {
  SecurityContext out;
  const auto own = container.security_context();
  const auto common = pod.spec().security_context();
  out.run_as_user = own.run_as_user() ? own.run_as_user() : common.run_as_user();
  out.run_as_group = own.run_as_group() ? own.run_as_group() : common.run_as_group();
  const bool has_own_user = out.run_as_user.has_value();
  if (!has_own_user && !image.user.empty()) set_image_user(out, image.user);
  MK_TRY(check_id("user", out.run_as_user.value_or(0)));
  if (own.run_as_non_root().value_or(common.run_as_non_root().is_true())) {
    const auto name = container.name();
    if (!out.run_as_user && !out.run_as_user_name.empty())
      return Error(Reason::kInvalid, fmt::format("container has runAsNonRoot and image has non-numeric user "
                                                 "({}), cannot verify user is non-root "
                                                 "(pod: \"{}\", container: {})",
                                                 image.user, full_name(pod), name));
    if (out.run_as_user.value_or(0) == 0)
      return Error(Reason::kInvalid,
                   fmt::format("{} (pod: \"{}\", container: {})",
                               has_own_user ? "container's runAsUser breaks non-root policy"
                                            : "container has runAsNonRoot and image will run as root",
                               full_name(pod), name));
  }
  for (const auto group : common.supplemental_groups()) out.supplemental_groups.push_back(group);
  if (const auto group = common.fs_group()) out.supplemental_groups.push_back(*group);
  out.only_these_groups = common.supplemental_groups_policy() == corev1::SupplementalGroupsPolicy::kStrict;
  out.privileged = own.privileged().is_true();
  out.read_only_root = own.read_only_root_filesystem().is_true();
  out.no_new_privileges = own.allow_privilege_escalation().is_false();
  out.add_capabilities = api::to_strings(own.capabilities().add());
  out.drop_capabilities = api::to_strings(own.capabilities().drop());
  out.seccomp = out.privileged ? "" : seccomp_of(pod, container);
  out.selinux = selinux_options(pod, container);
  // Empty lists stand for the runtime's default masks, and "-" for none.
  if (own.proc_mount() == corev1::ProcMountType::kUnmasked && !pod.spec().host_users().value_or(true))
    out.masked_paths = out.readonly_paths = {"-"};
  return out;
}

SandboxConfig make_sandbox_config(corev1::Pod pod, const KubeletOptions& options) {
  SandboxConfig out;
  out.pod_uid = std::string(pod.metadata().uid());
  out.pod_ns = std::string(pod.metadata().ns());
  out.pod_name = std::string(pod.metadata().name());
  out.hostname = kernel_hostname(pod, options);
  out.host_network = host_network(pod);
  if (!out.host_network) out.ports = mapped_ports(pod);
  out.host_pid = pod.spec().host_pid();
  out.host_ipc = pod.spec().host_ipc();
  out.share_processes = pod.spec().share_process_namespace().is_true();
  for (const auto sysctl : pod.spec().security_context().sysctls())
    out.sysctls[sysctl_name(sysctl.name())] = std::string(sysctl.value());
  out.cgroup_parent = pod_cgroup(pod);
  out.resources = pod_resources(pod);
  for (const auto& [key, value] : pod.metadata().labels()) out.labels[std::string(key)] = value;
  out.labels.merge(standard_labels(pod));
  for (const auto& [key, value] : pod.metadata().annotations()) out.annotations[std::string(key)] = value;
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
  MK_CO_ASSIGN(auto as_docker, api::docker::options_of(pod));
  const auto is_it = [&container](corev1::Container each) { return each.name() == container; };
  if (!corev1::Pod(pod).spec().containers().find_if(is_it)) as_docker.reset();
  if (as_docker)
    pod = with_image_volumes(pod, container, context.runtime.images->volumes(image.id), *as_docker);
  if (as_docker && !as_docker->user.empty()) image.user = as_docker->user;
  const auto spec = find_container_spec(pod, container);
  MK_ASSERT(spec);
  ContainerConfig out;
  out.name = container;
  out.attempt = attempt;
  apply_basics(out, pod, spec, image, context);
  MK_CO_ASSIGN(out.security, make_security_context(pod, spec, image));
  for (const std::int64_t group : volumes.groups()) out.security.supplemental_groups.push_back(group);
  out.security.keeps_project_ids = volumes.has_project_quota();
  if (context.seccomp_default && !out.security.privileged && !seccomp_profile(pod, spec))
    out.security.seccomp = "RuntimeDefault";
  report_ignored_selinux_options(context, pod, spec);
  report_unknown_capabilities(context, pod, out);
  if (attempt == 0) report_ignored_bandwidth(context, pod);
  if (const std::string local = "Localhost:"; out.security.seccomp.starts_with(local)) {
    const auto path = std::string_view(out.security.seccomp).substr(local.size());
    if (!is_below(path))
      co_return Error(Reason::kInvalid, "seccomp profile \"" + std::string(path) +
                                            "\" is not below the kubelet's seccomp folder");
    out.security.seccomp.insert(local.size(), context.options.data_dir + "/seccomp/");
  }
  MK_CO_ASSIGN(out.security.app_armor,
               co_await app_armor_profile(context.pool, asked_app_armor(pod, spec), out.security.privileged));
  out.labels = standard_labels(pod);
  out.labels["io.kubernetes.container.name"] = container;
  out.annotations.merge(shutdown_annotations(pod, spec, pod_ips.empty() ? "" : pod_ips.front()));
  EnvironmentMemory memory(pod.ns());
  EnvironmentInputs inputs;
  inputs.downward = DownwardInputs{pod, context.allocatable, context.options.node_ips, pod_ips};
  if (!as_docker) inputs.services = context.services.all();
  MK_CO_ASSIGN(inputs.objects, co_await read_references(context, pod, spec, memory));
  MK_CO_ASSIGN(inputs.files, co_await read_env_files(context, volumes, spec, memory));
  MK_CO_ASSIGN(const Variables variables, make_environment(spec, inputs));
  Variables environment = variables;
  environment.merge(split_variables(image.env));
  environment.emplace("PATH", kDefaultPath);
  environment.emplace("HOSTNAME", kernel_hostname(pod, context.options));
  for (const auto& [name, value] : environment) out.env.push_back(name + "=" + value);
  MK_CO_ASSIGN(out.argv, make_argv(spec, image, variables));
  for (const auto* texts : {&out.env, &out.argv})
    for (const std::string& text : *texts) MK_CO_TRY(memory.add(2 * (sizeof text + text.size())));
  if (out.argv.empty())
    co_return Error(Reason::kInvalid, "no command specified: neither the container nor its image names one");
  MK_CO_ASSIGN(out.mounts, co_await volumes.container_mounts(pod, container, std::move(pod_ips), variables));
  MK_CO_ASSIGN(out.devices, volumes.container_devices(spec));
  if (context.claims != nullptr) {
    MK_CO_ASSIGN(out.cdi_devices, context.claims->cdi_devices(pod, spec));
  }
  add_devices(out, context, pod, environment);
  if (context.host_devices != nullptr) MK_CO_TRY(context.host_devices->add_to(out, std::string(pod.uid())));
  const std::string termination = volumes.paths().termination(container, attempt);
  out.log_path = volumes.paths().log(container, attempt);
  auto prepare = [termination, log = out.log_path]() -> Result<void> {
    MK_TRY(make_termination_file(termination));
    return make_dirs(log.substr(0, log.rfind('/')));
  };
  MK_CO_TRY(co_await context.pool.run(std::move(prepare)));
  out.mounts.emplace_back(
      termination, std::string(non_empty_or(spec.termination_message_path(), "/dev/termination-log")), false);
  out.mounts.back().relabel = true;
  for (Mount& mount : out.mounts) {
    std::string& path = mount.container_path;
    while (path.ends_with('/')) path.pop_back();  // crun mounts no file at such a path
    if (!path.starts_with('/')) path.insert(0, "/");
  }
  MK_CO_TRY(check_mount_point(out.mounts.back().container_path, termination));
  if (as_docker) MK_CO_TRY(apply_docker_options(context, pod, *as_docker, variables, out));
  co_return out;
}

}  // namespace mk::kubelet
