#include "strategies/job_spec.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/base/strings.h"
#include "strategies/names.h"
#include "strategies/pod_spec.h"
#include "strategies/pod_warnings.h"
#include "strategies/workload.h"

namespace mk::apiserver {

using api::Json;

namespace {

constexpr std::int64_t kIndexedParallelismMax = 100'000, kManyCompletions = 100'000,
                       kMaxWithManyCompletions = 10'000;
constexpr std::size_t kFailureRulesMax = 20, kSuccessRulesMax = 20;
constexpr std::size_t kExitCodesMax = 255;
constexpr std::size_t kManagerMax = 63, kIndexesTextMax = 64UL * 1024;

void validate_exit_codes(const Json& codes, const Path& path, Report& report) {
  check_enum(codes, "operator", {"In", "NotIn"}, path, report);
  const auto& values = api::list(codes, "values");
  const Path values_path = path.child("values");
  if (values.empty()) {
    report.invalid(values_path, Json(values), "at least one value is required");
  } else if (values.size() > kExitCodesMax) {
    report.too_many(values_path, values.size(), kExitCodesMax);
  }
  std::set<std::int64_t> seen;
  for (std::size_t i = 0; i < values.size(); ++i) {
    const auto code = api::num(values[i], "");
    if (api::str(codes, "operator") == "In" && code == 0) {
      report.invalid(values_path[i], code, "must not be 0 for the In operator");
    }
    if (!seen.insert(code).second) report.duplicate(values_path[i], code);
    if (i > 0 && code < api::num(values[i - 1], "")) {
      report.invalid(values_path, Json(values), "must be ordered");
    }
  }
}

bool has_container(const Json& spec, std::string_view name) {
  for (const char* field : {"template.spec.initContainers", "template.spec.containers"}) {
    for (const auto& container : api::list(spec, field)) {
      if (api::str(container, "name") == name) return true;
    }
  }
  return false;
}

void validate_failure_rule(const Json& spec, const Json& rule, const Path& path, Report& report) {
  if (api::str(rule, "action").empty()) {
    report.required(path.child("action"), "valid values: [\"Count\" \"FailIndex\" \"FailJob\" \"Ignore\"]");
  } else {
    check_enum(rule, "action", {"Count", "FailIndex", "FailJob", "Ignore"}, path, report);
  }
  if (api::str(rule, "action") == "FailIndex" && !api::find(spec, "backoffLimitPerIndex")) {
    report.invalid(path.child("action"), "FailIndex", "requires the backoffLimitPerIndex to be set");
  }
  const Json* codes = api::find(rule, "onExitCodes");
  const auto container = codes ? api::str(*codes, "containerName") : std::string_view();
  if (api::find(rule, "onExitCodes.containerName") && !has_container(spec, container)) {
    report.invalid(path.child("onExitCodes.containerName"), container,
                   "must be one of the container or initContainer names in the pod template");
  }
  const auto& conditions = api::list(rule, "onPodConditions");
  if (codes) validate_exit_codes(*codes, path.child("onExitCodes"), report);
  const Path conditions_path = path.child("onPodConditions");
  for (std::size_t i = 0; i < conditions.size(); ++i) {
    const Path condition_path = conditions_path[i];
    const auto type = api::str(conditions[i], "type");
    report.check(condition_path.child("type"), type, api::check_qualified_name(type));
    check_enum(conditions[i], "status", {"False", "True", "Unknown"}, condition_path, report);
  }
  if (codes && !conditions.empty()) {
    report.invalid(path, rule, "specifying both OnExitCodes and OnPodConditions is not supported");
  } else if (!codes && conditions.empty()) {
    report.invalid(path, rule, "specifying one of OnExitCodes and OnPodConditions is required");
  }
}

void validate_failure_policy(const Json& spec, const Path& path, Report& report) {
  const Json* policy = api::find(spec, "podFailurePolicy");
  if (policy == nullptr) return;
  const auto restart = api::str(spec, "template.spec.restartPolicy");
  if (restart == "OnFailure") {
    report.invalid(path.child("template.spec.restartPolicy"), restart,
                   "only \"Never\" is supported when podFailurePolicy is specified");
  }
  const Path policy_path = path.child("podFailurePolicy");
  const Path rules_path = policy_path.child("rules");
  const auto& rules = api::list(*policy, "rules");
  if (rules.size() > kFailureRulesMax) report.too_many(rules_path, rules.size(), kFailureRulesMax);
  for (std::size_t i = 0; i < rules.size(); ++i) validate_failure_rule(spec, rules[i], rules_path[i], report);
}

void validate_success_rule(const Json& spec, const Json& rule, const Path& path, Report& report) {
  const Json* count = api::find(rule, "succeededCount");
  const Json* indexes = api::find(rule, "succeededIndexes");
  if (!count && !indexes) {
    return report.required(path, "at least one of succeededCount or succeededIndexes must be specified");
  }
  const auto completions = api::num(spec, "completions");
  std::int64_t listed = 0;
  if (indexes) {
    if (text_of(*indexes).size() > kIndexesTextMax)
      report.too_long(path.child("succeededIndexes"), kIndexesTextMax);
    const auto intervals = parse_indexes(text_of(*indexes), completions);
    if (intervals.ok()) {
      for (const auto& [first, last] : *intervals) listed += last - first + 1;
    } else {
      report.invalid(path.child("succeededIndexes"), text_of(*indexes),
                     "error parsing succeededIndexes: " + intervals.error().message());
    }
  }
  if (!count) return;
  check_non_negative(rule, "succeededCount", path, report);
  const auto at_most = [&](std::int64_t most, std::string_view what) {
    if (api::num(*count, "") > most)
      report.invalid(path.child("succeededCount"), *count,
                     fmt::format("must be less than or equal to {} ({})", most, what));
  };
  at_most(completions, "the number of specified completions");
  if (indexes) at_most(listed, "the number of indexes in the specified succeededIndexes field");
}

void validate_success_policy(const Json& spec, const Path& path, Report& report) {
  const Json* policy = api::find(spec, "successPolicy");
  if (policy == nullptr) return;
  const Path policy_path = path.child("successPolicy");
  if (api::str(spec, "completionMode") != "Indexed") {
    return report.invalid(policy_path, *policy, "requires indexed completion mode");
  }
  const Path rules_path = policy_path.child("rules");
  const auto& rules = api::list(*policy, "rules");
  if (rules.empty())
    report.required(rules_path, "at least one rules must be specified when the successPolicy is specified");
  if (rules.size() > kSuccessRulesMax) report.too_many(rules_path, rules.size(), kSuccessRulesMax);
  for (std::size_t i = 0; i < rules.size(); ++i) validate_success_rule(spec, rules[i], rules_path[i], report);
}

void validate_indexed_limits(const Json& spec, const Path& path, Report& report) {
  const auto at_most = [&](std::string_view field, std::int64_t most, std::string_view when) {
    if (const auto value = api::num(spec, field); value > most)
      report.invalid(path.child(field), value, fmt::format("must be less than or equal to {}{}", most, when));
  };
  if (!api::find(spec, "completions"))
    report.required(path.child("completions"), "when completion mode is Indexed");
  at_most("parallelism", kIndexedParallelismMax, " when completion mode is Indexed");
  if (const Json* failed = api::find(spec, "maxFailedIndexes");
      failed && api::num(*failed, "") > api::num(spec, "completions", INT32_MAX))
    report.invalid(path.child("maxFailedIndexes"), *failed, "must be less than or equal to completions");
  at_most("maxFailedIndexes", kManyCompletions, "");
  if (api::num(spec, "completions") <= kManyCompletions || !api::find(spec, "backoffLimitPerIndex")) return;
  if (!api::find(spec, "maxFailedIndexes"))
    report.required(path.child("maxFailedIndexes"), "must be specified when completions is above 100000");
  for (const auto field : {"parallelism", "maxFailedIndexes"})
    at_most(field, kMaxWithManyCompletions,
            " when completions are above 100000 and used with backoff limit per index");
}

void validate_indexes(const Json& spec, const Path& path, Report& report) {
  const auto mode = api::str(spec, "completionMode", "NonIndexed");
  if (mode == "Indexed") validate_indexed_limits(spec, path, report);
  if (api::find(spec, "maxFailedIndexes") && !api::find(spec, "backoffLimitPerIndex"))
    report.required(path.child("backoffLimitPerIndex"), "when maxFailedIndexes is specified");
  for (const std::string_view field : {"backoffLimitPerIndex", "maxFailedIndexes"}) {
    check_non_negative(spec, field, path, report);
    if (const Json* value = api::find(spec, field); value && mode == "NonIndexed")
      report.invalid(path.child(field), *value, "requires indexed completion mode");
  }
}

}  // namespace

void validate_job_spec(const Json& spec, const Path& path, Report& report) {
  for (const std::string_view field :
       {"parallelism", "completions", "activeDeadlineSeconds", "backoffLimit", "ttlSecondsAfterFinished"}) {
    check_non_negative(spec, field, path, report);
  }
  check_enum(spec, "completionMode", {"NonIndexed", "Indexed"}, path, report, Presence::kOptional);
  std::vector<std::string> replacements{"Failed"};
  if (!api::find(spec, "podFailurePolicy")) replacements.emplace_back("TerminatingOrFailed");
  check_enum(spec, "podReplacementPolicy", replacements, path, report, Presence::kOptional);
  validate_indexes(spec, path, report);
  validate_failure_policy(spec, path, report);
  validate_success_policy(spec, path, report);
  if (const Json* manager = api::find(spec, "managedBy")) {
    check_domain_path(text_of(*manager), path.child("managedBy"), report);
    if (text_of(*manager).size() > kManagerMax) report.too_long(path.child("managedBy"), kManagerMax);
  }
  const Json* pod_template = api::find(spec, "template");
  if (pod_template == nullptr) return report.required(path.child("template"));
  validate_pod_template(*pod_template, path.child("template"), report);
  const auto restart = api::str(*pod_template, "spec.restartPolicy");
  if (restart == "Always") {
    report.required(path.child("template.spec.restartPolicy"), "valid values: \"OnFailure\", \"Never\"");
  } else {
    check_supported(spec, "template.spec.restartPolicy", {"OnFailure", "Never"}, path, report);
  }
}

Result<IndexIntervals> parse_indexes(std::string_view text, std::int64_t completions) {
  IndexIntervals intervals;
  if (text.empty()) return intervals;
  std::int64_t previous = -1;
  for (const auto interval : split(text, ',')) {
    const auto ends = split(interval, '-');
    if (ends.size() > 2) {
      return Error(Reason::kInvalid, fmt::format("the fragment \"{}\" violates the requirement that an index "
                                                 "interval can have at most two parts separated by '-'",
                                                 interval));
    }
    std::optional<std::int64_t> first;
    for (const auto end : ends) {
      const auto index = parse_int(end);
      if (!index)
        return Error(Reason::kInvalid,
                     fmt::format("cannot convert string to integer for index: \"{}\"", end));
      if (*index >= completions) return Error(Reason::kInvalid, fmt::format("too large index: \"{}\"", end));
      if (*index <= previous)
        return Error(Reason::kInvalid,
                     fmt::format("non-increasing order, previous: {}, current: {}", previous, *index));
      previous = *index;
      if (!first) first = index;
    }
    intervals.emplace_back(first.value_or(previous), previous);
  }
  return intervals;
}

void default_job_template(Json& spec) {
  edit_each(spec, "podFailurePolicy.rules", [](Json& rule) {
    edit_each(rule, "onPodConditions", [](Json& condition) { default_text(condition, "status", "True"); });
  });
  default_pod_template(ensure_object(spec, "template"));
}

void warn_of_job_spec(const Json& object, const std::string& at, std::vector<std::string>& warnings) {
  const Json& spec = value_at(object, at);
  if (api::str(spec, "completionMode") == "Indexed" && api::num(spec, "completions") > kManyCompletions &&
      api::num(spec, "parallelism") > kMaxWithManyCompletions) {
    warnings.push_back(
        at +
        ": In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, "
        "Kubernetes might not be able to track completedIndexes when a big number of indexes fail");
  }
  warn_of_template(object, (at + ".template").c_str(), warnings);
}

}  // namespace mk::apiserver
