#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "mk/backup/object_report.h"
#include "mk/volumes/operation.h"
#include "restoring/object_rules.h"

// The plan of a namespace's restore. A dry run prints it, and a restore stores it and carries it out. All
// pure.
namespace mk::backup {

// What happens to one saved object.
struct ObjectStep {
  enum class Action {
    kCreate,
    kRestoreData,  // A VolumeOperation creates the claim with the data of `volume`.
    kAwaitData,    // That operation has begun.
    kRebind,       // The claim gets its retained volume.
    kActivate,     // The object of an inert copy gets the ports of its original.
    kLift,         // The Namespace is no longer an inert copy.
    kDone,
    kSkip,  // It is left out on purpose.
    kMiss,  // It should be restored, but the plan cannot do that.
    kFail,  // Its step has not succeeded.
  };
  std::string resource = {}, name = {};
  Action action = Action::kCreate;
  std::string why = {};
  std::vector<std::string> given_up = {};  // the addresses of a Service that another one has
  volumes::Item volume = {};
  bool starts = false;  // as in an ObjectOutcome
  // It must get a later creation time than the step before it, because its name would give it precedence.
  bool is_younger = false;

  bool is_pending() const { return action < Action::kDone; }
  bool is_missing() const { return action >= Action::kMiss; }
  std::string subject() const { return resource + "/" + name; }
  void end(Action outcome, std::string reason);

  friend constexpr std::array<std::string_view, 10> names_of(Action /*action*/) {
    return {"Create", "RestoreData", "AwaitData", "Rebind", "Activate",
            "Lift",   "Done",        "Skip",      "Miss",   "Fail"};
  }
  static void fields(auto&& field) {
    field("resource", &ObjectStep::resource);
    field("name", &ObjectStep::name);
    field("action", &ObjectStep::action);
    field("why", &ObjectStep::why);
    field("givenUp", &ObjectStep::given_up);
    field("volume", &ObjectStep::volume);
    field("younger", &ObjectStep::is_younger);
  }
};

// The spec of a NamespaceRestore. Only its pending steps and its first failures are stored.
struct NamespacePlan {
  enum class Phase { kRunning, kFailed };
  Phase phase = Phase::kRunning;
  std::string message = {};  // why it waits or has failed
  ObjectRequest request = {};
  std::int64_t number = 0;  // of the backup
  std::string time = {};
  std::string cluster = {};     // the id of the cluster that has planned it
  std::string target_uid = {};  // of the Namespace; empty until it exists
  // The Namespace is gone, or a restore has created it and it has no workload yet.
  bool is_fresh = false;
  bool is_inert = false;
  bool is_partial = false;  // Something stays missing, whatever the pending steps achieve.
  std::vector<ObjectStep> steps = {};
  // These are not stored.
  std::string consent = {};      // as ObjectReport::plan
  std::int64_t copied_from = 0;  // the backup from which the present Namespace was made as an inert copy

  friend constexpr std::array<std::string_view, 2> names_of(Phase /*phase*/) { return {"Running", "Failed"}; }
  static void fields(auto&& field) {
    field("phase", &NamespacePlan::phase);
    field("message", &NamespacePlan::message);
    field("request", &NamespacePlan::request);
    field("backup", &NamespacePlan::number);
    field("time", &NamespacePlan::time);
    field("cluster", &NamespacePlan::cluster);
    field("namespaceUID", &NamespacePlan::target_uid);
    field("fresh", &NamespacePlan::is_fresh);
    field("inert", &NamespacePlan::is_inert);
    field("partial", &NamespacePlan::is_partial);
    field("steps", &NamespacePlan::steps);
  }
};

// What is known of a saved object, before the request and the other objects are considered.
struct Candidate {
  ObjectStep step;
  ObjectEffect effect = ObjectEffect::kNone;
  bool is_named = false;
  std::string not_inert = {};  // why an inert copy cannot have it
  std::string obstacle = {};   // --skip-checks waives it
  std::string conflict = {};   // why it cannot return as it was, which needs consent
  std::string created = {};    // in the backup, if it is ranked by its age
};

// Sorts the candidates of one resource by age, so that each route and port returns to the object that had it.
void keep_order_of_age(std::span<Candidate> candidates);

inline constexpr std::size_t kPlanBytesMax = 1'000'000;  // The store takes an object of 1.5 MiB.

// Gives the plan its steps. The candidates are in the order of their stages. kConflict: the request's consent
// is for other objects.
Result<NamespacePlan> plan_objects(NamespacePlan plan, std::vector<Candidate> candidates);

// A saved NetworkPolicy is missing, so a copy must keep its isolation.
bool lacks_policy(const NamespacePlan& plan);
inline constexpr char kStaysIsolated[] =
    "it is only partly active, and keeps its own NetworkPolicy until the saved ones are back";

// The backup for which the owner has consented, or 0 if that text is no ObjectReport::plan.
std::int64_t backup_of_consent(std::string_view consent);

// The object could run or give access. Without a claim, a Secret or a restriction, a workload could start on
// new data or unrestricted.
bool needs_prerequisites(const ObjectStep& step);

// Holds such objects back while one of those is missing.
class Prerequisites {
 public:
  explicit Prerequisites(const ObjectRequest& request) : is_waived_(request.skips_checks) {}
  // Each step must be noted in its order.
  void note(const ObjectStep& step);
  // Why the step must wait, or "".
  std::string why_waiting(const ObjectStep& step) const;

 private:
  bool is_waived_;
  std::string first_missing_;
};

// A pending step counts as restored in a dry run, and otherwise as missing.
ObjectReport report_of(const NamespacePlan& plan, bool is_dry_run);

}  // namespace mk::backup
