#include "advice.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/views/appsv1.h"
#include "mk/base/strings.h"
#include "rules.h"

namespace mk::doctor {
namespace {

void add_replacements(const api::Json& value, const std::string& path, const Replacement& wanted,
                      api::JsonArray& out) {
  const auto ends_path = [&path](const std::string& field) { return path.ends_with(field); };
  if (std::ranges::any_of(wanted.fields, ends_path) && value == wanted.from) {
    out.push_back(patch_operation("test", path, wanted.from));
    out.push_back(patch_operation("replace", path, wanted.to));
  } else if (value.is_object()) {
    for (const auto& [key, member] : value.get_object())
      add_replacements(member, path + "/" + replace_all(std::string(key), "/", "~1"), wanted, out);
  } else if (value.is_array()) {
    const bool chooses =
        !wanted.within.empty() && (to_lower(path).ends_with("containers") || path.ends_with("/volumes"));
    for (std::size_t i = 0; i < value.get_array().size(); ++i)
      if (const api::Json& each = value.get_array()[i]; !chooses || api::str(each, "name") == wanted.within)
        add_replacements(each, fmt::format("{}/{}", path, i), wanted, out);
  }
}

// Pods and Jobs cannot change, and a ReplicaSet does not replace its pods.
bool takes_patches(const Object& object) {
  constexpr std::string_view kFixed[] = {"Pod", "Job", "ReplicaSet", "ReplicationController"};
  return !api::controller_of(api::metadata_of(object)) && std::ranges::count(kFixed, object.kind()) == 0 &&
         !is_oversized(object);
}

Advice advice_with(Advice::Steps steps, Effect effect) {
  return effect.kind == Advice::Kind::kRepair ? Advice::repair(std::move(steps), effect.text)
                                              : Advice::decision(std::move(steps), effect.text);
}

// These volumes end with their pod, so a step that replaces the pod is no repair.
void mind_pod_volumes(corev1::PodSpec spec, Advice& advice) {
  if (!spec.volumes().find_if([](corev1::Volume each) { return each.empty_dir() || each.ephemeral(); }))
    return;
  advice.kind = Advice::Kind::kDecision;
  advice.comment += "; a pod that is replaced loses the data of its emptyDir and ephemeral volumes";
}

AdviceStep delete_revision(const Object& pod) {
  const std::string_view revision = pod.label("controller-revision-hash");
  AdviceStep out =
      kubectl_in(pod.ns(), "delete pod")
          .with("--field-selector metadata.name={} -l controller-revision-hash={}", {pod.name(), revision});
  out.request = {"DELETE",
                 fmt::format("/api/v1/namespaces/{}/pods?fieldSelector=metadata.name%3D{}&labelSelector="
                             "controller-revision-hash%3D{}",
                             url_encode(pod.ns()), url_encode(pod.name()), url_encode(revision)),
                 ""};
  return out;
}

bool is_rollout_held(const Object& workload) {
  if (workload.kind() == "Deployment") return api::appsv1::Deployment(workload).spec().paused();
  return workload.kind() == "StatefulSet" &&
         api::appsv1::StatefulSet(workload).spec().update_strategy().rolling_update().partition().value_or(
             0) > 0;
}

Advice patch_advice(const Object& object, const Object& target, api::JsonArray operations, Effect effect) {
  Advice::Steps steps{patch(target, std::move(operations))};
  // A StatefulSet waits for its failing pod forever.
  if (object.kind() == "Pod" && target.kind() == "StatefulSet") steps.push_back(delete_revision(object));
  Advice out = advice_with(std::move(steps), effect);
  if (target.kind() == "CronJob") {
    out.comment += ", from the next Job on";
  } else if (const auto pods = template_of(target)) {
    out.comment += ", and replaces the pods";
    mind_pod_volumes(pods.spec(), out);
    if (is_rollout_held(target)) {
      out.kind = Advice::Kind::kDecision;
      out.comment += " after you have resumed their paused or partitioned rollout";
    }
  }
  return out;
}

}  // namespace

Finding finding_about(const Cluster& cluster, const Object& object, const FindingReason& reason,
                      Explanation why, std::string_view cited) {
  Finding out(cluster.subject_of(object), reason, std::move(why.what), std::move(why.advice));
  out.cited_reason = excerpt(cited);
  out.output = std::move(why.output);
  return out;
}

AdviceStep kubectl_in(std::string_view ns, const char* words) {
  const AdviceStep out = AdviceStep::on_cluster("mk kubectl").with(words);
  return ns.empty() ? out : out.with("-n {}", {ns});
}

AdviceStep kubectl(const char* verb, std::string_view kind, const api::Json& object) {
  return kubectl_in(api::str(object, "metadata.namespace"), verb)
      .with("{}/{}", {kind, api::str(object, "metadata.name")});
}

AdviceStep kubectl(const char* verb, const Object& object) {
  std::string kind = object.kind() == "PersistentVolumeClaim" ? "pvc" : to_lower(object.kind());
  const std::string_view group = between(object.api_version(), "", "/");
  const auto is_its_list = [&object](const Collection& each) {
    return each.api_version == object.api_version();
  };
  if (std::ranges::none_of(collections(), is_its_list)) kind += fmt::format(".{}", group);
  return kubectl_in(object.ns(), verb).with("{}/{}", {kind, object.name()});
}

Advice inspect(AdviceStep step, const char* comment) {
  return Advice::next_step(std::move(step), comment);
}

Advice inspect(const char* cluster_command, const char* comment) {
  return inspect(AdviceStep::on_cluster(cluster_command), comment);
}

Advice inspect_on(std::string machine, const char* command, const char* comment) {
  return inspect(AdviceStep::on_machine(command), comment).on(std::move(machine));
}

Advice describe(const Object& object) {
  return inspect(kubectl("describe", object));
}

Advice decide(AdviceStep step, const char* condition) {
  return Advice::decision({std::move(step)}, condition);
}

api::Json patch_operation(const char* op, std::string_view path, api::Json value) {
  return api::JsonObject{{"op", op}, {"path", api::text(path)}, {"value", std::move(value)}};
}

AdviceStep patch(const Object& object, api::JsonArray operations) {
  if (!object.uid().empty())
    operations.insert(operations.begin(), patch_operation("test", "/metadata/uid", api::text(object.uid())));
  const std::string body = api::to_json(operations);
  AdviceStep out = kubectl("patch", object).with("--type json -p {}", {body});
  for (const Collection& each : collections())
    if (each.api_version == object.api_version() && each.kind == object.kind() && each.field_selector.empty())
      out.request = {"PATCH", each.path(object.ns()) + "/" + url_encode(object.name()), body};
  return out;
}

std::optional<Advice> replace_value(const Cluster& cluster, const Object& object,
                                    const Replacement& replacement, Effect effect) {
  const Object& target = workload_of(cluster, object);
  if (!takes_patches(target)) return std::nullopt;
  api::JsonArray operations;
  add_replacements(target.part("spec"), "/spec", replacement, operations);
  if (operations.empty()) return std::nullopt;
  return patch_advice(object, target, std::move(operations), effect);
}

std::optional<Advice> add_to_pod_spec(const Cluster& cluster, const Object& pod, std::string_view path,
                                      api::Json value, Effect effect) {
  const Object& target = workload_of(cluster, pod);
  if (!template_of(target) || !takes_patches(target)) return std::nullopt;
  const char* spec =
      target.kind() == "CronJob" ? "/spec/jobTemplate/spec/template/spec" : "/spec/template/spec";
  api::JsonArray operations;
  operations.push_back(patch_operation("test", "/metadata/generation", target.part("metadata.generation")));
  operations.push_back(patch_operation("add", fmt::format("{}{}", spec, path), std::move(value)));
  return patch_advice(pod, target, std::move(operations), effect);
}

Advice replace_pod(const Object& pod, Effect effect) {
  Advice out = advice_with({delete_revision(pod)}, effect);
  mind_pod_volumes(corev1::Pod(pod).spec(), out);
  return out;
}

Explanation explain_missing(const Cluster& cluster, const Object& referrer, std::string_view collection,
                            std::string_view name, std::vector<std::string> fields) {
  const Collection& list = *std::ranges::find(collections(), collection, &Collection::name);
  const std::string_view ns = list.kind.ends_with("Class") ? "" : referrer.ns();
  Explanation out{
      fmt::format("the {} {} does not exist{}", list.kind, excerpt(name),
                  what_exists_instead(cluster, collection, ns, name)),
      inspect(kubectl("get -o yaml", workload_of(cluster, referrer)), "shows where the name is used")};
  const Names present = names_in(cluster, collection, ns);
  if (const auto meant = intended_name(name, present); !meant.empty())
    out.advice = replace_value(cluster, referrer, {std::move(fields), api::text(name), api::text(meant)},
                               conditional("if that one was meant: corrects the name"))
                     .value_or(out.advice);
  return out;
}

}  // namespace mk::doctor
