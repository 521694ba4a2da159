#include <fmt/format.h>

#include "mk/base/strings.h"

#include "pod_causes.h"
#include "rules.h"

namespace mk::doctor {

// Helm's record lacks the error of a removal, and of a chart that could not be fetched or rendered. The Job's
// log has it, also if the Job has succeeded.
void examine_helm_charts(const Cluster& cluster, const Events& warnings, Report& report) {
  for (const Collection* collection : cluster.listed()) {
    if (collection->name != "helmcharts.helm.cattle.io") continue;
    for (const Object& chart : cluster.all(collection->name)) {
      if (!api::condition_holds(chart.json(), "Failed")) continue;
      const api::Json& failed = *api::find_condition(chart.json(), "Failed");
      if (age_of(cluster, api::str(failed, "lastTransitionTime")) <= kPatience) continue;
      // Helm may quote the chart's values.
      Explanation why{"Helm fails", describe(chart), quoted_text(api::str(failed, "message"))};
      const std::string_view cause = api::str(failed, "reason");
      const Object& job = cluster.find("jobs", chart.ns(), api::str(chart.json(), "status.jobName"));
      if (job && report.add_consequence(finding_about(cluster, chart, "HelmFailed", why, cause),
                                        {{cluster.subject_of(job)}}))
        continue;
      for (const Object& pod : cluster.in_namespace("pods", chart.ns())) {
        const auto containers = corev1::Pod(pod).status().container_statuses();
        if (!job || api::controller_of(api::metadata_of(pod)).uid() != job.uid() || containers.empty())
          continue;
        const PodCase examined{cluster, warnings, warnings, pod, containers.front()};
        const std::string_view line = telling_log_line(examined);
        if (line.starts_with("Error: "))
          why = {"Helm fails", inspect(kubectl("logs", job)), "its log says " + quoted_text(line.substr(7))};
        break;
      }
      report.add(finding_about(cluster, chart, "HelmFailed", std::move(why), cause));
    }
  }
}

}  // namespace mk::doctor
