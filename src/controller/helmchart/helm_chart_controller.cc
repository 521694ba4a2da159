#include "helmchart/helm_chart_controller.h"

#include <algorithm>
#include <cstdlib>

#include "helmchart/definitions.h"
#include "kit/finalizers.h"
#include "kit/objects.h"
#include "kit/own_kinds.h"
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
  co_return co_await tell(chart, std::move(running));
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
  if (there && there.annotation(kHash) == wanted.annotation(kHash)) co_return there;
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
  auto gone = co_await client().remove(api::resources::kJobs, job.key(), std::move(options));
  if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
  co_return ok();
}

rt::Task<Result<void>> HelmChartController::tell(Object chart, Object job) {
  const auto failed =
      api::condition_of(batchv1::Job(job).status().conditions(), batchv1::JobConditionType::kFailed);
  const std::string name(job.name());
  Object changed = chart.with([&name](Json& json) { api::set(json, "status.jobName", api::text(name)); });
  changed = with_condition(
      changed, {"JobCreated", "True", "Job created", "Applying HelmChart using Job " + job.key().str()},
      clock().now());
  changed = with_condition(
      changed,
      holds(failed) ? Condition("Failed", "True", std::string(failed.reason()), std::string(failed.message()))
                    : Condition("Failed", "False", "", ""),
      clock().now());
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
  if (!all_goes && (!*removal || !has_succeeded(*removal))) co_return ok();
  auto unbound =
      co_await client().remove(api::resources::kClusterRoleBindings, binding, client::DeleteOptions());
  if (!unbound.ok() && !unbound.error().is(Reason::kNotFound)) co_return std::move(unbound).error();
  co_return co_await write_finalizer(client(), kCharts, chart, kFinalizer, false);
}

}  // namespace mk::controller
