#include "support/redact.h"

#include <catch2/catch.hpp>

using namespace mk;

namespace {

std::string redacted(const char* yaml, const char* version = "v1", const char* kind = "Pod") {
  api::Json object = api::parse_yaml(yaml).value();
  cmd::redact_object(api::parse_gvk(version, kind), object);
  return api::to_yaml(object);
}

constexpr const char* kPod = R"(
metadata:
  name: a
  annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2, note: hunter2}
  labels: {app: kept}
spec:
  containers:
  - args: [--level=3, --db-password=hunter2, "postgres://me:hunter2@db/shop"]
    env: [{name: PIN, value: hunter2}, {name: KEY, valueFrom: {secretKeyRef: {name: s, key: k}}}]
    command: [redis-cli, -a, hunter2]
    image: redis:7
    fieldOfALaterRelease: hunter2
status:
  conditions: [{type: Ready, message: containers are not ready}]
  containerStatuses: [{lastState: {terminated: {exitCode: 3, reason: Error, message: hunter2}}}]
)";

}  // namespace

TEST_CASE("Values of Secrets, ConfigMaps and variables are left out, their names are not", "[support]") {
  CHECK(redacted("{kind: Secret, data: {password: aHVudGVyMg==}}") ==
        "kind: Secret\ndata:\n  password: (12 characters removed)\n");
  CHECK(redacted("{kind: ConfigMap, data: {app.conf: 'user = me'}}") ==
        "kind: ConfigMap\ndata:\n  app.conf: (9 characters removed)\n");
  const std::string pod = redacted(kPod);
  CHECK(pod.find("hunter2") == std::string::npos);
  for (const char* kept :
       {"app: kept", "redis:7", "name: PIN", "secretKeyRef", "are not ready", "exitCode: 3"})
    CHECK(pod.find(kept) != std::string::npos);
}

TEST_CASE("Of an unknown kind only the metadata, the structure and the states remain", "[support]") {
  const std::string chart = redacted(
      "{metadata: {name: shop}, spec: {name: '4711', set: {pin: 4711}, labels: {a: '4711'}}, status: "
      "{conditions: [{type: Failed, message: '4711'}]}}",
      "helm.cattle.io/v1", "HelmChart");
  CHECK_THAT(chart, !Catch::Contains("4711") && Catch::Contains("name: shop") && Catch::Contains("pin:") &&
                        Catch::Contains("type: Failed"));
}

TEST_CASE("Headers, free maps and the output of probes are left out", "[support]") {
  for (const char* object :
       {"httpGet: {httpHeaders: [{name: X-Pin, value: '4711'}]}", "csi: {volumeAttributes: {name: '4711'}}",
        "data: {userName: '4711'}", "metadata: {annotations: {mk.io/backup-command: '4711'}}"})
    CHECK_THAT(redacted(object), !Catch::Contains("4711"));
  CHECK_THAT(redacted("{reason: Unhealthy, message: '4711'}", "v1", "Event"), !Catch::Contains("4711"));
  CHECK_THAT(redacted("{reason: FailedMount, message: no disk}", "v1", "Event"), Catch::Contains("no disk"));
  CHECK_THAT(redacted("metadata: {annotations: {mk.io/a: kept}}", "v1", "Node"), Catch::Contains("kept"));
}

TEST_CASE("Texts lose what looks like a secret, and nothing else", "[support]") {
  const std::pair<std::string, std::string> texts[] = {
      {"joined as van-2 in 3 s", "joined as van-2 in 3 s"},
      {"server --token K10abc.def --node-name a", "server --token (removed) --node-name a"},
      {"'agent' '--token' 'abc' '--debug'", "'agent' '--token' '(removed)' '--debug'"},
      {"token: abc\nnode-name: a", "token: (removed)\nnode-name: a"},
      {"MK_TOKEN=abc\nPROXY=http://me:pw@proxy:80", "MK_TOKEN=(removed)\nPROXY=http://me:(removed)@proxy:80"},
      {"-----BEGIN EC PRIVATE KEY-----\nMHc\n-----END EC PRIVATE KEY-----\nmore", "(removed)\nmore"},
      {"password: \"two words\" more", "password: (removed) more"},
      {"secretKey: abc, S3_ACCESS_KEY='a b'", "secretKey: (removed), S3_ACCESS_KEY=(removed)"},
      {"HTTP_PROXY=me:p@w@proxy:80", "HTTP_PROXY=me:(removed)@proxy:80"},
      {"a bearer token: Bearer 0123456789abcdef", "a bearer token: (removed) (removed)"},
      {"Authorization: Bearer abc", "Authorization: Bearer (removed)"},
  };
  for (const auto& [text, expected] : texts) CHECK(cmd::redact_text(text) == expected);
}

TEST_CASE("The query of a URL and a command that the runtime quotes are left out", "[support]") {
  CHECK(mk::cmd::redact_text("GET /health?auth=4711 failed") == "GET /health?(removed) failed");
  CHECK(mk::cmd::redact_text(R"(start: exec: "mysql -p4711": not found)") == "start: exec: (removed)");
}
