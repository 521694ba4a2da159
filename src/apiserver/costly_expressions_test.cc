#include <fmt/format.h>

#include <ctime>

#include "testing/test_server.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;

namespace {

constexpr const char* kFoos = "/apis/example.com/v1/foos";

double seconds_of(clockid_t clock) {
  timespec time{};
  REQUIRE(::clock_gettime(clock, &time) == 0);
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

// The test's thread is the API's. Processor time does not depend on the machine's load.
template <class Request>
TestServer::Answer off_the_api_thread(const Request& request) {
  const double thread = seconds_of(CLOCK_THREAD_CPUTIME_ID), process = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
  auto answer = request();
  CHECK(seconds_of(CLOCK_THREAD_CPUTIME_ID) - thread < (seconds_of(CLOCK_PROCESS_CPUTIME_ID) - process) / 2);
  return answer;
}

// An expression over all pairs of these costs a few times as much as the API's thread spends.
std::string numbers(int last) {
  std::string out = "[";
  for (int i = 0; i < 130; ++i) out += "1, ";
  return out + std::to_string(last) + "]";
}

TestServer::Answer define_foo(TestServer& server, const std::string& properties) {
  return server.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", R"(
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: foos.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: foos, kind: Foo}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: )" +
                                                                                    properties + "}}}");
}

void serve_foo(TestServer& server, const std::string& properties) {
  const auto defined = define_foo(server, properties);
  INFO(defined.text);
  REQUIRE(defined.status == 201);
  while (server.get(kFoos).status == 404) {
  }
}

std::string foo(const std::string& name, const std::string& list) {
  return fmt::format("{{apiVersion: example.com/v1, kind: Foo, metadata: {{name: {}}}, list: {}}}", name,
                     list);
}

TestServer::Answer patch_list(TestServer& server, const std::string& list) {
  return server.send(server.admin(),
                     TestServer::request("PATCH", std::string(kFoos) + "/a", "{\"list\": " + list + "}",
                                         "application/merge-patch+json"));
}

const std::string kCostlyRule = "{rule: 'self.all(a, self.all(b, a + b > 0))'}, ";
const std::string kCostlyList =
    "type: array, maxItems: 300, items: {type: integer}, x-kubernetes-validations: [" + kCostlyRule +
    kCostlyRule + kCostlyRule + kCostlyRule + "{rule: '!(7 in self)', message: no 7}]";

}  // namespace

TEST_CASE("costly rules of a custom resource leave the API's thread free") {
  TestServer server;
  serve_foo(server, "{list: {" + kCostlyList + "}}");
  REQUIRE(server.post(kFoos, foo("cheap", "[1]")).status == 201);  // compiles the rules
  CHECK(off_the_api_thread([&] { return server.post(kFoos, foo("a", numbers(1))); }).status == 201);
  CHECK(off_the_api_thread([&] { return patch_list(server, numbers(2)); }).status == 200);
  CHECK(off_the_api_thread([&] { return patch_list(server, numbers(7)); }).message() ==
        "Foo.example.com \"a\" is invalid: list: Invalid value: no 7");
}

TEST_CASE("the defaults of a definition share one cost budget") {
  TestServer server;
  std::string properties;
  const std::string text(9000, 'x');  // a search for it in itself is charged 810,000 units
  for (int i = 0; i < 14; ++i)
    properties += fmt::format(R"yaml(p{0}: {{type: string, maxLength: 9000, default: {1},
        x-kubernetes-validations: [{{rule: "self.contains('{1}')"}}]}}, )yaml",
                              i, text);
  const auto refused = define_foo(server, "{" + properties + "last: {type: string}}");
  CHECK_THAT(refused.message(), Catch::Contains("no further validation rules will be run"));
}

TEST_CASE("transition rules find the old elements of a long list by their keys") {
  TestServer server;
  serve_foo(
      server,
      R"({list: {type: array, maxItems: 10000, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [k],
      items: {type: object, required: [k], properties: {k: {type: integer}, v: {type: integer}},
      x-kubernetes-validations: [{rule: 'self.v >= oldSelf.v', message: v only grows}]}}})");
  constexpr int kCount = 10'000;  // comparing each element with each would take minutes
  std::string up, down;
  for (int i = 0; i < kCount; ++i) {
    up += fmt::format(R"({}{{"k":{},"v":{}}})", i == 0 ? "" : ",", i, i);
    const int key = kCount - 1 - i;
    down += fmt::format(R"({}{{"k":{},"v":{}}})", i == 0 ? "" : ",", key, key == 5 ? 4 : key);
  }
  REQUIRE(server.post(kFoos, foo("a", "[" + up + "]")).status == 201);
  CHECK(patch_list(server, "[" + down + "]").message() ==
        "Foo.example.com \"a\" is invalid: list[9994]: Invalid value: v only grows");
}

TEST_CASE("costly match conditions of a webhook leave the API's thread free") {
  TestServer server;
  serve_foo(server, "{list: {type: array, items: {type: integer}}}");
  const std::string kind = GENERATE("Validating", "Mutating");
  const std::string costly = "expression: 'object.list.all(a, object.list.all(b, a + b > 0))'";
  const auto registered =
      server.post(fmt::format("/apis/admissionregistration.k8s.io/v1/{}webhookconfigurations",
                              kind == "Mutating" ? "mutating" : "validating"),
                  fmt::format(R"(
apiVersion: admissionregistration.k8s.io/v1
kind: {0}WebhookConfiguration
metadata: {{name: a}}
webhooks:
- name: a.example.com
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: {{service: {{namespace: default, name: missing}}}}
  rules: [{{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [foos]}}]
  matchConditions: [{{name: a, {1}}}, {{name: b, {1}}}, {{name: c, {1}}}, {{name: d, expression: '7 in object.list'}}]
)",
                              kind, costly));
  REQUIRE(registered.status == 201);
  REQUIRE(server.post(kFoos, foo("cheap", "[1]")).status == 201);  // compiles the conditions
  CHECK(off_the_api_thread([&] { return server.post(kFoos, foo("a", numbers(1))); }).status == 201);
  CHECK_THAT(off_the_api_thread([&] { return server.post(kFoos, foo("b", numbers(7))); }).message(),
             Catch::Contains("failed calling webhook \"a.example.com\""));
}
