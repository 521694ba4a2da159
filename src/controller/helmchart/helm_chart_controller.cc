#include "helmchart/helm_chart_controller.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>

#include "helmchart/definitions.h"
#include "kit/finalizers.h"
#include "kit/objects.h"
#include "kit/own_kinds.h"
#include "mk/api/conditions.h"
#include "mk/api/schema.h"
#include "mk/base/strings.h"
#include "mk/controller/adopted_chart.h"
#include "mk/pki/certificate.h"

namespace mk::controller {

using api::Json;
using api::Object;
using namespace helmchart;

namespace {

constexpr std::string_view kFinalizer = "wrangler.cattle.io/on-helm-chart-remove";
constexpr std::string_view kUnmanaged = "helmcharts.helm.cattle.io/unmanaged";
constexpr std::string_view kManagedBy = "helmcharts.cattle.io/managed-by";
constexpr rt::Duration kLookAgain = std::chrono::minutes(1);  // at Secrets that charts take values from
constexpr rt::Duration kFirstRepeat = std::chrono::seconds(10), kLastRepeat = std::chrono::minutes(10);
constexpr const char* kReleaseFailed = "ReleaseFailed";

// Other helm-controllers of a cluster mark their charts.
bool is_ours(const Object& chart) {
  const auto manager = chart.annotation(kManagedBy);
  const bool says_what = !chart.text_at("spec.chart").empty() || !chart.text_at("spec.chartContent").empty();
  return says_what && api::member(api::object(chart.json(), "metadata.annotations"), kUnmanaged) == nullptr &&
         (manager.empty() || manager == "helm-controller" || manager == "mk");
}

std::map<std::string, std::string> proxies_of_environment() {
  std::map<std::string, std::string> out;
  for (const char* name : {"all_proxy", "ALL_PROXY", "http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY",
                           "no_proxy", "NO_PROXY"}) {
    const char* value = std::getenv(name);
    if (value != nullptr && *value != '\0') out[name] = value;
  }
  return out;
}

bool has_succeeded(const Object& job) {
  return batchv1::Job(job).status().succeeded() > 0;
}

bool is_installed(std::string_view release_status) {
  return !release_status.empty() && release_status != "uninstalled";
}

// The hash does not tell the default failure policy from "reinstall", which is also the default in the Jobs
// of earlier releases.
bool is_wanted_job(const Object& job, const Object& wanted) {
  return job.annotation(kHash) == wanted.annotation(kHash) &&
         (has_succeeded(job) ||
          job_variable(job, "FAILURE_POLICY") == job_variable(wanted, "FAILURE_POLICY"));
}

// The chart's condition Failed if it reports a failed release, or null.
const Json* release_failure(const Object& chart) {
  const Json* const failed = api::find_condition(chart.json(), "Failed");
  return failed != nullptr && api::str(*failed, "reason") == kReleaseFailed ? failed : nullptr;
}

// A failed release stays reported while the next Job runs.
Condition failed_condition(const Object& chart, const Object& job) {
  const auto failed =
      api::condition_of(batchv1::Job(job).status().conditions(), batchv1::JobConditionType::kFailed);
  if (holds(failed)) return {"Failed", "True", std::string(failed.reason()), std::string(failed.message())};
  if (const Json* const earlier = release_failure(chart); earlier != nullptr && !has_succeeded(job))
    return {"Failed", "True", kReleaseFailed, std::string(api::str(*earlier, "message"))};
  return {"Failed", "False", "", ""};
}

// The delay after a Job is as long as the failure had lasted by then, so it doubles without a counter.
rt::Duration until_repeat(const Object& chart, const Object& job, rt::WallTime now) {
  const Json* const failure = release_failure(chart);
  if (failure == nullptr) return kFirstRepeat;
  const rt::WallTime ended = time_of(batchv1::Job(job).status().completion_time()).value_or(now);
  const rt::WallTime since = time_of(api::str(*failure, "lastTransitionTime")).value_or(ended);
  return std::clamp<rt::Duration>(ended - since, kFirstRepeat, kLastRepeat) - (now - ended);
}

// Records `hash` if the chart is as the migration found it, and ends the adoption otherwise.
Object with_adoption_settled(const Object& chart, const Object& config, std::string_view hash) {
  const auto generation = [](const Object& of) {
    return of ? api::num(of.json(), "metadata.generation") : 0;
  };
  api::JsonObject annotations = api::object(chart.json(), "metadata.annotations");
  if (chart.annotation(kAdoptedChart) == adoption_request(generation(chart), generation(config)))
    annotations[kAdoptedChart] = api::text(hash);
  else
    annotations.erase(kAdoptedChart);
  return chart.with([&](Json& json) { api::set(json, "metadata.annotations", std::move(annotations)); });
}

}  // namespace

HelmChartController::HelmChartController(Context& context_)
    : Controller(context_, "helm-controller", 1),
      charts_(client(), context_.clock, context_.random, kCharts, "", client::ListOptions()),
      configs_(client(), context_.clock, context_.random, kConfigs, "", client::ListOptions()),
      jobs_(watch(api::resources::kJobs,
                  [](const Object& before, const Object& after) {
                    const Object& job = after ? after : before;
                    const auto chart = job.label(kChartLabel);
                    return chart.empty() ? Keys() : Keys{api::Key(std::string(job.ns()), std::string(chart))};
                  })),
      proxies_(with_cluster_exempt(proxies_of_environment(), context_.options)) {
  woken_by(charts_, self);
  woken_by(configs_, self);
}

void HelmChartController::start() {
  context().group.spawn("helm charts", begin());
}

rt::Task<> HelmChartController::begin() {
  co_await define_kinds(client(), clock(), definitions());
  charts_.start(context().group);
  configs_.start(context().group);
  co_await charts_.wait_synced();
  co_await configs_.wait_synced();
  Controller::start();
}

rt::Task<Result<void>> HelmChartController::reconcile(api::Key key) {
  const Object chart = charts_.get(key), config = configs_.get(key);
  if (!chart || !is_ours(chart)) co_return ok();
  if (chart.deleting()) co_return co_await uninstall(chart);
  if (!has_finalizer(chart, kFinalizer))
    co_return co_await write_finalizer(client(), kCharts, chart, kFinalizer, true);
  auto secrets = values_secrets(chart);
  if (config) {
    for (auto& each : values_secrets(config)) secrets.push_back(std::move(each));
  }
  if (!secrets.empty()) enqueue_after(key, kLookAgain);
  MK_CO_ASSIGN(const std::string followed, co_await followed_secrets(key.ns, std::move(secrets)));
  Plan plan = plan_install(chart, config, followed, proxies_, default_job_image(context().options));
  Json job = std::move(plan.job);
  if (const auto adopted = chart.annotation(kAdoptedChart); !adopted.empty()) {
    const Object wanted(std::move(job));
    if (adopted == wanted.annotation(kHash)) co_return ok();
    MK_CO_TRY(co_await client().update(
        kCharts, with_adoption_settled(chart, config, wanted.annotation(kHash)), "", client::WriteOptions()));
    co_return ok();
  }
  MK_CO_TRY(co_await prepare(std::move(plan)));
  MK_CO_ASSIGN(Object running, co_await run(chart, std::move(job)));
  if (!running) co_return ok();
  // The image's script exits with 0 after a failed retry.
  if (has_succeeded(running) && job_variable(running, "FAILURE_POLICY") == "retry") {
    MK_CO_ASSIGN(const std::string status, co_await release_status(running));
    if (is_installed(status) && status != "deployed") co_return co_await repeat(chart, running, status);
  }
  Condition failed = failed_condition(chart, running);
  co_return co_await tell(chart, std::move(running), std::move(failed));
}

rt::Task<Result<std::string>> HelmChartController::followed_secrets(std::string ns,
                                                                    std::vector<ValuesSecret> secrets) {
  std::string out;
  for (const ValuesSecret& each : secrets) {
    if (each.ignore_updates) continue;
    const auto found = co_await client().get(api::resources::kSecrets, api::Key(ns, each.name));
    if (!found.ok() && !found.error().is(Reason::kNotFound)) co_return found.error();
    if (found.ok()) out += each.name + canonical_json(api::object(found->json(), "data"));
  }
  co_return out.empty() ? out : pki::sha256_hex(out);
}

rt::Task<Result<void>> HelmChartController::prepare(Plan plan) {
  MK_CO_TRY(co_await apply(api::resources::kServiceAccounts, std::move(plan.account)));
  MK_CO_TRY(co_await apply(api::resources::kClusterRoleBindings, std::move(plan.binding)));
  if (!plan.values.is_null()) MK_CO_TRY(co_await apply(api::resources::kSecrets, std::move(plan.values)));
  if (!plan.content.is_null())
    MK_CO_TRY(co_await apply(api::resources::kConfigMaps, std::move(plan.content)));
  co_return ok();
}

rt::Task<Result<void>> HelmChartController::apply(api::Gvr resource, Json wanted) {
  client::WriteOptions options;
  options.force = true;
  options.field_manager = name();
  const api::Key key = Object(wanted).key();
  auto done = co_await client().patch(resource, key, "", client::PatchType::kApply, std::move(wanted),
                                      std::move(options));
  if (!done.ok()) co_return std::move(done).error();
  co_return ok();
}

rt::Task<Result<Object>> HelmChartController::run(Object chart, Json job) {
  const Object wanted(job);
  const Object there = jobs_.get(wanted.key());
  if (there && there.deleting()) co_return Object();  // its end wakes us
  if (there && is_wanted_job(there, wanted)) co_return there;
  if (there) {
    MK_CO_TRY(co_await end(there));
    co_return Object();
  }
  // The chart's security contexts have no schema here. k3s has one for them, which prunes unknown fields.
  api::FieldProblems unknown;
  const auto decoded = api::decode(*api::builtin_schema().type(api::Gvk{"batch", "v1", "Job"}), job, unknown);
  if (!decoded.ok()) {
    event(chart, "Warning", "InvalidJob", decoded.error().message());
    co_return decoded.error();
  }
  if (!unknown.empty())
    event(chart, "Warning", "UnknownFields", "The Job omits these unknown fields: " + join(unknown, ", "));
  co_return co_await client().create(api::resources::kJobs, std::string(wanted.ns()), Object(std::move(job)),
                                     client::WriteOptions());
}

rt::Task<Result<void>> HelmChartController::end(Object job) {
  client::DeleteOptions options;
  options.propagation = "Foreground";  // two of them would work on one release
  options.uid = job.uid();
  auto gone = co_await client().remove(api::resources::kJobs, job.key(), std::move(options));
  if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
  co_return ok();
}

rt::Task<Result<std::string>> HelmChartController::release_status(Object job) {
  const api::Gvr storage = job_variable(job, "HELM_DRIVER") == "configmap" ? api::resources::kConfigMaps
                                                                           : api::resources::kSecrets;
  client::ListOptions of_release;
  of_release.label_selector = "owner=helm,name=" + job_variable(job, "NAME");
  MK_CO_ASSIGN(const client::ObjectList revisions,
               co_await client().list(storage, job_variable(job, "TARGET_NAMESPACE"), std::move(of_release)));
  if (revisions.items.empty()) co_return std::string();
  const auto number = [](const Object& each) { return parse_int(each.label("version")).value_or(0); };
  co_return std::string(std::ranges::max_element(revisions.items, {}, number)->label("status"));
}

rt::Task<Result<void>> HelmChartController::repeat(Object chart, Object job, std::string status) {
  const rt::Duration delay = until_repeat(chart, job, clock().now());
  if (delay <= rt::Duration::zero()) co_return co_await end(job);
  enqueue_after(chart.key(), delay);
  Condition failed(
      "Failed", "True", kReleaseFailed,
      fmt::format(
          "Helm has left the release in the state {}, and will run again; the log of Job {} has the cause",
          status, job.key().str()));
  if (release_failure(chart) == nullptr) event(chart, "Warning", kReleaseFailed, failed.message);
  co_return co_await tell(std::move(chart), std::move(job), std::move(failed));
}

rt::Task<Result<void>> HelmChartController::tell(Object chart, Object job, Condition failed) {
  const std::string name(job.name());
  Object changed = chart.with([&name](Json& json) { api::set(json, "status.jobName", api::text(name)); });
  changed = with_condition(
      changed, {"JobCreated", "True", "Job created", "Applying HelmChart using Job " + job.key().str()},
      clock().now());
  changed = with_condition(changed, failed, clock().now());
  co_return co_await write_status(kCharts, std::move(chart), std::move(changed));
}

rt::Task<Result<void>> HelmChartController::uninstall(Object chart) {
  if (!has_finalizer(chart, kFinalizer)) co_return ok();
  const Object install =
      jobs_.get(api::Key(std::string(chart.ns()), "helm-install-" + std::string(chart.name())));
  if (install && !install.deleting()) MK_CO_TRY(co_await end(install));
  if (install) co_return ok();  // its end wakes us
  Plan plan = plan_removal(chart, default_job_image(context().options));
  const api::Key binding = Object(plan.binding).key();
  Json job = std::move(plan.job);
  auto ready = co_await prepare(std::move(plan));
  Result<Object> removal = ready.ok() ? co_await run(chart, std::move(job)) : Result<Object>(ready.error());
  // A namespace that goes takes the release with it, and lets nobody run a Job.
  const bool all_goes = !removal.ok() && namespace_terminating(removal.error());
  if (!removal.ok() && !all_goes) co_return std::move(removal).error();
  if (!all_goes) {
    if (!*removal || !has_succeeded(*removal)) co_return ok();
    // The image's script exits with 0 after a failed removal.
    MK_CO_ASSIGN(const std::string status, co_await release_status(*removal));
    if (is_installed(status)) co_return co_await repeat(chart, *removal, status);
  }
  auto unbound =
      co_await client().remove(api::resources::kClusterRoleBindings, binding, client::DeleteOptions());
  if (!unbound.ok() && !unbound.error().is(Reason::kNotFound)) co_return std::move(unbound).error();
  co_return co_await write_finalizer(client(), kCharts, chart, kFinalizer, false);
}

}  // namespace mk::controller
