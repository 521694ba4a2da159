#include "restoring/namespace_survey.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "destination/listing.h"
#include "mk/api/validation.h"
#include "mk/api/views/corev1.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "operations/operation_steps.h"
#include "restoring/claim_restore.h"
#include "restoring/inert_copy.h"
#include "restoring/namespace_store.h"
#include "restoring/new_namespace.h"
#include "restoring/object_restore.h"
#include "restoring/service_addresses.h"

namespace mk::backup {
namespace {

using api::resources::kNamespaces;

constexpr char kEnforcedLevel[] = "pod-security.kubernetes.io/enforce";

struct SavedNamespace {
  Manifest manifest;
  std::shared_ptr<SavedState> state;
  api::Object object;
  std::set<std::string> resources;
};

std::string transit_directory(const Run& run) {
  return run.server.options.paths().backup() + "/transit";
}

Result<bool> has_named_object(SavedNamespace& saved, std::string_view word) {
  const api::Key key(std::string(saved.object.name()), std::string(word.substr(word.find('/') + 1)));
  for (const std::string& resource : saved.resources) {
    MK_ASSIGN(const api::Object object, saved.state->find(resource, key));
    if (object && is_named_by(word, resource, object)) return true;
  }
  return false;
}

// The newest backup that has the namespace and the named objects. Only its snapshot tells, because the
// namespace may have no claim. Blocking.
Result<SavedNamespace> choose_saved_namespace(const AllBackups& all, const ObjectRequest& request,
                                              const Choice& choice, const std::string& scratch) {
  std::string lacking = "the namespace " + request.ns;
  std::optional<SavedNamespace> half_restored;
  for (const Located& each : all.backups) {
    const auto& [catalog, backup] = each;
    if (!backup.fits(choice)) continue;
    auto state = SavedState::download(catalog, backup, scratch);
    if (!state.ok())
      return std::move(state).error().wrap(
          fmt::format("backup {} cannot be read (--number chooses another)", backup.number));
    SavedNamespace out;
    out.state = *state;
    MK_ASSIGN(out.object, out.state->find(kNamespaces.qualified(), api::Key("", request.ns)));
    if (!out.object || out.object.deleting()) continue;
    MK_ASSIGN(out.resources, out.state->resources_in(request.ns));
    bool has_all = true;
    for (const std::string& word : request.objects) {
      MK_ASSIGN(const bool has_it, has_named_object(out, word));
      has_all = has_all && has_it;
    }
    lacking = fmt::format("{} in the namespace {}", join(request.objects, " and "), request.ns);
    if (!has_all) continue;
    MK_ASSIGN(out.manifest, request.number == 0 ? load_freshest(all, each) : catalog.load(backup));
    // Such a namespace has only what an undelete or an unfinished restore had brought by then.
    const bool lacks_objects = out.object.find_annotation(kAwaitsObjects) &&
                               std::ranges::none_of(out.resources, [](const std::string& resource) {
                                 return stage_of_resource(resource) == ObjectStage::kWorkloads;
                               });
    if (!lacks_objects || !request.objects.empty()) return out;
    if (!half_restored) half_restored = std::move(out);
  }
  if (half_restored) return std::move(*half_restored);
  return Error(
      Reason::kNotFound,
      fmt::format("no {}backup has {}", choice.number == 0 && choice.until.empty() ? "" : "such ", lacking));
}

// mk creates the objects with its own rights, so they must not get into a namespace that their authors could
// not write to, or that is less restricted than theirs.
Result<void> check_target(const api::Object& present, const api::Object& saved, bool gets_saved_labels) {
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
  else if (level(present) < level(saved) && !gets_saved_labels)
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

class Surveyor {
 public:
  Surveyor(const Run& run, ObjectRequest request) : run_(run), request_(std::move(request)) {}

  rt::Task<Result<Survey>> survey() {
    MK_CO_TRY(check_object_request(request_));
    MK_CO_ASSIGN(present_, co_await run_.find(kNamespaces, api::Key("", request_.target())));
    if (present_ && present_.deleting())
      co_return Error(Reason::kConflict, "the namespace " + request_.target() +
                                             " is being deleted; repeat the command when it is gone");
    MK_CO_ASSIGN(all_, co_await find_backups(run_, request_.number));
    out_.notes = all_.notes_for_restore();
    MK_CO_ASSIGN(const Choice choice, co_await choice_of_backup());
    auto choose = [all = all_, request = request_, choice, scratch = transit_directory(run_)] {
      return choose_saved_namespace(all, request, choice, scratch);
    };
    MK_CO_ASSIGN(saved_, co_await run_.blocking(std::move(choose)));
    out_.state = saved_.state;
    MK_CO_ASSIGN(out_.plan, co_await survey_target());
    MK_CO_ASSIGN(auto candidates, co_await survey_objects());
    if (!request_.is_copy()) MK_CO_TRY(co_await survey_other_backups(candidates));
    MK_CO_ASSIGN(out_.plan, plan_objects(out_.plan, std::move(candidates)));
    MK_CO_TRY(check_covers_unfinished());
    co_return std::move(out_);
  }

 private:
  // An unfinished restore and an inert copy keep their backup, unless the request chooses one.
  rt::Task<Result<Choice>> choice_of_backup() {
    MK_CO_ASSIGN(const auto plans, co_await stored_plans(run_));
    for (const StoredPlan& each : plans)
      if (present_ && each.plan.target_uid == present_.uid()) unfinished_ = each;
    if (!request_.plan.empty()) co_return Choice{backup_of_consent(request_.plan), ""};
    if (request_.number != 0 || !request_.until.empty() || !request_.objects.empty() || !present_)
      co_return Choice{request_.number, request_.until};
    std::int64_t begun = request_.is_copy() ? parse_int(present_.annotation(kInertCopy)).value_or(0) : 0;
    if (unfinished_ && unfinished_->plan.request.ns == request_.ns &&
        unfinished_->plan.phase == NamespacePlan::Phase::kRunning)
      begun = unfinished_->plan.number;
    if (std::ranges::none_of(all_.backups,
                             [begun](const Located& each) { return each.backup.number == begun; }))
      co_return Choice();
    out_.notes.push_back(
        fmt::format("this continues the restore of backup {}; --number chooses another", begun));
    co_return Choice{begun, ""};
  }

  // The new plan replaces the stored one, whose owner has been told that the server finishes it.
  Result<void> check_covers_unfinished() const {
    if (!unfinished_ || unfinished_->plan.phase != NamespacePlan::Phase::kRunning) return ok();
    std::set<std::string> covered;
    for (const ObjectStep& step : out_.plan.steps)
      if (step.is_pending() || needless_.contains(step.subject())) covered.insert(step.subject());
    for (const ObjectStep& step : unfinished_->plan.steps)
      if (step.is_pending() && !covered.contains(step.subject()))
        return Error(
            Reason::kConflict,
            fmt::format(
                "an unfinished restore of this namespace has yet to bring {}. Nothing was changed. {}",
                step.subject(), way_out(*unfinished_)));
    return ok();
  }

  // The plan without its steps.
  rt::Task<Result<NamespacePlan>> survey_target() {
    NamespacePlan plan{.request = request_,
                       .number = saved_.manifest.number,
                       .time = saved_.manifest.time,
                       .cluster = run_.server.files.cluster_id,
                       .is_fresh = !present_,
                       .is_inert = request_.is_copy() && !request_.activates};
    out_.space = {kNamespaces.qualified(), request_.target()};
    if (!request_.is_copy()) plan.is_inert = saved_.object.find_annotation(kInertCopy).has_value();
    if (!present_) co_return plan;
    plan.target_uid = present_.uid();
    plan.copied_from = parse_int(present_.annotation(kInertCopy)).value_or(0);
    if (present_.find_annotation(kAwaitsObjects)) {
      MK_CO_ASSIGN(const bool is_in_use, co_await has_workloads(run_, request_.target()));
      plan.is_fresh = !is_in_use;
    }
    const bool lacks_settings = plan.is_fresh && !present_.find_annotation(kRestoredFrom);
    if (!request_.skips_checks) MK_CO_TRY(check_target(present_, saved_.object, lacks_settings));
    if (lacks_settings) co_return plan;
    out_.space.end(ObjectStep::Action::kSkip, describe_existing(present_, saved_.object));
    // The policy of an inert copy would cut off the pods that the namespace has already.
    if (plan.is_inert && request_.is_copy() && present_.annotation(kRestoredFrom) != saved_.object.uid())
      co_return Error(Reason::kConflict, "the namespace " + request_.target() +
                                             " exists, so it cannot be an inert copy; add --activate");
    // A copy stays inert or active, also when it is restored from a backup of its own.
    plan.is_inert = !request_.activates && present_.find_annotation(kInertCopy).has_value();
    co_return plan;
  }

  rt::Task<Result<std::vector<Candidate>>> survey_objects() {
    MK_CO_ASSIGN(const auto services, co_await run_.list(api::resources::kServices));
    const AddressBook addresses(services);
    ClaimSurvey claims{run_, request_, saved_.manifest, saved_.state, out_.notes};
    std::vector<Candidate> out;
    for (const std::string& resource : in_restoring_order(saved_.resources)) {
      run_.show(resource);
      const std::size_t first = out.size();
      for (std::string after;;) {
        MK_CO_ASSIGN(auto page, co_await run_.blocking([state = saved_.state, resource, ns = request_.ns,
                                                        after] { return state->page(resource, ns, after); }));
        if (page.empty()) break;
        after = page.back().name;
        for (const SavedState::Saved& each : page) {
          Candidate& candidate = out.emplace_back(Candidate{{resource, each.name}});
          const Result<void> surveyed =
              each.object.ok() ? co_await survey_object(candidate, *each.object, addresses, claims)
                               : Result<void>(each.object.error());
          if (!surveyed.ok()) candidate.step.end(ObjectStep::Action::kMiss, surveyed.error().message());
          if (candidate.step.action == ObjectStep::Action::kSkip) needless_.insert(candidate.step.subject());
          if (candidate.step.action == ObjectStep::Action::kRestoreData)
            restored_claims_[each.name] = out.size() - 1;
          if (each.object.ok() && stage_of_resource(resource) == ObjectStage::kWorkloads)
            note_mixed_times(out, resource, *each.object, claims.kept);
        }
      }
      keep_order_of_age(std::span(out).subspan(first));
    }
    co_return out;
  }

  // A program may keep one database in several claims.
  void note_mixed_times(std::vector<Candidate>& all, const std::string& resource, const api::Object& saved,
                        const std::set<std::string>& kept) const {
    using api::places::Place;
    if (kept.empty() || restored_claims_.empty() || !why_left_out(resource, saved, request_.target()).empty())
      return;
    api::places::Site::Lists lists{{resource.substr(0, resource.find('.')), {saved}}};
    if (resource == "statefulsets.apps")
      lists[api::volume::kClaims.resource] = saved_claims_;  // for its templates
    const api::places::Site alone(std::move(lists));
    for (const api::places::Workload& workload : alone.workloads()) {
      const auto other = std::ranges::find_if(workload.places, [&kept](const Place& each) {
        return each.kind == Place::Kind::kClaim && kept.contains(each.name);
      });
      if (other == workload.places.end()) continue;
      for (const Place& place : workload.places) {
        if (place.kind != Place::Kind::kClaim || !restored_claims_.contains(place.name)) continue;
        Candidate& claim = all[restored_claims_.at(place.name)];
        claim.conflict = fmt::format("{} would get data of {} beside the present data of the claim {}",
                                     workload.subject(), claim.step.volume.time, other->name);
      }
    }
  }

  // An error says why the object is missing.
  rt::Task<Result<void>> survey_object(Candidate& out, api::Object saved, const AddressBook& addresses,
                                       ClaimSurvey& claims) {
    ObjectStep& step = out.step;
    const ObjectStage stage = stage_of_resource(step.resource);
    out.effect = effect_of(step.resource, saved);
    if (is_ranked_by_age(step.resource, saved)) out.created = api::metadata_of(saved).creation_timestamp();
    if (stage == ObjectStage::kClaims) saved_claims_.push_back(saved);
    out.is_named = std::ranges::any_of(
        request_.objects, [&](const std::string& word) { return is_named_by(word, step.resource, saved); });
    // A deleted claim stays while a pod uses it, and that pod's workload must not start on an empty one.
    const bool was_in_use = stage == ObjectStage::kClaims && saved.deleting() && !has_controller(saved);
    if (std::string why = why_left_out(step.resource, saved, request_.target());
        !why.empty() && !was_in_use) {
      step.end(ObjectStep::Action::kSkip, std::move(why));
      co_return ok();
    }
    if (stage == ObjectStage::kClaims) co_return co_await survey_claim(claims, step, saved);
    out.not_inert = why_not_inert(step.resource, saved);
    if (out.effect == ObjectEffect::kRuns && out.not_inert.empty() &&
        run_.server.options.disable_network_policy)
      out.not_inert = "mk enforces no NetworkPolicy, so it cannot keep the copy inert";
    MK_CO_ASSIGN(const api::Gvr served, co_await served_.resource_for(run_, step.resource, saved));
    MK_CO_ASSIGN(const api::Object present,
                 co_await run_.find(served, api::Key(request_.target(), step.name)));
    if (present && present.deleting())
      co_return Error(Reason::kConflict, "an object of its name is being deleted");
    if (present && is_in_inert_form(step.resource, present)) {
      step.action = ObjectStep::Action::kActivate;
    } else if (present && !(is_default_account(step) && out_.plan.is_fresh)) {
      step.end(ObjectStep::Action::kSkip, kObjectExists);
    } else if (served == api::resources::kServices && !request_.is_copy()) {
      for (const auto& [address, holder] : addresses.taken_from(saved)) {
        step.given_up.push_back(address);
        out.conflict +=
            fmt::format("{}the Service {} has its {}", out.conflict.empty() ? "" : ", and ", holder, address);
      }
    } else if (stage == ObjectStage::kWorkloads) {
      step.why = why_not_starting(step.resource, saved);
      step.starts = step.why.empty();
      MK_CO_ASSIGN(out.obstacle, co_await why_host_path_differs(served, saved));
    }
    co_return ok();
  }

  // No backup has the files of a hostPath, so a workload must find those that it had, and a copy must not.
  rt::Task<Result<std::string>> why_host_path_differs(api::Gvr resource, api::Object saved) {
    using namespace api::places;
    if (request_.skips_checks || std::ranges::count(Site::sources(), resource) == 0) co_return "";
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
      if (place.is_written && request_.is_copy())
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

  // Finds the applications and claims that neither the namespace nor the chosen backup has.
  rt::Task<Result<void>> survey_other_backups(const std::vector<Candidate>& candidates) {
    constexpr std::size_t kListedMax = 2000;
    const auto newest = co_await run_.blocking([first = all_.backups.front(), chosen = saved_.manifest] {
      return first.backup.number == chosen.number ? Result<Manifest>(chosen)
                                                  : first.catalog.load(first.backup);
    });
    if (!newest.ok()) {
      out_.notes.push_back("other backups may have more objects: " + newest.error().message());
      co_return ok();
    }
    std::set<std::int64_t> numbers;
    for (const Located& each : all_.backups) numbers.insert(each.backup.number);
    std::set<std::string> known;
    for (const Candidate& each : candidates) known.insert(each.step.subject());
    for (const api::Gvr& resource : api::places::Site::sources()) {
      if (!is_in_inventory(resource.qualified())) continue;
      MK_CO_ASSIGN(const auto objects, co_await run_.list(resource, request_.ns));
      for (const api::Object& each : objects)
        known.insert(fmt::format("{}/{}", resource.qualified(), each.name()));
    }
    for (const Holding& each : newest->inventory) {
      const std::int64_t number = each.newest_among(numbers);
      if (each.ns == request_.ns && number != 0 && out_.elsewhere.size() < kListedMax &&
          known.insert(each.resource + "/" + each.name).second)
        out_.elsewhere.push_back({each.resource, each.name, number});
    }
    // The last copy of a deleted claim outlasts the backups of its objects.
    for (const Entry& each : newest->deleted)
      if (each.ns == request_.ns && known.insert("persistentvolumeclaims/" + each.claim).second)
        out_.notes.push_back(fmt::format(
            "the deleted claim {0}/{1} is still missing; `mk backup restore --claim {0}/{1}` brings its data "
            "of {2}",
            each.ns, each.claim, each.time));
    co_return ok();
  }

  const Run& run_;
  const ObjectRequest request_;
  api::Object present_;  // the Namespace that gets the objects
  AllBackups all_;
  SavedNamespace saved_;
  ServedResources served_;
  std::optional<StoredPlan> unfinished_;
  std::set<std::string> needless_;                      // the objects that exist, or are never restored
  std::map<std::string, std::size_t> restored_claims_;  // the index of each one's candidate
  std::vector<api::Object> saved_claims_;
  Survey out_;
};

}  // namespace

rt::Task<Result<Survey>> survey_namespace(const Run& run, ObjectRequest request) {
  co_return co_await Surveyor(run, std::move(request)).survey();
}

Result<void> check_object_request(const ObjectRequest& request) {
  const volumes::OperationSpec claims{.type = volumes::OperationType::kRestore,
                                      .ns = request.ns,
                                      .to_ns = request.is_copy() ? request.to_ns : "",
                                      .number = request.number,
                                      .until = request.until};
  MK_TRY(claims.check());
  if (request.ns.empty()) return Error(Reason::kInvalid, "objects are restored for one namespace");
  for (const std::string_view system : {"kube-system", "kube-public", "kube-node-lease"})
    if (request.ns == system || request.to_ns == system)
      return Error(Reason::kInvalid,
                   fmt::format("the objects of {} are not restored, because they include the cluster's own "
                               "state and credentials that may have been revoked",
                               system));
  if (!api::check_dns1123_label(request.target()).empty())
    return Error(Reason::kInvalid, "the name of a namespace has only lower-case letters, digits and hyphens");
  if (request.activates && !request.is_copy())
    return Error(Reason::kInvalid,
                 "--activate needs the copy's original in --namespace, and its name in --to-namespace");
  for (const std::string& word : request.objects)
    if (const std::size_t slash = word.find('/'); slash == 0 || slash >= word.size() - 1)
      return Error(Reason::kInvalid, "--object needs a kind and a name, such as deployment/web");
  if (request.plan.empty()) return ok();
  const std::int64_t planned = backup_of_consent(request.plan);
  if (planned < 1) return Error(Reason::kInvalid, "--plan needs the text that --dry-run has printed");
  if (request.number != 0 && request.number != planned)
    return Error(Reason::kInvalid, fmt::format("--plan names a plan for backup {}", planned));
  return ok();
}

rt::Task<Result<std::shared_ptr<SavedState>>> open_planned_backup(const Run& run, const NamespacePlan& plan) {
  MK_CO_ASSIGN(const AllBackups all, co_await find_backups(run, plan.request.number));
  for (const Located& each : all.backups)
    if (each.backup.number == plan.number && each.backup.time == plan.time)
      co_return co_await run.blocking([each, scratch = transit_directory(run)] {
        return SavedState::download(each.catalog, each.backup, scratch);
      });
  co_return Error(Reason::kNotFound, fmt::format("no destination that answers has backup {}", plan.number));
}

}  // namespace mk::backup
