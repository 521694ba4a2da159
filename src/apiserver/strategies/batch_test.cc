// Jobs and CronJobs through the whole registry, which applies defaults before the strategy prepares an
// object.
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

TEST_CASE("a new CronJob is marked for local time, and a replacement keeps the mark") {
  TestApi api;
  CHECK(zone_of(api.create(cron("name: a"))) == "Local");
  CHECK(zone_of(api.update(TestApi::yaml(cron("name: a")))) == "Local");
  CHECK(zone_of(api.create(cron("name: b, annotations: {mk.io/default-time-zone: UTC}"))) == "UTC");
  CHECK(zone_of(api.update(TestApi::yaml(cron("name: b")))) == "UTC");
  CHECK(zone_of(api.create(cron("name: c", "timeZone: Asia/Tokyo, "))).empty());
  CHECK(zone_of(api.update(TestApi::yaml(cron("name: c")))) == "Local");
  CHECK_FALSE(api.try_create(cron("name: d, annotations: {mk.io/default-time-zone: Asia/Tokyo}")).ok());
}
