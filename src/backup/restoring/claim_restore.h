#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "operations/restore.h"
#include "restoring/namespace_plan.h"
#include "restoring/saved_state.h"

// Restores the claims among a namespace's objects, each with its data or not at all.
namespace mk::backup {

struct ClaimSurvey {
  const Run& run;
  const ObjectRequest& request;
  const Manifest& manifest;
  std::shared_ptr<SavedState> state;
  std::vector<std::string>& notes;
  std::optional<Result<ChosenBackup>> copies = {};  // of all claims, chosen when the first needs one
  std::set<std::string> kept = {};  // the claims that have their present data instead of the backup's
};

// Decides the step of a saved claim, and changes nothing. An error says why the claim is missing.
rt::Task<Result<void>> survey_claim(ClaimSurvey& survey, ObjectStep& step, api::Object saved);

// Carries out kRebind, and ends the step.
rt::Task<Result<void>> rebind_claim(const Run& run, ObjectStep& step, api::Object saved);

// Turns kRestoreData into kAwaitData, unless the claim has a volume by now.
rt::Task<Result<void>> begin_claim_data(const Run& run, const NamespacePlan& plan, ObjectStep& step);
// Drives the operation of kAwaitData, and adds its name to `operations`. The step stays pending, with a
// reason, while that operation waits.
rt::Task<Result<void>> await_claim_data(const Run& run, const NamespacePlan& plan, ObjectStep& step,
                                        std::vector<std::string>& operations);

}  // namespace mk::backup
