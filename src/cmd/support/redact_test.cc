#include "support/redact.h"

#include <catch2/catch.hpp>

using namespace mk;

namespace {

std::string redacted(const char* yaml) {
  api::Json object = api::parse_yaml(yaml).value();
  cmd::redact_object(object);
  return api::to_yaml(object);
}

constexpr const char* kPod = R"(
metadata:
  name: a
  annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2, note: kept}
spec:
  containers:
  - args: [--level=3, --db-password=hunter2, "postgres://me:hunter2@db/shop"]
    env: [{name: PIN, value: hunter2}, {name: KEY, valueFrom: {secretKeyRef: {name: s, key: k}}}]
)";

}  // namespace

TEST_CASE("Values of Secrets, ConfigMaps and variables are left out, their names are not", "[support]") {
  CHECK(redacted("{kind: Secret, data: {password: aHVudGVyMg==}}") ==
        "kind: Secret\ndata:\n  password: (12 characters removed)\n");
  CHECK(redacted("{kind: ConfigMap, data: {app.conf: 'user = me'}}") ==
        "kind: ConfigMap\ndata:\n  app.conf: (9 characters removed)\n");
  const std::string pod = redacted(kPod);
  CHECK(pod.find("hunter2") == std::string::npos);
  for (const char* kept : {"note: kept", "--level=3", "name: PIN", "secretKeyRef", "postgres://me:"})
    CHECK(pod.find(kept) != std::string::npos);
}

TEST_CASE("Values of Helm charts and arguments after a secret's flag are left out", "[support]") {
  for (const char* object :
       {"spec: {valuesContent: 'pin: 4711', set: {pin: 4711, s3.id: '4711'}}",
        "args: [--set-string, pin=4711, --db-password, '4711']", "spec: {password: 4711}"})
    CHECK(redacted(object).find("4711") == std::string::npos);
}

TEST_CASE("Values of request headers and a chart's structured values are left out", "[support]") {
  for (const char* object :
       {"spec: {headers: {customRequestHeaders: {X-Pin: '4711'}}}",
        "httpGet: {httpHeaders: [{name: X-Pin, value: '4711'}]}",
        "requestHeaderModifier: {set: [{name: X-Pin, value: '4711'}], add: [{name: X-Pin, value: '4711'}]}",
        "spec: {values: {X-Pin: {list: [4711, {a: '4711'}]}}}"}) {
    CHECK(redacted(object).find("4711") == std::string::npos);
    CHECK(redacted(object).find("X-Pin") != std::string::npos);
  }
  CHECK(redacted("{matchExpressions: [{values: [kept]}], capabilities: {add: [kept]}}").find("removed") ==
        std::string::npos);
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
