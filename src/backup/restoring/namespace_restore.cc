#include "restoring/namespace_restore.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "destination/listing.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "restoring/claim_restore.h"
#include "restoring/object_rules.h"

namespace mk::backup {
namespace {

using api::resources::kNamespaces;

// A Namespace that a restore has created names its original, and the backup until nothing is missing. A later
// backup may hold the half-restored namespace.
constexpr char kRestoredFrom[] = "mk.io/restored-from", kRestoringBackup[] = "mk.io/restoring-backup";
constexpr char kEnforcedLevel[] = "pod-security.kubernetes.io/enforce";
constexpr std::int64_t kOutcomesListed = 2000;  // of each result
constexpr std::size_t kReasonBytes = 500;

struct SavedNamespace {
  Manifest manifest;
  std::shared_ptr<SavedState> state;
  api::Object object;
  std::set<std::string> resources;
};

// The newest backup that has the namespace. Only its snapshot tells, because the namespace may have no claim.
rt::Task<Result<SavedNamespace>> choose_saved_namespace(const Run& run, std::string ns, Choice choice,
                                                        std::int64_t begun, std::vector<std::string>& notes) {
  MK_CO_ASSIGN(const AllBackups all, co_await find_backups(run));
  notes.insert(notes.end(), all.notes.begin(), all.notes.end());
  const bool continues =
      choice.number == 0 && choice.until.empty() &&
      std::ranges::any_of(all.backups, [begun](const Located& each) { return each.backup.number == begun; });
  if (continues) {
    choice.number = begun;
    notes.push_back(
        fmt::format("this continues the unfinished restore of backup {}; --number chooses another", begun));
  }
  const std::string scratch = run.server.options.paths().backup() + "/transit";
  co_return co_await run.blocking([all, scratch, ns, choice]() -> Result<SavedNamespace> {
    for (const Located& each : all.backups) {
      const auto& [catalog, backup] = each;
      if (!backup.fits(choice)) continue;
      auto state = SavedState::download(catalog, backup, scratch);
      if (!state.ok())
        return std::move(state).error().wrap(
            fmt::format("backup {} cannot be read (--number chooses another)", backup.number));
      MK_ASSIGN(const api::Object object, (*state)->find(kNamespaces.qualified(), api::Key("", ns)));
      if (!object || object.deleting()) continue;
      MK_ASSIGN(Manifest manifest, choice.number == 0 ? load_freshest(all, each) : catalog.load(backup));
      MK_ASSIGN(auto resources, (*state)->resources_in(ns));
      return SavedNamespace{std::move(manifest), *state, object, std::move(resources)};
    }
    return Error(Reason::kNotFound,
                 fmt::format("no {}backup has the namespace {}",
                             choice.number == 0 && choice.until.empty() ? "" : "such ", ns));
  });
}

// mk creates the objects with its own rights, so they must not get into a namespace that their authors could
// not write to, or that is less restricted than theirs.
Result<void> check_target(const api::Object& present, const api::Object& saved) {
  if (!present || present.uid() == saved.uid() || present.annotation(kRestoredFrom) == saved.uid())
    return ok();
  const auto level = [](const api::Object& ns) {
    return ns.label(kEnforcedLevel) == "restricted" ? 2 : ns.label(kEnforcedLevel) == "baseline" ? 1 : 0;
  };
  std::string why;
  if (present.name() != saved.name())
    why = fmt::format(
        "the namespace {} exists, and the pods and RoleBindings of {} would get access to it; choose a new "
        "name",
        present.name(), saved.name());
  else if (level(present) < level(saved))
    why = fmt::format(
        "the namespace was created again without its Pod Security; run `mk kubectl label --overwrite "
        "namespace {} {}={}`",
        present.name(), kEnforcedLevel, saved.label(kEnforcedLevel));
  return why.empty()
             ? ok()
             : Error(Reason::kConflict, why + ". Nothing was changed. --skip-checks goes on regardless");
}

// Policies of the cluster may select a namespace by its labels.
std::string describe_existing(const api::Object& present, api::corev1::Namespace saved) {
  std::vector<std::string> lacking;
  for (const auto& [key, value] : saved.metadata().labels())
    if (key != "kubernetes.io/metadata.name" && present.find_label(key) != value)
      lacking.push_back(fmt::format("{}={}", key, value));
  return kObjectExists + (lacking.empty() ? "" : ", without its saved labels " + join(lacking, " "));
}

class NamespaceRestore {
 public:
  explicit NamespaceRestore(ObjectRestore restore) : restore_(std::move(restore)), run_(restore_.run) {}

  rt::Task<Result<api::Json>> run() {
    const volumes::OperationSpec& spec = restore_.spec;
    MK_CO_ASSIGN(const api::Object present, co_await run_.find(kNamespaces, api::Key("", restore_.target)));
    if (present && present.deleting())
      co_return Error(Reason::kConflict, "the namespace " + restore_.target +
                                             " is being deleted; repeat the command when it is gone");
    const std::int64_t begun = present ? parse_int(present.annotation(kRestoringBackup)).value_or(0) : 0;
    const Choice choice{spec.number, spec.until};
    MK_CO_ASSIGN(SavedNamespace saved,
                 co_await choose_saved_namespace(run_, spec.ns, choice, begun, restore_.request.notes));
    if (!spec.skips_checks) MK_CO_TRY(check_target(present, saved.object));
    if (restore_.request.is_withdrawn) co_return Error(Reason::kConflict, "the request was withdrawn");
    restore_.request.has_begun = !restore_.request.is_dry_run;
    restore_.manifest = std::move(saved.manifest);
    restore_.state = std::move(saved.state);
    restore_.has_created_target = !present || begun != 0;
    if (!restore_.request.is_dry_run)
      MK_CO_TRY(co_await (present ? continue_claim_restores(restore_) : create_target(saved.object)));
    record(kNamespaces.qualified(), restore_.target,
           present ? Restored{true, describe_existing(present, saved.object)} : Restored{});
    MK_CO_TRY(co_await restore_all(std::move(saved.resources)));
    if (restore_.has_created_target && report_.missing == 0 && !restore_.request.is_dry_run)
      MK_CO_TRY(co_await finish_target());
    report_.number = restore_.manifest.number;
    report_.time = restore_.manifest.time;
    report_.is_inconsistent = restore_.has_inconsistent_data;
    co_return api::record::encode(report_);
  }

 private:
  enum class Pass { kObjects, kOwners };

  rt::Task<Result<void>> create_target(api::Object saved) {
    const api::corev1::Namespace old = saved;
    api::Draft<api::corev1::Namespace> out;
    out.metadata().name().set(restore_.target);
    out.metadata().labels().set(old.metadata().labels());
    out.metadata().annotations().set(old.metadata().annotations());
    out.metadata().annotations()[kRestoredFrom].set(saved.uid());
    out.metadata().annotations()[kRestoringBackup].set(std::to_string(restore_.manifest.number));
    MK_CO_TRY(co_await run_.create(kNamespaces, "", out.finish()));
    co_return ok();
  }

  rt::Task<Result<void>> finish_target() {
    api::Draft<api::corev1::Namespace> change;
    change.metadata().annotations()[kRestoringBackup].set_null();
    MK_CO_TRY(co_await run_.merge(kNamespaces, api::Key("", restore_.target), change.patch()));
    co_return ok();
  }

  rt::Task<Result<void>> restore_all(std::set<std::string> resources) {
    std::vector<std::string> ordered(resources.begin(), resources.end());
    std::erase_if(ordered,
                  [](const std::string& each) { return stage_of_resource(each) == ObjectStage::kNever; });
    // The Secret of a token is deleted unless its ServiceAccount exists.
    std::ranges::stable_sort(ordered, {}, [](const std::string& each) {
      return std::pair(stage_of_resource(each), each != "serviceaccounts");
    });
    for (const std::string& resource : ordered) MK_CO_TRY(co_await walk(resource, Pass::kObjects));
    if (restore_.request.is_dry_run) co_return ok();
    for (const std::string& resource : ordered) MK_CO_TRY(co_await walk(resource, Pass::kOwners));
    co_return ok();
  }

  rt::Task<Result<void>> walk(std::string resource, Pass pass) {
    for (std::string after;;) {
      run_.show(resource);
      auto read = [state = restore_.state, resource, ns = restore_.spec.ns, after] {
        return state->page(resource, ns, after);
      };
      MK_CO_ASSIGN(auto page, co_await run_.blocking(std::move(read)));
      if (page.empty()) co_return ok();
      after = page.back().name;
      for (SavedState::Saved& each : page) {
        if (restore_.request.is_withdrawn)
          co_return Error(Reason::kConflict, "the job was cancelled; repeat the command to finish it");
        if (pass == Pass::kObjects && !each.object.ok()) record(resource, each.name, each.object.error());
        if (!each.object.ok()) continue;
        const api::Object saved = std::move(*each.object);
        if (pass == Pass::kObjects)
          record(resource, each.name, co_await restore_one(resource, saved));
        else if (auto owned = co_await attach_owners(resource, saved); !owned.ok())
          record(resource, each.name, std::move(owned).error().wrap("it lacks its owners"));
      }
    }
  }

  rt::Task<Result<api::Gvr>> resource_of(api::Object saved) {
    const api::Gvk type = api::parse_gvk(saved.api_version(), saved.kind());
    if (!served_.contains(type)) served_.emplace(type, co_await serving_resource(run_, type));
    co_return served_.at(type);
  }

  rt::Task<Result<Restored>> restore_one(std::string resource, api::Object saved) {
    const ObjectStage stage = stage_of_resource(resource);
    // A deleted claim stays while a pod uses it, and that pod's workload must not start on an empty one.
    const bool was_in_use =
        stage == ObjectStage::kClaims && saved.deleting() && api::controller_of(saved.json()) == nullptr;
    if (std::string why = why_left_out(resource, saved, restore_.target); !why.empty() && !was_in_use)
      co_return Restored{true, std::move(why)};
    if (stage == ObjectStage::kClaims) co_return co_await restore_claim(restore_, saved);
    MK_CO_ASSIGN(const api::Gvr served, co_await resource_of(saved));
    if (served.qualified() != resource)
      co_return Error(Reason::kConflict, "its kind now belongs to " + served.qualified());
    const bool gives_access = stage >= ObjectStage::kCustom || served == api::resources::kRoleBindings;
    std::string obstacle = gives_access && !first_missing_.empty() ? "it waits for " + first_missing_ : "";
    if (obstacle.empty() && !restore_.spec.skips_checks) {
      MK_CO_ASSIGN(obstacle, co_await why_host_path_differs(served, saved));
    }
    if (obstacle.empty() || restore_.spec.skips_checks)
      co_return co_await restore_object(restore_, served, saved);
    MK_CO_ASSIGN(const api::Object present,
                 co_await run_.find(served, api::Key(restore_.target, std::string(saved.name()))));
    if (present) co_return Restored{true, kObjectExists};
    co_return Error(Reason::kConflict, obstacle);
  }

  // No backup has the files of a hostPath, so a workload must find those that it had, and a copy must not.
  rt::Task<Result<std::string>> why_host_path_differs(api::Gvr resource, api::Object saved) {
    using namespace api::places;
    if (std::ranges::count(Site::sources(), resource) == 0) co_return "";
    Site::Lists lists{{resource.resource, {saved}}};
    if (const Site alone(lists);
        alone.workloads().empty() ||
        std::ranges::count(alone.workloads()[0].places, Place::Kind::kHostPath, &Place::kind) == 0)
      co_return "";
    for (const api::Gvr& each :
         {kNamespaces, api::resources::kNodes, api::volume::kClaims, api::volume::kVolumes}) {
      MK_CO_ASSIGN(auto items, co_await run_.list(each));
      lists[each.resource] = std::move(items);
    }
    const Site site(std::move(lists));
    const Workload& workload = site.workloads().front();
    for (const Place& place : workload.places) {
      if (place.kind != Place::Kind::kHostPath) continue;
      if (place.is_written && restore_.target != saved.ns())
        co_return fmt::format("it would write to the {} of the original; --skip-checks allows that",
                              place.text());
      if (const std::string node = site.stray_node(workload, place); !node.empty() && !place.is_opted_out)
        co_return fmt::format(
            "no backup has its {}, and it may start on node {} without those files; "
            "--skip-checks allows that",
            place.text(), node);
      if (place.is_opted_out || workload.kind == "daemonset") continue;
      const restic::JobItem question{.path = place.name};
      for (const std::string& node :
           place.is_written ? site.nodes_with(workload, place) : site.nodes_with_read(place)) {
        const auto found = co_await run_.examine(node, {question});
        // A directory that pods write to may always have been empty.
        if (found.ok() && !found->front().real_path.empty() && !found->front().has_files &&
            !(place.is_written && found->front().is_directory))
          co_return fmt::format(
              "no backup has its {}, and node {} has no files there; --skip-checks allows that", place.text(),
              node);
      }
    }
    co_return "";
  }

  rt::Task<Result<void>> attach_owners(std::string resource, api::Object saved) {
    if (api::list(saved.json(), "metadata.ownerReferences").empty() ||
        !why_left_out(resource, saved, restore_.target).empty())
      co_return ok();
    const auto served = co_await resource_of(saved);
    if (!served.ok()) co_return ok();  // The first pass has reported it.
    co_return co_await restore_owners(restore_, *served, saved, report_.missing > 0);
  }

  void record(const std::string& resource, const std::string& name, const Result<Restored>& result) {
    const bool is_skipped = result.ok() && result->is_skipped;
    if (!result.ok() && first_missing_.empty() && stage_of_resource(resource) <= ObjectStage::kRestrictions)
      first_missing_ = resource + "/" + name;
    if (++(!result.ok() ? report_.missing
           : is_skipped ? report_.skipped
                        : report_.restored) > kOutcomesListed)
      return;
    const std::string& why = result.ok() ? result->why : result.error().message();
    report_.items.push_back({resource, name,
                             !result.ok() ? kObjectMissing
                             : is_skipped ? kObjectSkipped
                                          : kObjectRestored,
                             std::string(utf8_head(why, kReasonBytes))});
  }

  ObjectRestore restore_;
  const Run& run_;
  ObjectReport report_;
  std::map<api::Gvk, Result<api::Gvr>> served_;
  // Without a claim, a Secret or a restriction, a workload could start on new data or unrestricted.
  std::string first_missing_;
};

}  // namespace

rt::Task<Result<api::Json>> restore_namespace(const Run& run, Status& status, Request& request) {
  MK_CO_ASSIGN(auto spec, api::record::decode<volumes::OperationSpec>(request.body));
  spec.type = volumes::OperationType::kRestore;
  if (spec.to_ns == spec.ns) spec.to_ns.clear();
  MK_CO_TRY(spec.check());
  if (spec.ns.empty() || spec.in_place || !(spec.claim + spec.to_claim + spec.node).empty())
    co_return Error(Reason::kInvalid, "objects are restored for a whole namespace, and never in place");
  for (const std::string_view system : {"kube-system", "kube-public", "kube-node-lease"})
    if (spec.ns == system || spec.to_ns == system)
      co_return Error(
          Reason::kInvalid,
          fmt::format("the objects of {} are not restored, because they include the cluster's own state "
                      "and credentials that may have been revoked",
                      system));
  const std::string target = spec.to_ns.empty() ? spec.ns : spec.to_ns;
  NamespaceRestore restore({run, status, request, std::move(spec), target});
  co_return co_await restore.run();
}

}  // namespace mk::backup
