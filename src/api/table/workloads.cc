#include <fmt/format.h>

#include "mk/base/strings.h"
#include "schema/time_text.h"
#include "table/cells.h"

namespace mk::api {
namespace {

const Json& template_spec(const Json& object) {
  static const Json none = JsonObject();
  const auto* spec = find(object, "spec.template.spec");
  return spec ? *spec : none;
}

void wide_containers(const Json& object, JsonArray& out) {
  out.emplace_back(container_names(template_spec(object)));
  out.emplace_back(container_images(template_spec(object)));
}

void deployment(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  out.emplace_back(object_name(row));
  out.emplace_back(fmt::format("{}/{}", num(o, "status.readyReplicas"), num(o, "spec.replicas", 1)));
  out.emplace_back(num(o, "status.updatedReplicas"));
  out.emplace_back(num(o, "status.availableReplicas"));
  out.emplace_back(age_of(row));
  wide_containers(o, out);
  out.emplace_back(selector_text(find(o, "spec.selector")));
}

void replica_counts(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  out.emplace_back(object_name(row));
  out.emplace_back(num(o, "spec.replicas", 1));
  out.emplace_back(num(o, "status.replicas"));
  out.emplace_back(num(o, "status.readyReplicas"));
  out.emplace_back(age_of(row));
  wide_containers(o, out);
}

void replica_set(const RowContext& row, JsonArray& out) {
  replica_counts(row, out);
  out.emplace_back(selector_text(find(row.object, "spec.selector")));
}

void replication_controller(const RowContext& row, JsonArray& out) {
  replica_counts(row, out);
  out.emplace_back(labels_text(object(row.object, "spec.selector")));
}

void daemon_set(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  out.emplace_back(object_name(row));
  for (const std::string_view field :
       {"status.desiredNumberScheduled", "status.currentNumberScheduled", "status.numberReady",
        "status.updatedNumberScheduled", "status.numberAvailable"}) {
    out.emplace_back(num(o, field));
  }
  out.emplace_back(labels_text(object(o, "spec.template.spec.nodeSelector")));
  out.emplace_back(age_of(row));
  wide_containers(o, out);
  out.emplace_back(selector_text(find(o, "spec.selector")));
}

void stateful_set(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  out.emplace_back(object_name(row));
  out.emplace_back(fmt::format("{}/{}", num(o, "status.readyReplicas"), num(o, "spec.replicas", 1)));
  out.emplace_back(age_of(row));
  wide_containers(o, out);
}

std::string job_status(const Json& job) {
  const auto has = [&](std::string_view type) {
    for (const auto& condition : list(job, "status.conditions")) {
      if (str(condition, "type") == type && str(condition, "status") == "True") return true;
    }
    return false;
  };
  if (has("Complete")) return "Complete";
  if (has("Failed")) return "Failed";
  if (find(job, "metadata.deletionTimestamp")) return "Terminating";
  if (has("Suspended")) return "Suspended";
  if (has("FailureTarget")) return "FailureTarget";
  return has("SuccessCriteriaMet") ? "SuccessCriteriaMet" : "Running";
}

std::string job_completions(const Json& job) {
  const auto succeeded = num(job, "status.succeeded");
  if (find(job, "spec.completions")) return fmt::format("{}/{}", succeeded, num(job, "spec.completions"));
  const auto parallelism = num(job, "spec.parallelism");
  return parallelism > 1 ? fmt::format("{}/1 of {}", succeeded, parallelism) : fmt::format("{}/1", succeeded);
}

std::string job_duration(const Json& job, std::int64_t now_seconds) {
  const auto start = parse_time(str(job, "status.startTime"));
  if (!start) return "";
  const auto end = parse_time(str(job, "status.completionTime"));
  return human_duration((end ? end->seconds : now_seconds) - start->seconds);
}

void job(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  out.emplace_back(object_name(row));
  out.emplace_back(job_status(o));
  out.emplace_back(job_completions(o));
  out.emplace_back(job_duration(o, row.now_seconds));
  out.emplace_back(age_of(row));
  wide_containers(o, out);
  out.emplace_back(selector_text(find(o, "spec.selector")));
}

void cron_job(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  static const Json none = JsonObject();
  const auto last = str(o, "status.lastScheduleTime");
  const auto* spec = find(o, "spec.jobTemplate.spec.template.spec");
  out.emplace_back(object_name(row));
  out.emplace_back(str(o, "spec.schedule"));
  out.emplace_back(or_none(str(o, "spec.timeZone")));
  out.emplace_back(flag(o, "spec.suspend") ? "True" : "False");
  out.emplace_back(list(o, "status.active").size());
  out.emplace_back(last.empty() ? "<none>" : age(last, row.now_seconds));
  out.emplace_back(age_of(row));
  out.emplace_back(container_names(spec ? *spec : none));
  out.emplace_back(container_images(spec ? *spec : none));
  out.emplace_back(selector_text(find(o, "spec.jobTemplate.spec.selector")));
}

void controller_revision(const RowContext& row, JsonArray& out) {
  const auto* owner = controller_of(row.object);
  std::string controller = "<none>";
  if (owner) {
    const auto gvk = parse_gvk(str(*owner, "apiVersion"), str(*owner, "kind"));
    controller = to_lower(gvk.kind) + (gvk.group.empty() ? "" : "." + gvk.group) + "/" +
                 std::string(str(*owner, "name"));
  }
  out.emplace_back(object_name(row));
  out.emplace_back(controller);
  out.emplace_back(num(row.object, "revision"));
  out.emplace_back(age_of(row));
}

}  // namespace

void add_workload_printers(std::vector<Printer>& out) {
  const Column containers = text_column("Containers", 1), images = text_column("Images", 1),
               selector = text_column("Selector", 1);
  out.push_back({"apps",
                 "Deployment",
                 {name_column(), text_column("Ready"), text_column("Up-to-date"), text_column("Available"),
                  age_column(), containers, images, selector},
                 deployment});
  const std::vector<Column> replicas = {name_column(),   number("Desired"), number("Current"),
                                        number("Ready"), age_column(),      containers,
                                        images,          selector};
  out.push_back({"apps", "ReplicaSet", replicas, replica_set});
  out.push_back({"", "ReplicationController", replicas, replication_controller});
  out.push_back(
      {"apps",
       "DaemonSet",
       {name_column(), number("Desired"), number("Current"), number("Ready"), number("Up-to-date"),
        number("Available"), text_column("Node Selector"), age_column(), containers, images, selector},
       daemon_set});
  out.push_back({"apps",
                 "StatefulSet",
                 {name_column(), text_column("Ready"), age_column(), containers, images},
                 stateful_set});
  out.push_back({"batch",
                 "Job",
                 {name_column(), text_column("Status"), text_column("Completions"), text_column("Duration"),
                  age_column(), containers, images, selector},
                 job});
  out.push_back({"batch",
                 "CronJob",
                 {name_column(), text_column("Schedule"), text_column("Timezone"), boolean_column("Suspend"),
                  number("Active"), text_column("Last Schedule"), age_column(), containers, images, selector},
                 cron_job});
  out.push_back({"apps",
                 "ControllerRevision",
                 {name_column(), text_column("Controller"), text_column("Revision"), age_column()},
                 controller_revision});
}

}  // namespace mk::api
