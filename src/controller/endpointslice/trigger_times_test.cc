#include "endpointslice/trigger_times.h"

#include <catch2/catch.hpp>

#include "mk/api/json.h"

using namespace mk;

namespace {

api::Object pod(const std::string& name, const std::string& ready_since) {
  return api::Object(api::Json{
      {"metadata", {{"name", name}, {"namespace", "a"}}},
      {"status",
       {{"conditions", api::JsonArray{{{"type", "Ready"}, {"lastTransitionTime", ready_since}}}}}}});
}

const api::Object kService(api::Json{
    {"metadata", {{"name", "web"}, {"namespace", "a"}, {"creationTimestamp", "2026-01-01T00:00:00Z"}}}});

}  // namespace

TEST_CASE("endpoints tell the earliest change that they follow from, once") {
  controller::endpoints::TriggerTimes times;
  const auto one = pod("one", "2026-01-01T00:00:05Z"), two = pod("two", "2026-01-01T00:00:07Z");
  CHECK(times.next(kService, {}) == "2026-01-01T00:00:00Z");
  CHECK(times.next(kService, {one, two}) == "2026-01-01T00:00:05Z");
  CHECK(times.next(kService, {one, two}).empty());
  CHECK(times.next(kService, {one, pod("two", "2026-01-01T00:00:09Z")}) == "2026-01-01T00:00:09Z");
  times.forget("a/web");
  CHECK(times.next(kService, {one}) == "2026-01-01T00:00:00Z");
}

TEST_CASE("a slice has the time of its change, and other annotations stay") {
  api::Json slice{{"metadata", {{"annotations", {{"mine", "x"}}}}}};
  slice = controller::endpoints::with_trigger_time(api::Object(slice), "2026-01-01T00:00:05Z").json();
  CHECK(api::object(slice, "metadata.annotations").size() == 2);
  slice = controller::endpoints::with_trigger_time(api::Object(slice), "").json();
  CHECK(slice == api::Json{{"metadata", {{"annotations", {{"mine", "x"}}}}}});
}
