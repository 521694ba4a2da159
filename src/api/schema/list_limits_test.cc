#include "mk/api/list_limits.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::api;

namespace {

const Type& kind(const char* group, const char* name) {
  return *builtin_schema().type(Gvk{group, "v1", name});
}

Json entries(std::size_t count) {
  return JsonArray(count, JsonObject());
}

Json pod_with(std::string_view path, std::size_t count) {
  Json out = JsonObject();
  set(out, path, entries(count));
  return out;
}

std::string refusal(const Json& pod, const Json* old = nullptr, bool is_status = false,
                    const ListLimits& limits = {}) {
  const auto cause = limits.check(kind("", "Pod"), pod, old, is_status);
  return cause ? cause->field + ": " + cause->message : "";
}

}  // namespace

TEST_CASE("a refusal names the field, its limit and the setting") {
  CHECK(refusal(pod_with("spec.topologySpreadConstraints", 100)).empty());
  CHECK(refusal(pod_with("spec.topologySpreadConstraints", 101)) ==
        "spec.topologySpreadConstraints: Too many: 101: must have at most 100 items in the whole object; the "
        "servers' setting --list-limit PodSpec.topologySpreadConstraints=NUMBER raises this limit");
  CHECK_THAT(refusal(pod_with("spec.tolerations", 1001)), Catch::Contains("at most 1000 items"));
}

TEST_CASE("the lists of one field count together, and the largest is named") {
  Json pod = JsonObject();
  set(pod, "spec.containers", JsonArray{pod_with("env", 4000), pod_with("env", 6000)});
  CHECK(refusal(pod).empty());
  set(pod, "spec.initContainers", JsonArray{pod_with("env", 1)});
  CHECK_THAT(refusal(pod), Catch::StartsWith("spec.containers[1].env: Too many: 10001"));
}

TEST_CASE("a stored object keeps its size, but does not grow") {
  const Json stored = pod_with("spec.containers", 3000);
  CHECK(refusal(stored, &stored).empty());
  CHECK(refusal(pod_with("spec.containers", 2999), &stored).empty());
  CHECK_FALSE(refusal(pod_with("spec.containers", 3001), &stored).empty());
  CHECK_FALSE(refusal(pod_with("spec.volumes", 1001), &stored).empty());
  Json running = stored;
  set(running, "status.containerStatuses", entries(3000));
  CHECK(refusal(running, &stored, true).empty());
  set(running, "status.containerStatuses", entries(3001));
  CHECK_FALSE(refusal(running, &stored, true).empty());
}

TEST_CASE("the expressions of device selectors count their bytes") {
  Json selector = JsonObject(), device_class = JsonObject();
  set(selector, "cel.expression", text(std::string(10'000, '1')));
  set(device_class, "spec.selectors", JsonArray(14, selector));
  const auto cause = ListLimits().check(kind("resource.k8s.io", "DeviceClass"), device_class, nullptr, false);
  CHECK_THAT(cause.value().message, Catch::Contains("at most 131072 bytes"));
}

TEST_CASE("a setting raises the limit of an existing field") {
  const ListLimits raised = ListLimits::parse({"PodSpec.volumes=2000"}).value();
  CHECK(refusal(pod_with("spec.volumes", 2000), nullptr, false, raised).empty());
  CHECK_FALSE(refusal(pod_with("spec.volumes", 2001), nullptr, false, raised).empty());
  for (const char* wrong :
       {"", "=", "PodSpec.volumes", "PodSpec.volumes=", "PodSpec.volumes=999", "PodSpec.volume=2000",
        "PodSpec.nodeName=2000", "volumes=2000", "PodSpec.volumes=-1", "PodSpec.*=2000"})
    CHECK_FALSE(ListLimits::parse({wrong}).ok());
}

TEST_CASE("each row of the table that names one field names one of the schema") {
  for (const ListLimit& row : default_list_limits()) {
    if (row.field.ends_with('*')) continue;
    CAPTURE(row.field);
    CHECK(ListLimits().of(row.field) == row.entries);
    CHECK(ListLimits::parse({std::string(row.field) + "=1000000"}).ok());
  }
}
