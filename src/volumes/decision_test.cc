#include "mk/volumes/decision.h"

#include <fmt/core.h>

#include <catch2/catch.hpp>
#include <map>

#include "mk/base/strings.h"
#include "site_model.h"

namespace mk::volumes {
namespace {

// Every pair of requests gets every fault at every step. Returns the first violation, or "".
std::string simulate_all(model::Planted planted, std::map<Phase, int>& ends) {
  const char* seeds = std::getenv("MK_SEEDS");
  const std::int64_t rounds = 1 + parse_int(seeds == nullptr ? "" : seeds).value_or(0) / 10;
  constexpr int kRequests = 5, kFaults = 7, kPairs = kRequests * kRequests;
  std::mt19937 random(1);
  for (int run = 0; run < rounds * kPairs * kFaults * model::Site::kFaultySteps; ++run) {
    const int first = run % kRequests, second = run / kRequests % kRequests, fault = run / kPairs % kFaults,
              step = run / kPairs / kFaults % model::Site::kFaultySteps;
    model::Site site(static_cast<unsigned>(random()), planted);
    try {
      site.run(static_cast<model::Request>(first), static_cast<model::Request>(second),
               static_cast<model::Fault>(fault), step);
    } catch (const model::Violation& violation) {
      return fmt::format("run {}, requests {} and {}, fault {} at step {}: {}", run, first, second, fault,
                         step, violation.what());
    }
    for (const Operation& each : site.operations()) ++ends[each.status.phase];
  }
  return "";
}

TEST_CASE("no fault at any step of two operations loses the newest data or mixes two times") {
  std::map<Phase, int> ends;
  REQUIRE_THAT(simulate_all(model::Planted::kNone, ends), Catch::Equals(""));
  for (const Phase phase : {Phase::kSucceeded, Phase::kFailed, Phase::kCancelled}) CHECK(ends[phase] > 100);
}

TEST_CASE("the simulation of operations finds each planted fault") {
  using enum model::Planted;
  const auto planted = GENERATE(kNoTrash, kNoStop, kEarlyRelease, kLateCancellation, kIgnoredWithdrawal,
                                kNoRewind, kAnySuccessor, kUnaskedRelocation);
  CAPTURE(planted);
  std::map<Phase, int> ends;
  CHECK_FALSE(simulate_all(planted, ends).empty());
}

TEST_CASE("an operation in a restored store replaces and discards nothing") {
  using enum OperationType;
  const auto type = GENERATE(kMove, kConvert, kRestore, kUndelete);
  const auto stage = static_cast<Stage>(GENERATE(range(0, 8)));
  Operation operation{
      "a",
      "a",
      {type},
      {.cluster = "former", .items = {{.uid = "u", .mode = HoldMode::kReplace, .stage = stage}}}};
  operation.status.phase = stage > Stage::kVerified    ? Phase::kFinishing
                           : stage == Stage::kVerified ? Phase::kSwitching
                                                       : Phase::kCopying;
  Observed volume{.exists = true, .hold = {"a", "a", HoldMode::kReplace}};
  for (int steps = 0; !operation.status.has_ended(); ++steps) {
    REQUIRE(steps < 20);
    const Step step = decide(operation, {volume}, "present");
    if (step.needs_node()) REQUIRE((type == kRestore && volume.hold.mode == HoldMode::kIfMissing));
    if (step.action == Action::kHold || step.action == Action::kEnd) volume.hold = step.hold;
    operation.status = after_success(operation, step, "present");
  }
  CHECK_FALSE(volume.hold.is_active());
  CHECK(operation.status.phase != Phase::kSucceeded);
}

TEST_CASE("an operation that replaces data ends at a failure before its exchange, and any other waits") {
  const auto type = GENERATE(OperationType::kRestore, OperationType::kUndelete);
  const auto mode = GENERATE(HoldMode::kReplace, HoldMode::kIfMissing);
  const auto failing = GENERATE(Action::kCopy, Action::kStop, Action::kVerify, Action::kSwitch);
  const bool is_patient = GENERATE(false, true);
  CAPTURE(type, mode, failing, is_patient);
  Operation operation{"a",
                      "a",
                      {type},
                      {.phase = Phase::kCopying,
                       .cluster = "c",
                       .items = {{.uid = "u", .mode = HoldMode::kIfMissing}, {.uid = "v", .mode = mode}}}};
  std::vector<Observed> volumes(2, {.exists = true});
  int failures = 0;
  for (int steps = 0; !operation.status.has_ended(); ++steps) {
    REQUIRE(steps < 30);
    const Step step = decide(operation, volumes, "c");
    if (step.action == Action::kHold || step.action == Action::kEnd) volumes[step.item].hold = step.hold;
    operation.status = step.action == failing && failures++ == 0
                           ? after_failure(operation, step, "no space", is_patient)
                           : after_success(operation, step, "c");
  }
  const bool ends = mode == HoldMode::kReplace && failing != Action::kSwitch && !is_patient;
  CHECK(operation.status.phase == (ends ? Phase::kFailed : Phase::kSucceeded));
  CHECK(operation.status.message.ends_with("no space") == ends);
  for (const Observed& each : volumes) CHECK_FALSE(each.hold.is_active());
}

TEST_CASE("a hold is read as it was written, and one of a later version holds the pods") {
  using namespace api::volume;
  const auto annotated = [](const std::string& annotations) {
    return api::Object(
        api::parse_yaml("{kind: PersistentVolume, metadata: {annotations: {" + annotations + "}}}").value());
  };
  const Hold hold{"move-1", "u", HoldMode::kMove, "a", "b", GENERATE(false, true), GENERATE(false, true)};
  const api::Object held = with_hold(annotated("mk.io/restore-from: x"), hold);
  CHECK(hold_of(held) == hold);
  CHECK(held.annotation("mk.io/move-to") == "b");
  const api::Object ended = with_hold(held, ended_hold(hold));
  CHECK(api::to_json(api::object(ended.json(), "metadata.annotations")) == R"({"mk.io/former-node":"a"})");
  CHECK(hold_of(annotated("mk.io/restore: replace")) == Hold{.mode = HoldMode::kReplace});
  CHECK_FALSE(may_mount(hold_of(annotated(R"(mk.io/operation: '{"version":2}')")), true));
}

}  // namespace
}  // namespace mk::volumes
