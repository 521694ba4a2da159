#include "settings/unsupported.h"

#include <algorithm>
#include <string>

namespace mk::kubelet {
namespace {

// Kubernetes' other flags; with a "*" behind it: all that begin so. Who has one of these in his configuration
// loses a detail, not the node.
constexpr std::string_view kNotThere[] = {"application-metrics-count-limit",
                                          "authentication-*",
                                          "authorization-*",
                                          "bootstrap-kubeconfig",
                                          "cert-dir",
                                          "cgroup-root",
                                          "cgroups-per-qos",
                                          "client-ca-file",
                                          "cloud-*",
                                          "container-hints",
                                          "containerd",
                                          "contention-profiling",
                                          "cpu-cfs-quota-period",
                                          "cpu-manager-reconcile-period",
                                          "enable-*",
                                          "exit-on-lock-contention",
                                          "experimental-*",
                                          "feature-gates",
                                          "file-check-frequency",
                                          "hairpin-mode",
                                          "healthz-*",
                                          "http-check-frequency",
                                          "image-service-endpoint",
                                          "keep-terminated-pod-volumes",
                                          "kernel-memcg-notification",
                                          "kube-api-content-type",
                                          "kube-reserved-cgroup",
                                          "kubeconfig",
                                          "kubelet-cgroups",
                                          "local-storage-capacity-isolation",
                                          "lock-file",
                                          "log-*",
                                          "logging-format",
                                          "manifest-url*",
                                          "max-open-files",
                                          "maximum-dead-containers*",
                                          "minimum-container-ttl-duration",
                                          "node-status-max-images",
                                          "oom-score-adj",
                                          "pod-cidr",
                                          "pod-infra-container-image",
                                          "pods-per-core",
                                          "provider-id",
                                          "qos-reserved",
                                          "register-*",
                                          "reserved-memory",
                                          "root-dir",
                                          "rotate-server-certificates",
                                          "runonce",
                                          "runtime-cgroups",
                                          "sync-frequency",
                                          "system-cgroups",
                                          "system-reserved-cgroup",
                                          "tls-cert-file",
                                          "tls-curve-preferences",
                                          "tls-private-key-file",
                                          "topology-*",
                                          "vmodule",
                                          "volume-*"};

bool is_called(std::string_view pattern, std::string_view name) {
  return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1)) : name == pattern;
}

// The other fields of kubelet.config.k8s.io/v1beta1, to tell them from typing errors.
constexpr std::string_view kUnsupportedFields =
    " cgroupRoot cgroupsPerQOS configMapAndSecretChangeDetectionStrategy containerLogMaxWorkers"
    " containerLogMonitorInterval containerRuntimeEndpoint contentType cpuCFSQuotaPeriod"
    " cpuManagerReconcilePeriod enableContentionProfiling"
    " enableControllerAttachDetach enableDebugFlagsHandler enableProfilingHandler"
    " eventBurst eventRecordQPS failCgroupV1 featureGates fileCheckFrequency"
    " hairpinMode healthzBindAddress healthzPort httpCheckFrequency imageServiceEndpoint"
    " iptablesDropBit iptablesMasqueradeBit kernelMemcgNotification kubeAPIBurst kubeAPIQPS"
    " kubeReservedCgroup kubeletCgroups localStorageCapacityIsolation logging makeIPTablesUtilChains"
    " maxOpenFiles maxParallelImagePulls memoryManagerPolicy memoryReservationPolicy"
    " memoryThrottlingFactor nodeLeaseDurationSeconds nodeStatusMaxImages nodeStatusReportFrequency"
    " oomScoreAdj podCIDR podLogsDir podsPerCore preloadedImagesVerificationAllowlist providerID"
    " qosReserved registerNode registerWithTaints registryBurst registryPullQPS reservedMemory"
    " rotateCertificates runOnce runtimeRequestTimeout serializeImagePulls"
    " serverTLSBootstrap showHiddenMetricsForVersion staticPodURL staticPodURLHeader syncFrequency"
    " systemCgroups systemReservedCgroup tlsCertFile tlsPrivateKeyFile topologyManagerPolicy"
    " topologyManagerPolicyOptions topologyManagerScope tracing userNamespaces volumePluginDir"
    " volumeStatsAggPeriod authentication.webhook.cacheTTL authentication.x509 authorization.webhook ";

}  // namespace

bool is_unsupported_flag(std::string_view name) {
  return std::ranges::any_of(kNotThere,
                             [name](std::string_view pattern) { return is_called(pattern, name); });
}

bool is_unsupported_field(std::string_view name) {
  return kUnsupportedFields.find(" " + std::string(name) + " ") != std::string_view::npos;
}

}  // namespace mk::kubelet
