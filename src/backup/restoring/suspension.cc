#include "restoring/suspension.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>

#include "mk/api/editors/batchv1.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/node_annotations.h"
#include "mk/api/pods.h"
#include "mk/api/readable.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/suspended_work.h"
#include "mk/apiserver/stored_object.h"
#include "mk/backup/restored_work.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/snapshots/snapshots.h"
#include "mk/store/disk.h"
#include "restoring/saved_state.h"

namespace mk::backup {
namespace {

struct SuspensionPlan {
  std::string former_cluster = {}, saving_server = {};

  static void fields(auto&& field) {
    field("formerCluster", &SuspensionPlan::former_cluster);
    field("server", &SuspensionPlan::saving_server);
  }
};

std::string suspension_plan_path(const instance::Options& options) {
  return options.paths().server() + "/suspend-work";
}

std::string missed_runs_mark(const instance::Options& options) {
  return options.paths().server() + "/skip-missed-runs";
}

// A mark that returned after a power cut would suspend what the owner has resumed.
Result<void> remove_work_mark(const instance::Options& options, const std::string& path) {
  const auto disk = store::make_real_disk();
  MK_TRY(disk->remove(path));
  return disk->sync_dir(options.paths().server());
}

// mk's Helm jobs only bring a release to the state of its HelmChart, so they may run again.
Suspension suspension_of_job(api::batchv1::Job job) {
  using enum Suspension;
  using Type = api::batchv1::JobConditionType;
  const auto owner = api::controller_of(job.metadata());
  if (owner.kind() == "HelmChart" && owner.api_version().starts_with("helm.cattle.io/")) return kNone;
  for (const auto type : {Type::kComplete, Type::kFailed, Type::kSuccessCriteriaMet, Type::kFailureTarget})
    if (api::is_true(job.status().conditions(), type)) return kNone;
  return job.spec().suspend().is_true() ? kNone : kSuspendJob;
}

api::Object suspended_job(api::batchv1::Job job) {
  api::Draft<api::batchv1::Job> out(job);
  out.metadata().annotations()[api::kSuspendedByRestore].set("true");
  out.metadata().generation().set(job.metadata().generation() + 1);
  out.spec().suspend().set(true);
  return out.finish();
}

// Only a pod without a node can have a gate.
api::Object gated_pod(api::corev1::Pod pod, std::string_view node) {
  api::Draft<api::corev1::Pod> out(pod);
  out.metadata().generation().set(pod.metadata().generation() + 1);
  out.spec().node_name().erase();
  out.spec().scheduling_gates().append().name().set(api::kSuspendedByRestore);
  if (pod.metadata().managed_fields().json().find(R"("f:nodeName")") != std::string::npos) {
    const auto terms = out.spec()
                           .affinity()
                           .node_affinity()
                           .required_during_scheduling_ignored_during_execution()
                           .node_selector_terms();
    terms.erase();
    const auto name = terms.append().match_fields().append();
    name.key().set("metadata.name");
    name.op().set_text("In");
    name.values().append().set(node);
  }
  api::Draft<api::corev1::Pod> fresh;
  fresh.status().phase().set(api::corev1::PodPhase::kPending);
  if (!pod.status().qos_class().text().empty()) fresh.status().qos_class().set(pod.status().qos_class());
  const api::Object pending = fresh.finish();
  out.status().set(api::corev1::Pod(pending).status());
  return out.finish();
}

// `change` returns the object as it should be, or an absent one to remove it. This writes to the store
// itself, because an admission webhook could not be reached yet, and no controller or node may see the
// objects before.
rt::Task<Result<void>> rewrite_stored(store::Store& store, api::Gvr resource,
                                      std::function<std::optional<api::Object>(const api::Object&)> change) {
  using Kind = store::Operation::Kind;
  constexpr std::size_t kObjectsPerCommit = 8;
  for (std::string after;;) {
    MK_CO_ASSIGN(const store::Range page,
                 co_await store.range(resource.qualified() + "/", after, kObjectsPerCommit, 0));
    std::vector<store::Operation> writes;
    for (const store::Entry& entry : page.entries) {
      const api::Object object = apiserver::object_of_entry(entry);
      const auto changed = api::is_unreadable(object) ? std::nullopt : change(object);
      if (!changed) continue;
      api::Json tree;
      if (*changed) {
        MK_CO_ASSIGN(tree, api::parse_json(changed->bytes().view(), own_data()));
      }
      writes.emplace_back(*changed ? Kind::kPut : Kind::kRemove, entry.key,
                          *changed ? apiserver::stored_object(resource, tree).value : SharedBytes(),
                          entry.revision);
    }
    if (!writes.empty()) {
      const auto written = co_await store.commit(std::move(writes), store::Durability::kDurable);
      if (!written.ok() && written.error().is(Reason::kConflict)) continue;  // It was encrypted meanwhile.
      if (!written.ok()) co_return written.error();
    }
    if (!page.more) co_return ok();
    after = page.entries.back().key;
  }
}

// A machine with a new name replaces the server that has made the backup.
rt::Task<Result<void>> suspend_stored_work(store::Store& store, std::string own_node,
                                           std::string saving_server) {
  const std::string own_key = api::resources::kNodes.qualified() + "//" + own_node;
  MK_CO_ASSIGN(const store::Range found, co_await store.range(own_key, "", 1, 0));
  const bool is_new_name = found.entries.empty() || found.entries.front().key != own_key;
  const auto change = [=](const api::Object& work) -> std::optional<api::Object> {
    const Suspension how = suspension_of(work);
    if (how == Suspension::kNone) return std::nullopt;
    if (how == Suspension::kRemovePod) return api::Object();
    const std::string node(how == Suspension::kGatePod ? api::corev1::Pod(work).spec().node_name() : "");
    return suspended(work, is_new_name && node == saving_server ? own_node : node);
  };
  MK_CO_TRY(co_await rewrite_stored(store, api::resources::kJobs, change));
  co_return co_await rewrite_stored(store, api::resources::kPods, change);
}

rt::Task<Result<void>> skip_missed_runs(store::Store& store, std::string now) {
  return rewrite_stored(store, {"batch", "v1", "cronjobs"}, [now](const api::Object& cron) {
    api::Draft<api::batchv1::CronJob> out(cron);
    out.metadata().annotations()[api::kSkipRunsUntil].set(now);
    return std::optional(out.finish());
  });
}

// An unreadable object cannot run.
Result<void> for_each_saved(SavedState& state, const api::Gvr& resource, const std::string& ns,
                            const std::function<void(const api::Object&)>& visit) {
  for (std::string after;;) {
    MK_ASSIGN(const auto page, state.page(resource.qualified(), ns, after));
    if (page.empty()) return ok();
    for (const SavedState::Saved& each : page)
      if (each.object.ok()) visit(*each.object);
    after = page.back().name;
  }
}

}  // namespace

Suspension suspension_of(const api::Object& work) {
  using enum Suspension;
  if (work.deleting() || api::is_suspended_by_restore(work)) return kNone;
  if (work.kind() == "Job") return suspension_of_job(work);
  const api::corev1::Pod pod(work);
  constexpr auto kAlways = api::corev1::RestartPolicy::kAlways;
  if (api::has_ended(pod) || pod.spec().restart_policy().value_or(kAlways) == kAlways ||
      !work.annotation(api::kMirrorAnnotation).empty())
    return kNone;
  const auto owner = api::controller_of(pod.metadata());
  return owner.kind() == "Job" && owner.api_version() == "batch/v1" ? kRemovePod : kGatePod;
}

api::Object suspended(const api::Object& work, std::string_view node) {
  return work.kind() == "Job" ? suspended_job(work) : gated_pod(work, node);
}

Result<void> plan_suspension(const instance::Options& options, const std::string& former_cluster,
                             const std::string& saving_server) {
  MK_TRY(make_dirs(options.paths().server(), 0700));
  return write_file(suspension_plan_path(options),
                    api::to_json(api::record::encode(SuspensionPlan{former_cluster, saving_server})), 0600);
}

Result<void> show_suspended_work(const Located& source, const std::string& scratch) {
  MK_ASSIGN(const auto state, SavedState::download(source.catalog, source.backup, scratch));
  std::vector<std::string> namespaces;
  MK_TRY(for_each_saved(*state, api::resources::kNamespaces, "",
                        [&namespaces](const api::Object& each) { namespaces.emplace_back(each.name()); }));
  const auto show = [](const api::Object& work) {
    const Suspension how = suspension_of(work);
    if (how == Suspension::kSuspendJob || how == Suspension::kGatePod)
      fmt::print(
          "note: {} {} may have done its work after the backup, so it is suspended. To run it:\n    {}\n",
          to_lower(work.kind()), terminal_text(work.key().str()), api::resume_step(work).command);
  };
  for (const std::string& ns : namespaces)
    for (const api::Gvr& resource : {api::resources::kJobs, api::resources::kPods})
      MK_TRY(for_each_saved(*state, resource, ns, show));
  return ok();
}

rt::Task<Result<void>> suspend_restored_work(store::Store& store, instance::Options options,
                                             std::string cluster, std::string now) {
  if (file_exists(suspension_plan_path(options))) {
    MK_CO_ASSIGN(const std::string text, read_file(suspension_plan_path(options)));
    MK_CO_ASSIGN(const auto plan, api::record::parse<SuspensionPlan>(text, own_data()));
    if (plan.former_cluster != cluster) {
      MK_CO_TRY(co_await suspend_stored_work(store, snapshots::node_name_of(options), plan.saving_server));
      MK_CO_TRY(write_file(missed_runs_mark(options), "", 0600));
    }
    MK_CO_TRY(remove_work_mark(options, suspension_plan_path(options)));
  }
  // The original makes the runs that a copy omits.
  const bool has_missed_runs = file_exists(missed_runs_mark(options));
  if (options.is_copy) co_return has_missed_runs ? ok() : write_file(missed_runs_mark(options), "", 0600);
  if (!has_missed_runs) co_return ok();
  MK_CO_TRY(co_await skip_missed_runs(store, now));
  co_return remove_work_mark(options, missed_runs_mark(options));
}

}  // namespace mk::backup
