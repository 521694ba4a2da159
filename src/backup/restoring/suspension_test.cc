#include "restoring/suspension.h"

#include <catch2/catch.hpp>

#include "mk/api/suspended_work.h"
#include "mk/api/views/corev1.h"

using namespace mk;
using namespace mk::backup;

namespace {

api::Object saved_work(const std::string& kind, const std::string& metadata, const std::string& rest) {
  return api::Object(api::parse_yaml("{kind: " + kind + ", metadata: {" + metadata +
                                     "name: pay, namespace: shop}, " + rest + "}")
                         .value());
}

std::string controlled_by(const std::string& version, const std::string& kind) {
  return "ownerReferences: [{apiVersion: " + version + ", kind: " + kind + ", controller: true}], ";
}

}  // namespace

TEST_CASE("a restore suspends the work that had not ended") {
  using enum Suspension;
  const std::string once = "spec: {restartPolicy: Never}";
  const std::pair<api::Object, Suspension> rows[] = {
      {saved_work("Job", "", "spec: {}"), kSuspendJob},
      {saved_work("Job", controlled_by("batch/v1", "CronJob"), "spec: {}"), kSuspendJob},
      {saved_work("Job", controlled_by("helm.cattle.io/v1", "HelmChart"), "spec: {}"), kNone},
      {saved_work("Job", "", "spec: {suspend: true}"), kNone},
      {saved_work("Job", "", "status: {conditions: [{type: Complete, status: 'True'}]}"), kNone},
      {saved_work("Pod", "", once), kGatePod},
      {saved_work("Pod", "", "spec: {restartPolicy: OnFailure}"), kGatePod},
      {saved_work("Pod", controlled_by("flows.example/v1", "Workflow"), once), kGatePod},
      {saved_work("Pod", controlled_by("batch/v1", "Job"), once), kRemovePod},
      {saved_work("Pod", "", once + ", status: {phase: Succeeded}"), kNone},
      {saved_work("Pod", "", "spec: {restartPolicy: Always}"), kNone}};
  for (const auto& [work, expected] : rows) {
    INFO(std::string(work.bytes().view()));
    CHECK(suspension_of(work) == expected);
    CHECK_FALSE(api::is_suspended_by_restore(work));
    if (expected != kSuspendJob && expected != kGatePod) continue;
    CHECK(api::is_suspended_by_restore(suspended(work, "")));
    CHECK(suspension_of(suspended(work, "")) == kNone);
  }
}

TEST_CASE("a suspended pod loses its node and its state, and keeps its author's choice of a node") {
  const api::Object gated = suspended(
      saved_work("Pod", "managedFields: [{fieldsV1: {'f:spec': {'f:nodeName': {}}}}], ",
                 "spec: {restartPolicy: Never, nodeName: old}, status: {phase: Running, podIP: 10.42.0.9}"),
      "new");
  const api::corev1::Pod pod(gated);
  CHECK(pod.spec().node_name().empty());
  CHECK(pod.status().pod_ip().empty());
  CHECK_THAT(
      std::string(gated.bytes().view()),
      Catch::Contains(R"([{"matchFields":[{"key":"metadata.name","operator":"In","values":["new"]}]}])"));
}
