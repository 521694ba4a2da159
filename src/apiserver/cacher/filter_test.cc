#include "cacher/filter.h"

#include <catch2/catch.hpp>

using namespace mk;

TEST_CASE("a field selector sees an absent number as 0, an absent flag as false, and absent text as empty") {
  const auto value = [](const char* yaml, const char* path) {
    return apiserver::selected_value(api::Object(api::parse_yaml(yaml).value()), path);
  };
  CHECK(value("{kind: Job, status: {}}", "status.successful") == "0");
  CHECK(value("{kind: Job, status: {succeeded: 2}}", "status.successful") == "2");
  CHECK(value("{kind: ReplicaSet}", "status.replicas") == "0");
  CHECK(value("{kind: ReplicationController, status: {}}", "status.replicas") == "0");
  CHECK(value("{kind: Widget}", "status.replicas").empty());
  CHECK(value("{kind: Node, spec: {}}", "spec.unschedulable") == "false");
  CHECK(value("{kind: Pod, spec: {}}", "spec.hostNetwork") == "false");
  CHECK(value("{kind: Pod, spec: {}}", "spec.nodeName").empty());
}
