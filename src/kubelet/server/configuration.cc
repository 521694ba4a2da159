#include "server/configuration.h"

#include <fmt/core.h>

#include "mk/api/duration.h"
#include "settings/settings.h"

namespace mk::kubelet {
namespace {

using api::JsonArray;
using api::JsonObject;

std::string text_of(const Amount& amount) {
  return amount.percent >= 0 ? fmt::format("{}%", amount.percent) : std::to_string(amount.value);
}

void add_thresholds(JsonObject& out, const KubeletSettings& settings) {
  JsonObject hard, soft, graces, reclaims;
  for (const Threshold& threshold : settings.thresholds) {
    const auto signal = to_string(threshold.signal);
    (threshold.soft ? soft : hard)[signal] = text_of(threshold.least);
    if (threshold.soft) graces[signal] = api::duration_text(threshold.grace.count());
    if (threshold.reclaim.value > 0 || threshold.reclaim.percent > 0)
      reclaims[signal] = text_of(threshold.reclaim);
  }
  out["evictionHard"] = std::move(hard);
  if (!soft.empty()) out["evictionSoft"] = std::move(soft);
  if (!graces.empty()) out["evictionSoftGracePeriod"] = std::move(graces);
  if (!reclaims.empty()) out["evictionMinimumReclaim"] = std::move(reclaims);
}

}  // namespace

api::Json configuration_of(const KubeletOptions& options) {
  const KubeletSettings settings = parse_kubelet_arguments(options.arguments).value();
  JsonObject out{
      {"kind", "KubeletConfiguration"},
      {"apiVersion", "kubelet.config.k8s.io/v1beta1"},
      {"address", options.bind_address},
      {"port", options.port},
      {"authentication", {{"anonymous", {{"enabled", false}}}, {"webhook", {{"enabled", true}}}}},
      {"authorization", {{"mode", "Webhook"}}},
      {"cgroupDriver", "cgroupfs"},
      {"clusterDNS", JsonArray(options.cluster_dns.begin(), options.cluster_dns.end())},
      {"clusterDomain", options.cluster_domain},
      {"containerLogMaxFiles", settings.log_files},
      {"containerLogMaxSize", std::to_string(settings.log_size)},
      {"cpuCFSQuota", settings.resource_policy.cpu_quota},
      {"cpuManagerPolicy", settings.static_cpus ? "static" : "none"},
      {"memorySwap", {{"swapBehavior", settings.resource_policy.limited_swap ? "LimitedSwap" : "NoSwap"}}},
      {"singleProcessOOMKill", !settings.resource_policy.oom_group},
      {"evictionMaxPodGracePeriod", settings.pod_grace_max.count()},
      {"evictionPressureTransitionPeriod", api::duration_text(settings.pressure_transition.count())},
      {"failSwapOn", settings.fail_on_swap},
      {"imageGCHighThresholdPercent", settings.image_gc_high},
      {"imageGCLowThresholdPercent", settings.image_gc_low},
      {"imageMinimumGCAge", api::duration_text(settings.image_age_min.count())},
      {"maxPods", settings.max_pods > 0 ? settings.max_pods : options.max_pods},
      {"nodeStatusUpdateFrequency", api::duration_text(settings.status_every.count())},
      {"podPidsLimit", settings.pod_pids_max > 0 ? settings.pod_pids_max : -1},
      {"resolvConf", settings.resolv_conf.empty() ? options.resolv_conf : settings.resolv_conf},
      {"protectKernelDefaults", settings.protect_kernel_defaults},
      {"seccompDefault", settings.seccomp_default},
      {"streamingConnectionIdleTimeout", api::duration_text(settings.streaming_idle_timeout.count())},
      {"staticPodPath", options.static_pods_dir}};
  const auto& sysctls = settings.unsafe_sysctls;
  if (!sysctls.empty()) out["allowedUnsafeSysctls"] = JsonArray(sysctls.begin(), sysctls.end());
  add_thresholds(out, settings);
  return JsonObject{{"kubeletconfig", std::move(out)}};
}

}  // namespace mk::kubelet
