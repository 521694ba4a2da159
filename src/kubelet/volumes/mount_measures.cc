#include "volumes/mount_measures.h"

#include <chrono>

#include "mk/base/strings.h"

namespace mk::kubelet {
namespace {

constexpr double kStorageSeconds[] = {0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600};
constexpr Metric kStorage{"storage_operation_duration_seconds", "histogram", "Storage operation duration",
                          kStorageSeconds};

}  // namespace

void measure_mount(MetricSet& metrics, std::string_view plugin, rt::Duration took, bool done) {
  const std::string labels =
      metric_label("migrated", "false") + "," + metric_label("operation_name", "volume_mount") + "," +
      metric_label("status", done ? "success" : "fail-unknown") + "," + metric_label("volume_plugin", plugin);
  metrics.observe(kStorage, labels, std::chrono::duration<double>(took).count());
}

std::string volume_plugin(corev1::Volume volume) {
  std::string_view source;
  for (const auto& [field, value] : api::Map<api::Value>(volume.as_value()))
    if (field != "name") source = field;
  if (source == "persistentVolumeClaim") return "kubernetes.io/persistent-claim";
  if (source == "emptyDir") return "kubernetes.io/empty-dir";
  if (source == "hostPath") return "kubernetes.io/host-path";
  if (source == "downwardAPI") return "kubernetes.io/downward-api";
  return "kubernetes.io/" + to_lower(source);
}

}  // namespace mk::kubelet
