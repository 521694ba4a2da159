#include "mk/api/conditions.h"
#include "mk/api/selector.h"
#include "mk/base/ids.h"
#include "strategies/job_spec.h"
#include "strategies/label_selectors.h"
#include "strategies/strategies.h"
#include "strategies/workload.h"

namespace mk::apiserver {

using api::Json;

namespace {

constexpr std::string_view kControllerUid = "batch.kubernetes.io/controller-uid";
constexpr std::string_view kJobName = "batch.kubernetes.io/job-name";

void default_counts(Json& spec) {
  if (!api::find(spec, "completions") && !api::find(spec, "parallelism")) {
    api::set(spec, "completions", 1);
    api::set(spec, "parallelism", 1);
  }
  default_to(spec, "parallelism", 1);
  // With a limit per index there is none for the whole, unless asked for.
  default_to(spec, "backoffLimit", api::find(spec, "backoffLimitPerIndex") ? Json(INT32_MAX) : Json(6));
}

// A job finds its pods by its uid; so that it can adopt none of another's.
void generate_selector(Json& job) {
  if (api::flag(job, "spec.manualSelector")) return;
  if (api::str(job, "metadata.uid").empty()) api::set(job, "metadata.uid", api::text(new_uid()));
  const auto uid = api::text(api::str(job, "metadata.uid")), name = api::text(api::str(job, "metadata.name"));
  auto& labels = ensure_object(job, "spec.template.metadata.labels").as_object();
  const auto put = [&](std::string_view key, const Json& value) {
    if (!labels.contains(key)) labels[key] = value;
  };
  put("controller-uid", uid);
  put(kControllerUid, uid);
  put("job-name", name);
  put(kJobName, name);
  auto& match = ensure_object(job, "spec.selector.matchLabels").as_object();
  if (!match.contains(kControllerUid)) match[kControllerUid] = uid;
}

bool started(const Json& job) {
  return api::find(job, "status.startTime") != nullptr;
}

// What of the template may be changed while no pod of the job runs: where its pods go, and what they get.
Json without_directives(Json pod_template) {
  for (const auto field :
       {"spec.nodeSelector", "spec.affinity.nodeAffinity", "spec.tolerations", "spec.schedulingGates"}) {
    api::erase(pod_template, field);
  }
  if (api::object(pod_template, "spec.affinity").empty()) api::erase(pod_template, "spec.affinity");
  for (const auto kind : {"spec.containers", "spec.initContainers"}) {
    if (auto* containers = edit_list(pod_template, kind))
      for (Json& container : *containers) api::erase(container, "resources");
  }
  return pod_template;
}

void validate_generated_selector(const Json& job, Report& report) {
  const Json* selector = api::find(job, "spec.selector");
  if (selector == nullptr || api::flag(job, "spec.manualSelector")) return;
  const auto uid = api::text(api::str(job, "metadata.uid")), name = api::text(api::str(job, "metadata.name"));
  const api::JsonObject expected{
      {"controller-uid", uid}, {"job-name", name}, {kControllerUid, uid}, {kJobName, name}};
  const auto& labels = api::object(job, "spec.template.metadata.labels");
  const Path path("spec.template.metadata.labels");
  for (const auto& label : expected) {
    const Json* value = labels.if_contains(label.key());
    if (value && *value == label.value()) continue;
    const auto detail = "must be '" + std::string(text_of(label.value())) + "'";
    if (value == nullptr) {
      report.required(path.key(label.key()), detail);
    } else {
      report.invalid(path.key(label.key()), Json(labels), detail);
    }
  }
  if (const auto parsed = api::LabelSelector::from_json(selector); parsed.ok() && !parsed->matches(expected))
    report.invalid(Path("spec.selector"), *selector, "`selector` not auto-generated");
}

void validate_template_update(const Json& job, const Json& old, Report& report) {
  const Json* now = api::find(job, "spec.template");
  const Json* before = api::find(old, "spec.template");
  if (now == nullptr || before == nullptr || equivalent(*now, *before)) return;
  const bool steerable = api::flag(old, "spec.suspend") &&
                         (!started(old) || api::condition_holds(old, "Suspended")) &&
                         api::num(old, "status.active") == 0;
  if (!steerable) return report.invalid(Path("spec.template"), *now, "field is immutable");
  if (!equivalent(spec_of(without_directives(*now)), spec_of(without_directives(*before))))
    report.invalid(Path("spec.template.spec"), spec_of(*now), "field is immutable");
}

void validate_completions_update(const Json& job, const Json& old, Report& report) {
  if (api::str(job, "spec.completionMode") != "Indexed")
    return check_immutable(job, old, "spec.completions", report);
  // An Indexed Job grows and shrinks with its parallelism.
  const Json* completions = api::find(job, "spec.completions");
  if (completions && !same(job, old, "spec.completions") &&
      api::num(*completions, "") != api::num(job, "spec.parallelism"))
    report.invalid(Path("spec.completions"), *completions,
                   "can only be modified in tandem with spec.parallelism");
}

class JobStrategy : public WorkloadStrategy {
 public:
  void set_defaults(Json& job) const override {
    Json& spec = ensure_object(job, "spec");
    default_counts(spec);
    default_to(spec, "completionMode", "NonIndexed");
    default_to(spec, "suspend", false);
    default_to(spec, "manualSelector", false);
    default_to(spec, "podReplacementPolicy",
               api::text(api::find(spec, "podFailurePolicy") ? "Failed" : "TerminatingOrFailed"));
    default_job_template(spec);
    Json& pod_template = ensure_object(spec, "template");
    const Json labels(api::object(pod_template, "metadata.labels"));
    if (api::object(job, "metadata.labels").empty() && !labels.get_object().empty()) {
      api::set(job, "metadata.labels", labels);
    }
  }

  // Needs metadata.uid and the final metadata.name.
  void prepare_for_create(const WriteContext& context, Json& job) const override {
    WorkloadStrategy::prepare_for_create(context, job);
    const auto& own = api::object(job, "metadata.labels");
    const bool defaulted =
        context.sent_without_labels && own == api::object(job, "spec.template.metadata.labels");
    const bool labelled = !own.empty() && !defaulted;
    set_defaults(job);
    generate_selector(job);
    // Who gave the job no labels gets those of its pods, the selector's included.
    const Json labels(api::object(job, "spec.template.metadata.labels"));
    if (!labelled && !labels.get_object().empty()) api::set(job, "metadata.labels", labels);
  }

  void warn(const Json& job, std::vector<std::string>& warnings) const override {
    warn_of_job_spec(job, "spec", warnings);
  }

  void validate(const WriteContext& context, const Json& job, Causes& causes) const override {
    Report report(causes);
    const Json& spec = spec_of(job);
    const Path path("spec");
    validate_job_spec(spec, path, report);
    validate_generated_selector(job, report);
    if (!api::find(spec, "selector")) report.required(path.child("selector"));
    validate_selector_of_template(spec, path, report);
    const auto completions = api::num(spec, "completions");
    if (api::str(spec, "completionMode") != "Indexed" || completions <= 0) return;
    // The name of the last pod must be a host name.
    const auto name = std::string(api::str(job, "metadata.name")) + "-" + std::to_string(completions - 1);
    if (!api::check_dns1123_label(name).empty()) {
      report.invalid(Path("metadata.name"), api::str(job, "metadata.name"),
                     "will not able to create pod with invalid DNS label: " + name);
    }
  }

  void validate_update(const WriteContext& context, const Json& job, const Json& old,
                       Causes& causes) const override {
    Report report(causes);
    validate_completions_update(job, old, report);
    check_selector_immutable(job, old, report);
    validate_template_update(job, old, report);
    for (const std::string_view field :
         {"spec.completionMode", "spec.podFailurePolicy", "spec.backoffLimitPerIndex", "spec.managedBy",
          "spec.successPolicy"}) {
      check_immutable(job, old, field, report);
    }
  }

  void validate_status_update(const Json& job, const Json& old, Causes& causes) const override {
    Report report(causes);
    validate_job_status_update(job, old, report);
  }
};

}  // namespace

std::unique_ptr<Strategy> make_job_strategy() {
  return std::make_unique<JobStrategy>();
}

}  // namespace mk::apiserver
