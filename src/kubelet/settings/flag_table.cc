#include "settings/flag_table.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/duration.h"
#include "mk/api/quantity.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"
#include "settings/eviction_settings.h"
#include "settings/resource_settings.h"
#include "settings/shutdown_settings.h"
#include "settings/unsupported.h"

namespace mk::kubelet {
namespace {

Result<int> parse_percent(const std::string& text) {
  const auto number = parse_int(text);
  if (!number || *number < 0 || *number > 100)
    return Error(Reason::kInvalid, fmt::format("\"{}\" is not a number between 0 and 100", text));
  return static_cast<int>(*number);
}

Result<std::vector<std::string>> parse_nameservers(const std::string& text) {
  std::vector<std::string> out;
  for (const auto item : split(text, ',')) {
    if (trim(item).empty()) continue;
    if (!IpAddress::parse(trim(item)))
      return Error(Reason::kInvalid, "\"" + std::string(item) + "\" is not an IP address");
    out.emplace_back(trim(item));
  }
  return out;
}

Result<bool> parse_bool(const std::string& text) {
  if (text == "true" || text == "false") return text == "true";
  return Error(Reason::kInvalid, fmt::format("\"{}\" is neither true nor false", text));
}

template <int least>
Result<int> parse_count(const std::string& text) {
  const auto number = parse_int(text);
  if (!number || *number < least || *number > 1'000'000)
    return Error(Reason::kInvalid, fmt::format("\"{}\" is not a number of at least {}", text, least));
  return static_cast<int>(*number);
}

Result<std::int64_t> parse_log_size(const std::string& text) {
  MK_ASSIGN(const auto quantity, api::Quantity::parse(text));
  if (quantity.value() <= 0)
    return Error(Reason::kInvalid, fmt::format("\"{}\" is not a valid log size", text));
  return quantity.value();
}

Result<std::string> parse_listen_address(const std::string& text) {
  if (!IpAddress::parse(text))
    return Error(Reason::kInvalid, fmt::format("\"{}\" is not an IP address", text));
  return text == "0.0.0.0" || text == "::" ? std::string() : text;
}

Result<std::string> parse_text(const std::string& text) {
  return text;
}

Result<std::vector<std::string>> parse_names(const std::string& text) {
  std::vector<std::string> out;
  for (const auto name : split(text, ','))
    if (!trim(name).empty()) out.emplace_back(trim(name));
  return out;
}

Result<std::chrono::seconds> parse_seconds(const std::string& text) {
  const auto seconds = parse_int(text);
  if (!seconds || *seconds < 0)
    return Error(Reason::kInvalid, fmt::format("\"{}\" is not a number of seconds", text));
  return std::chrono::seconds(*seconds);
}

Result<std::int64_t> parse_pid_limit(const std::string& text) {
  const auto count = parse_int(text);
  if (!count) return Error(Reason::kInvalid, fmt::format("\"{}\" is not a number; -1 is no limit", text));
  return std::max<std::int64_t>(0, *count);
}

Result<rt::Duration> parse_status_period(const std::string& text) {
  MK_ASSIGN(const rt::Duration period, parse_go_duration(text));
  if (period < std::chrono::seconds(1)) return Error(Reason::kInvalid, "the value must be 1s or more");
  return period;
}

Result<rt::Duration> parse_restart_delay(const std::string& text) {
  MK_ASSIGN(const rt::Duration delay, parse_go_duration(text));
  if (delay < std::chrono::seconds(1) || delay > std::chrono::minutes(5))
    return Error(Reason::kInvalid, "the value must be between 1s and 300s");
  return delay;
}

Result<void> read_pull_verification(const GivenFlag& given, KubeletSettings& out) {
  if (given.value == "NeverVerify")
    out.verify_pull_credentials = false;
  else if (!given.value.empty() && given.value != "NeverVerifyPreloadedImages")
    given.ignore(given.value, "mk applies NeverVerifyPreloadedImages, or NeverVerify on request", out);
  return ok();
}

template <auto kRead>
Result<void> read_tls(const GivenFlag& given, KubeletSettings& out) {
  return (out.tls.*kRead)(given.value);
}

template <auto kMember, auto kParse>
Result<void> read_member(const GivenFlag& given, KubeletSettings& out) {
  MK_ASSIGN(out.*kMember, kParse(given.value));
  return ok();
}

// An empty text or list stands for a default that the node's options have.
template <auto kMember>
api::Json report_member(const KubeletSettings& settings) {
  const auto& value = settings.*kMember;
  using Type = std::remove_cvref_t<decltype(value)>;
  if constexpr (std::is_same_v<Type, rt::Duration>)
    return api::text(api::duration_text(value.count()));
  else if constexpr (std::is_same_v<Type, std::chrono::seconds>)
    return value.count();
  else if constexpr (std::is_same_v<Type, std::string>)
    return value.empty() ? api::Json() : api::Json(api::text(value));
  else if constexpr (std::is_same_v<Type, std::vector<std::string>>)
    return value.empty() ? api::Json() : api::Json(api::texts(value));
  else
    return value;
}

// A flag that sets one member.
template <auto kMember, auto kParse>
constexpr KubeletFlag member_flag(std::string_view name, std::string_view field = {},
                                  FieldForm form = FieldForm::kText,
                                  KubeletFlag::Reporter report = report_member<kMember>) {
  return {name, field, form, read_member<kMember, kParse>, report};
}

// A flag without effect.
constexpr KubeletFlag idle_flag(std::string_view name, std::string_view why, std::string_view field = {}) {
  return {.name = name, .field = field, .why_idle = why};
}

// A flag of which one value describes what mk always does.
constexpr KubeletFlag constant_flag(std::string_view name, std::string_view value,
                                    std::string_view field = {}, FieldForm form = FieldForm::kText) {
  return {.name = name,
          .field = field,
          .form = form,
          .why_idle = "this is always mk's behavior",
          .only_value = value};
}

constexpr std::string_view kNoSuchSetting = "mk has no such setting";

// A flag without effect, of which some values ask for protection.
constexpr KubeletFlag protection_flag(std::string_view name, std::string_view field, FieldForm form,
                                      KubeletFlag::Protection advice) {
  return {.name = name, .field = field, .form = form, .why_idle = kNoSuchSetting, .unenforced = advice};
}

bool is_off(std::string_view value) {
  return to_lower(value) == "false" || value == "0";
}

std::string_view without_server(std::string_view value) {
  return is_off(value) ? "remove it, and restrict the kubelet's port with a firewall or address=IP" : "";
}

std::string_view without_handlers(std::string_view value) {
  return is_off(value) ? "remove it, and withhold pods/exec, pods/log, nodes/proxy and nodes/log with RBAC"
                       : "";
}

std::string_view with_curves(std::string_view value) {
  return value.empty() ? "" : "remove it; tls-min-version and tls-cipher-suites are supported";
}

std::string_view with_pull_verification(std::string_view value) {
  return value == "AlwaysVerify" ? "remove it, and enable the admission plugin AlwaysPullImages" : "";
}

constexpr std::string_view kPulls = "mk downloads up to 16 images at a time",
                           kWrites = "requests to the API are not limited",
                           kOwnRuntime = "the runtime is part of mk";

using Set = KubeletSettings;
using Form = FieldForm;

constexpr KubeletFlag kKubeletFlags[] = {
    // Eviction
    {"eviction-hard", "evictionHard", Form::kThresholds, read_hard_thresholds, report_hard_thresholds},
    {"eviction-soft", "evictionSoft", Form::kThresholds, read_soft_thresholds, report_soft_thresholds},
    {"eviction-soft-grace-period", "evictionSoftGracePeriod", Form::kSignals, read_soft_graces,
     report_soft_graces},
    {"eviction-minimum-reclaim", "evictionMinimumReclaim", Form::kSignals, read_reclaims, report_reclaims},
    member_flag<&Set::pressure_transition, parse_go_duration>(
        "eviction-pressure-transition-period", "evictionPressureTransitionPeriod", Form::kZeroIsUnset),
    member_flag<&Set::pod_grace_max, parse_seconds>("eviction-max-pod-grace-period",
                                                    "evictionMaxPodGracePeriod"),

    // Images and logs
    member_flag<&Set::image_gc_high, parse_percent>("image-gc-high-threshold", "imageGCHighThresholdPercent"),
    member_flag<&Set::image_gc_low, parse_percent>("image-gc-low-threshold", "imageGCLowThresholdPercent"),
    member_flag<&Set::image_age_min, parse_go_duration>("minimum-image-ttl-duration", "imageMinimumGCAge",
                                                        Form::kZeroIsUnset),
    member_flag<&Set::image_age_max, parse_go_duration>("image-maximum-gc-age", "imageMaximumGCAge",
                                                        Form::kZeroIsUnset),
    member_flag<&Set::credential_config, parse_text>("image-credential-provider-config"),
    member_flag<&Set::credential_folder, parse_text>("image-credential-provider-bin-dir"),
    {.name = "image-pull-credentials-verification-policy",
     .field = "imagePullCredentialsVerificationPolicy",
     .read = read_pull_verification,
     .unenforced = with_pull_verification},
    member_flag<&Set::log_files, parse_count<2>>("container-log-max-files", "containerLogMaxFiles"),
    member_flag<&Set::log_size, parse_log_size>(
        "container-log-max-size", "containerLogMaxSize", Form::kText,
        [](const Set& set) -> api::Json { return api::text(std::to_string(set.log_size)); }),

    // Resources
    member_flag<&Set::max_pods, parse_count<1>>(
        "max-pods", "maxPods", Form::kZeroIsUnset,
        [](const Set& set) { return set.max_pods > 0 ? api::Json(set.max_pods) : api::Json(); }),
    member_flag<&Set::pod_pids_max, parse_pid_limit>(
        "pod-max-pids", "podPidsLimit", Form::kText,
        [](const Set& set) { return api::Json(set.pod_pids_max > 0 ? set.pod_pids_max : -1); }),
    {"system-reserved", "systemReserved", Form::kResources, read_reservation},
    {"kube-reserved", "kubeReserved", Form::kResources, read_reservation},
    {"reserved-cpus", "reservedSystemCPUs", Form::kText, read_reserved_cpus},
    {"enforce-node-allocatable", "enforceNodeAllocatable", Form::kList, read_enforcement},
    {"cpu-manager-policy", "cpuManagerPolicy", Form::kText, read_cpu_policy,
     [](const Set& set) { return api::Json(set.static_cpus ? "static" : "none"); }},
    {"cpu-manager-policy-options", "cpuManagerPolicyOptions", Form::kOptions, read_cpu_options},
    {"cpu-cfs-quota", "cpuCFSQuota", Form::kSwitch, read_cpu_quota,
     [](const Set& set) { return api::Json(set.resource_policy.cpu_quota); }},
    {"single-process-oom-kill", "singleProcessOOMKill", Form::kSwitch, read_single_process_oom_kill,
     [](const Set& set) { return api::Json(!set.resource_policy.oom_group); }},
    {"memory-swap-behavior", "memorySwap.swapBehavior", Form::kText, read_swap_behavior,
     [](const Set& set) { return api::Json(set.resource_policy.limited_swap ? "LimitedSwap" : "NoSwap"); }},
    member_flag<&Set::fail_on_swap, parse_bool>("fail-swap-on", "failSwapOn", Form::kSwitch),

    // The node and its pods
    member_flag<&Set::status_every, parse_status_period>("node-status-update-frequency",
                                                         "nodeStatusUpdateFrequency", Form::kZeroIsUnset),
    member_flag<&Set::restart_delay_max, parse_restart_delay>(
        "max-container-restart-period", "crashLoopBackOff.maxContainerRestartPeriod", Form::kZeroIsUnset),
    {"shutdown-grace-period", "shutdownGracePeriod", Form::kZeroIsUnset, read_shutdown_period},
    {"shutdown-grace-period-critical-pods", "shutdownGracePeriodCriticalPods", Form::kZeroIsUnset,
     read_critical_shutdown_period},
    {"shutdown-grace-period-by-pod-priority", "shutdownGracePeriodByPodPriority", Form::kPriorities,
     read_shutdown_priorities, report_shutdown_priorities},
    member_flag<&Set::cluster_dns, parse_nameservers>("cluster-dns", "clusterDNS", Form::kList),
    member_flag<&Set::resolv_conf, parse_text>("resolv-conf", "resolvConf"),
    member_flag<&Set::unsafe_sysctls, parse_names>("allowed-unsafe-sysctls", "allowedUnsafeSysctls",
                                                   Form::kList),

    // Protection
    member_flag<&Set::address, parse_listen_address>("address", "address"),
    member_flag<&Set::protect_kernel_defaults, parse_bool>("protect-kernel-defaults", "protectKernelDefaults",
                                                           Form::kSwitch),
    member_flag<&Set::seccomp_default, parse_bool>("seccomp-default", "seccompDefault", Form::kSwitch),
    member_flag<&Set::streaming_idle_timeout, parse_go_duration>(
        "streaming-connection-idle-timeout", "streamingConnectionIdleTimeout", Form::kZeroIsUnset),
    {"tls-min-version", "tlsMinVersion", Form::kText, read_tls<&net::TlsPolicy::read_min_version>},
    {"tls-cipher-suites", "tlsCipherSuites", Form::kList, read_tls<&net::TlsPolicy::read_cipher_suites>},
    member_flag<&Set::system_log_query, parse_bool>("enable-system-log-query", "enableSystemLogQuery",
                                                    Form::kSwitch),
    protection_flag("tls-curve-preferences", "tlsCurvePreferences", Form::kList, with_curves),
    protection_flag("enable-server", "enableServer", Form::kSwitch, without_server),
    protection_flag("enable-debugging-handlers", "enableDebuggingHandlers", Form::kSwitch, without_handlers),
    protection_flag("enable-system-log-handler", "enableSystemLogHandler", Form::kSwitch, without_handlers),
    constant_flag("anonymous-auth", "false", "authentication.anonymous.enabled", Form::kSwitch),
    constant_flag("authentication-token-webhook", "true", "authentication.webhook.enabled", Form::kSwitch),
    constant_flag("authorization-mode", "Webhook", "authorization.mode"),
    constant_flag("read-only-port", "0", "readOnlyPort"),

    // Without effect
    constant_flag("serialize-image-pulls", "false"),
    constant_flag("memory-manager-policy", "None"),
    constant_flag("topology-manager-policy", "none"),
    idle_flag("registry-qps", kPulls),
    idle_flag("registry-burst", kPulls),
    idle_flag("max-parallel-image-pulls", kPulls),
    idle_flag("event-qps", kWrites),
    idle_flag("event-burst", kWrites),
    idle_flag("kube-api-qps", kWrites),
    idle_flag("kube-api-burst", kWrites),
    idle_flag("cgroup-driver", "mk manages its cgroups itself", "cgroupDriver"),
    idle_flag("make-iptables-util-chains", "mk manages its rules itself"),
    idle_flag("runtime-request-timeout", kOwnRuntime),
    idle_flag("container-runtime-endpoint", kOwnRuntime),
    idle_flag("housekeeping-interval", "mk collects statistics on demand"),
    idle_flag("rotate-certificates", "mk renews its certificates itself"),
    idle_flag("v", "mk logs more with --debug"),
    idle_flag("node-labels", "use --node-label"),
    idle_flag("register-with-taints", "use --node-taint"),
    idle_flag("node-ip", "use --node-ip"),
    idle_flag("hostname-override", "use --node-name"),
    idle_flag("cluster-domain", "use --cluster-domain", "clusterDomain"),
    idle_flag("port", "use --kubelet-port", "port"),
    idle_flag("pod-manifest-path",
              "manifests are read in the folder agent/pod-manifests of the data directory", "staticPodPath"),
};

}  // namespace

void GivenFlag::ignore(std::string_view part, std::string_view why, KubeletSettings& out) const {
  out.notes.push_back(fmt::format("kubelet-arg {}={} has no effect: {}", name, part, why));
}

std::span<const KubeletFlag> kubelet_flags() {
  return kKubeletFlags;
}

const KubeletFlag* find_kubelet_flag(std::string_view name) {
  const auto* found = std::ranges::find(kKubeletFlags, name, &KubeletFlag::name);
  return found == std::end(kKubeletFlags) ? nullptr : found;
}

std::string idle_argument(std::string_view name, std::string_view value) {
  const KubeletFlag* flag = find_kubelet_flag(name);
  if (flag == nullptr) return std::string(is_unsupported_flag(name) ? kNoSuchSetting : "");
  if (!flag->only_value.empty() && value != flag->only_value)
    return fmt::format("mk supports {}={} only", name, flag->only_value);
  return std::string(flag->why_idle);
}

std::string_view unenforced_protection(std::string_view name, std::string_view value) {
  const KubeletFlag* flag = find_kubelet_flag(name);
  return flag == nullptr || flag->unenforced == nullptr ? "" : flag->unenforced(value);
}

}  // namespace mk::kubelet
