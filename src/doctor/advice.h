#pragma once

#include <optional>

#include "facts.h"
#include "mk/base/finding_reasons.h"

// The commands of findings. Patterns and comments are literals, and each value is quoted, so an object's text
// cannot add a command.
namespace mk::doctor {

// A finding without its subject and its reason.
struct Explanation {
  std::string what;
  Advice advice;
  std::string output = {};
};
// `cited` is the reason that the object's status or event gives.
Finding finding_about(const Cluster& cluster, const Object& object, const FindingReason& reason,
                      Explanation why, std::string_view cited = {});

AdviceStep kubectl(const char* verb, const Object& object);  // "mk kubectl VERB -n shop deployment/web"
AdviceStep kubectl(const char* verb, std::string_view kind, const api::Json& object);
AdviceStep kubectl_in(std::string_view ns, const char* words);

Advice inspect(AdviceStep step, const char* comment = "");
Advice inspect(const char* cluster_command, const char* comment = "");
Advice inspect_on(std::string machine, const char* command, const char* comment = "");
Advice describe(const Object& object);
Advice decide(AdviceStep step, const char* condition);

// What a change does. Only a rule that has proved the cause, and that the change removes it, says `proven`.
struct Effect {
  Advice::Kind kind;
  const char* text;
};
constexpr Effect proven(const char* effect) {
  return {Advice::Kind::kRepair, effect};
}
constexpr Effect conditional(const char* condition_and_effect) {
  return {Advice::Kind::kDecision, condition_and_effect};
}

// A JSON patch of this very object, and not of a namesake in another cluster.
AdviceStep patch(const Object& object, api::JsonArray operations);
api::Json patch_operation(const char* op, std::string_view path, api::Json value);

// Replaces a value wherever the path to it ends with one of `fields`, such as "/limits/memory".
struct Replacement {
  std::vector<std::string> fields;
  api::Json from, to;
  std::string_view within = {};  // only in the container or the volume of this name
};

// These patch an object; for a pod they patch the template of its workload. nullopt: the object does not have
// the value, the field cannot change, or a controller would undo the change.
std::optional<Advice> replace_value(const Cluster& cluster, const Object& object,
                                    const Replacement& replacement, Effect effect);
// `path` is below the pod's spec: "/tolerations". The patch fails if the workload has changed meanwhile.
std::optional<Advice> add_to_pod_spec(const Cluster& cluster, const Object& pod, std::string_view path,
                                      api::Json value, Effect effect);
// Deletes a pod of a StatefulSet, unless it has been replaced by one of another revision.
Advice replace_pod(const Object& pod, Effect effect);

// An object refers to one that does not exist. `fields` are the places of such references.
Explanation explain_missing(const Cluster& cluster, const Object& referrer, std::string_view collection,
                            std::string_view name, std::vector<std::string> fields);

}  // namespace mk::doctor
