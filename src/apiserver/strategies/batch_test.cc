// Jobs and CronJobs through the whole registry, which applies defaults before the strategy prepares an
// object.
#include "bootstrap/cron_time_zones.h"
#include "mk/api/cron.h"
#include "testing/test_api.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;

namespace {

const std::string kJobSpec =
    "{template: {metadata: {labels: {app: pi}}, spec: {restartPolicy: Never, containers: [{name: c, image: "
    "i}]}}}";

std::string cron(const std::string& metadata, const std::string& spec = "") {
  return "{apiVersion: batch/v1, kind: CronJob, metadata: {namespace: default, " + metadata + "}, spec: {" +
         spec + "schedule: '@daily', jobTemplate: {spec: " + kJobSpec + "}}}";
}

std::string zone_of(const api::Object& object) {
  return std::string(object.annotation(api::kDefaultTimeZoneAnnotation));
}

}  // namespace

TEST_CASE("a Job without labels gets those of its pods with the generated ones") {
  TestApi api;
  const auto job = [&api](const std::string& metadata) {
    return api.create("{apiVersion: batch/v1, kind: Job, metadata: {" + metadata + "}, spec: " + kJobSpec +
                      "}");
  };
  const auto bare = job("name: bare");
  CHECK(bare.label("app") == "pi");
  CHECK(bare.label("batch.kubernetes.io/job-name") == "bare");
  CHECK(api::object(job("name: own, labels: {app: pi}").json(), "metadata.labels").size() == 1);
}

TEST_CASE("a CronJob gets no annotation, and a replacement keeps only that for UTC") {
  TestApi api;
  CHECK(zone_of(api.create(cron("name: a"))).empty());
  CHECK(zone_of(api.create(cron("name: b, annotations: {mk.io/default-time-zone: UTC}"))) == "UTC");
  CHECK(zone_of(api.update(TestApi::yaml(cron("name: b")))) == "UTC");
  CHECK(zone_of(api.update(TestApi::yaml(cron("name: b", "timeZone: Asia/Tokyo, ")))).empty());
  CHECK(zone_of(api.create(cron("name: c, annotations: {mk.io/default-time-zone: Local}"))) == "Local");
  CHECK(zone_of(api.update(TestApi::yaml(cron("name: c")))).empty());
  CHECK_FALSE(api.try_create(cron("name: d, annotations: {mk.io/default-time-zone: Asia/Tokyo}")).ok());
}

TEST_CASE("the CronJobs of the earliest releases stay in UTC, and later ones get no annotation") {
  TestApi api;
  const auto stored_zone = [&api](const char* name) {
    return zone_of(api.registry().cacher().get({"batch", "v1", "cronjobs"}, api::Key("default", name)));
  };
  api.create(cron("name: old"));
  api.create(cron("name: zoned", "timeZone: Asia/Tokyo, "));
  api.create(cron("name: local, annotations: {mk.io/default-time-zone: Local}"));
  for (const std::string name : {"first", "second"}) {
    api.restart();
    const auto found = cron_jobs_in_utc(api.registry().cacher());
    api.create(cron("name: " + name));  // the server accepts writes before it has annotated the others
    REQUIRE(api.run(keep_cron_jobs_in_utc(api.registry().cacher(), found)).ok());
  }
  CHECK(stored_zone("old") == "UTC");
  CHECK(stored_zone("local") == "Local");
  for (const char* name : {"zoned", "first", "second"}) CHECK(stored_zone(name).empty());
}
