#include <random>

#include "cacher/cached_object.h"
#include "flow/list_turns.h"
#include "front/request_limits.h"
#include "http/presentation.h"
#include "mk/rt/all.h"
#include "testing/test_server.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;
using api::Json;

namespace {

const std::string kMaps = "/api/v1/namespaces/default/configmaps";

int patch(TestServer& server, const std::string& target, const std::string& body) {
  return server
      .send(server.admin(), TestServer::request("PATCH", target, body, "application/merge-patch+json"))
      .status;
}

int remove(TestServer& server, const std::string& target) {
  return server.send(server.admin(), TestServer::request("DELETE", target)).status;
}

// Writes past the registry's checks.
void store_object(TestServer& server, const std::string& resource, const Json& object) {
  std::vector<store::Operation> operations;
  operations.emplace_back(store::Operation::Kind::kPut,
                          resource + "/default/" + std::string(api::str(object, "metadata.name")),
                          encode_stored(object), store::Operation::kAbsent);
  const auto stored = server.run(server.store().commit(std::move(operations), store::Durability::kDurable));
  REQUIRE(stored.ok());
}

}  // namespace

TEST_CASE("near the memory limit, growth is refused while heartbeats, scaling and deletions pass") {
  TestServer server;
  const std::string sets = "/apis/apps/v1/namespaces/default/replicasets";
  const std::string leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
  REQUIRE(server.post(kMaps, "{metadata: {name: a, finalizers: [x.io/y]}}").status == 201);
  REQUIRE(server
              .post(sets,
                    "{metadata: {name: a}, spec: {replicas: 9, selector: {matchLabels: {a: b}}, template: "
                    "{metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}}")
              .status == 201);
  server.meter->live = TestServer::kMemoryLimit / 10 * 7;
  const auto refused = server.post(kMaps, "{metadata: {name: b}}");
  CHECK(refused.status == 429);
  CHECK(refused.headers.get("Retry-After") == "2");
  CHECK(patch(server, kMaps + "/a", R"({"data":{"k":")" + std::string(20'000, 'x') + "\"}}") == 429);
  CHECK(patch(server, kMaps + "/a", R"({"data":{"k":"v"}})") == 200);

  server.meter->live = TestServer::kMemoryLimit;
  CHECK(patch(server, kMaps + "/a", R"({"data":{"more":"v"}})") == 429);
  CHECK(server.post(leases, "{metadata: {name: node}}").status == 201);
  CHECK(patch(server, leases + "/node", R"({"spec":{"holderIdentity":"node"}})") == 200);
  CHECK(patch(server, sets + "/a/scale", R"({"spec":{"replicas":0}})") == 200);
  CHECK(server.get(kMaps).status == 200);
  CHECK(remove(server, kMaps + "/a") == 200);
  CHECK(patch(server, kMaps + "/a", R"({"metadata":{"finalizers":null}})") == 200);

  std::swap(server.meter->live, server.meter->freed);
  CHECK(server.post(kMaps, "{metadata: {name: b}}").status == 201);
}

TEST_CASE("near the memory limit, mk writes its own objects, but none on a user's behalf") {
  TestServer server;
  client::Client& own = server.server().client_as("system:mk", {"system:masters"});
  const auto create = [&](const std::string& ns) {
    const api::Object map(api::parse_yaml("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}").value());
    return server.run(own.create(api::resources::kConfigMaps, ns, map, client::WriteOptions()));
  };
  server.meter->live = TestServer::kMemoryLimit / 10 * 7;
  CHECK(create("kube-system").ok());
  const auto refused = create("default");
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().is(Reason::kTooManyRequests));
}

TEST_CASE("an object above the size limit cannot grow, but can be read, shrunk and deleted") {
  TestServer server;
  Json big = api::parse_yaml(
                 "{apiVersion: apps/v1, kind: ControllerRevision, revision: 1, metadata: {name: big, "
                 "namespace: default, finalizers: [x.io/y]}}")
                 .value();
  api::set(big, "data.k", api::text(std::string(3 << 20, 'x')));
  api::set(big, "metadata.annotations.a", api::text(std::string(1000, 'x')));
  store_object(server, "controllerrevisions.apps", big);
  const std::string at = "/apis/apps/v1/namespaces/default/controllerrevisions/big";
  CHECK(server.get(at).status == 200);
  CHECK(patch(server, at, R"({"metadata":{"labels":{"a":"b"}}})") == 413);
  CHECK(patch(server, at, R"({"metadata":{"annotations":null}})") == 200);
  CHECK(remove(server, at) == 200);
  CHECK(patch(server, at, R"({"metadata":{"finalizers":null}})") == 200);
  CHECK(server.get(at).status == 404);
}

TEST_CASE("a dry run refuses an object that is too deep to be stored or shown in a Table") {
  TestServer server;
  const std::string revisions = "/apis/apps/v1/namespaces/default/controllerrevisions";
  const auto create = [&](std::size_t depth) {
    const std::string body = R"({"metadata":{"name":"a"},"revision":1,"data":{"x":)" +
                             std::string(depth, '[') + std::string(depth, ']') + "}}";
    auto request =
        TestServer::request("POST", revisions + "?dryRun=All&includeObject=Object", body, "application/json");
    request.headers.set("Accept", "application/cbor;as=Table;g=meta.k8s.io;v=v1");
    return server.send(server.admin(), std::move(request)).status;
  };
  CHECK(create(980) == 201);
  CHECK(create(997) == 400);
}

TEST_CASE("protobuf lists show each change, whatever earlier lists have encoded") {
  TestServer server;
  std::mt19937 random(1);
  const auto change = [&](int round) {
    const std::string name = "m" + std::to_string(random() % 150), at = kMaps + "/" + name;
    const Json map{{"metadata", {{"name", name}, {"labels", {{"round", std::to_string(round)}}}}},
                   {"data", {{"k", std::string(1 + random() % 4000, 'x')}}}};
    if (server.get(at).status == 404) {
      REQUIRE(server.post(kMaps, api::to_json(map)).status == 201);
    } else {
      REQUIRE((random() % 4 == 0 ? remove(server, at) : patch(server, at, api::to_json(map))) == 200);
    }
  };
  const auto items = [&](const std::string& accept) {
    const auto answer = server.get(kMaps, accept);
    REQUIRE(answer.headers.get("Content-Type") == accept.substr(0, accept.find(';')));
    api::JsonArray out =
        parse_body(answer.headers.get("Content-Type"), answer.text).value().at("items").as_array();
    for (Json& item : out)
      for (const char* field : {"kind", "apiVersion"}) item.as_object().erase(field);
    return out;
  };
  for (int round = 0; round < 8; ++round) {
    for (int i = 0; i < (round == 0 ? 200 : round * round); ++i) change(round);
    // In one round the server has no memory to spare.
    server.meter->live = round == 5 ? TestServer::kMemoryLimit / 10 * 6 : 0;
    for (const std::string form : {"", ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"})
      CHECK((items("application/vnd.kubernetes.protobuf" + form) == items("application/json" + form)));
  }
}

TEST_CASE("a streamed list has the same content in every encoding") {
  TestServer server;
  const std::string protobuf = "application/vnd.kubernetes.protobuf";
  const auto fill = [&](int from, int to, std::size_t size) {
    Json map = api::parse_yaml("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: default}}").value();
    api::set(map, "data.k", api::text("line\n" + std::string(size, 'x')));
    for (int i = from; i < to; ++i) {
      api::set(map, "metadata.name", api::text("m" + std::to_string(i)));
      store_object(server, "configmaps", map);
    }
  };
  const auto read = [&](const std::string& accept, const std::string& query = "") {
    const auto answer = server.get(kMaps + query, accept);
    return parse_body(answer.headers.get("Content-Type"), answer.text).value();
  };
  for (const std::size_t count : {0, 8}) {
    fill(0, static_cast<int>(count), 40'000);
    for (const std::string form :
         {"", ";as=Table;g=meta.k8s.io;v=v1", ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"}) {
      INFO(form);
      const char* field = form.starts_with(";as=Table") ? "rows" : "items";
      const Json expected = read("application/json" + form, "?includeObject=Object").at(field);
      CHECK(expected.as_array().size() == count);
      for (const char* type : {"application/yaml", "application/cbor", "application/json"})
        CHECK((read(type + form, "?includeObject=Object&pretty=true").at(field) == expected));
    }
    const auto pretty = server.get(kMaps + "?pretty=true");
    CHECK((pretty.text == api::to_pretty_json(pretty.json())));
    CHECK(pretty.headers.has("Content-Length") == (count == 0));
    CHECK(api::list(read(protobuf), "items").size() == count);
  }
  fill(8, 17, 1'000'000);  // more than there is spare memory for
  const Json list = read(protobuf);
  CHECK(api::list(list, "items").size() == 17);
  CHECK(api::str(api::list(list, "items").back(), "metadata.name") == "m9");
  CHECK(server.get("/metrics").text.find("mk_memory_reserved_bytes 0\n") != std::string::npos);
  server.meter->live = TestServer::kMemoryLimit;
  CHECK(server.get(kMaps).status == 429);
}

TEST_CASE("a short body that would grow beyond the memory limit is refused") {
  TestServer server;
  Json pod;
  api::set(pod, "spec.containers", api::JsonArray(200'000, api::JsonObject()));
  const auto request = TestServer::request("POST", "/api/v1/namespaces/default/pods", api::to_json(pod));
  CHECK(server.send(server.admin(), request).status == 429);
}

TEST_CASE("the lists of one user are encoded oldest first, beside those of another user") {
  ListTurns turns;
  std::string order;
  const auto list = [&](std::string user, char name) -> rt::Task<> {
    ListTurns::Ticket ticket(turns, user);
    for (int piece = 0; piece < 3; ++piece) {
      co_await ticket.acquire();
      co_await rt::yield();
      order += name;
      ticket.release();
    }
  };
  std::vector<rt::Task<>> lists;
  for (const char name : {'1', '2', '3', 'x'}) lists.push_back(list(name == 'x' ? "other" : "busy", name));
  rt::Loop loop;
  rt::run_until_done(loop, rt::all(std::move(lists)));
  CHECK(order.rfind('x') < order.find('3'));
  std::erase(order, 'x');
  CHECK(order == "111222333");
}

TEST_CASE("one user's reservations leave room for other users") {
  const auto meter = std::make_shared<FakeMeter>();
  MemoryBudget budget(160 << 20, meter);
  Reservation second(budget, "a"), other(budget, "b");
  {
    Reservation first(budget, "a");
    CHECK(!first.require(150 << 20).ok());
    CHECK(first.require(50 << 20).ok());
    CHECK(second.require(1).error().is(Reason::kTooManyRequests));
    CHECK(other.require(1 << 20).ok());
  }
  CHECK(second.require(1 << 20).ok());
}

TEST_CASE("memory is released after a peak, and a fragmented heap accepts objects again") {
  const auto meter = std::make_shared<FakeMeter>();
  MemoryBudget budget(100 << 20, meter);
  std::size_t objects = 1000;
  budget.count_objects_with([&] { return objects; });
  meter->live = 20 << 20;
  budget.release_after_peak();
  // The process does not shrink by itself when its first objects go, such as the history of a start.
  meter->live = 17 << 20, meter->freed = 3 << 20;
  for (int i = 0; i < 6; ++i) budget.release_after_peak();
  CHECK(meter->freed == 0);
  CHECK(meter->releases == 2);
  meter->freed = 30 << 20;
  budget.release_after_peak();
  CHECK(meter->freed == 0);
  meter->live = 70 << 20;
  CHECK(budget.pressure() == MemoryPressure::kHigh);
  objects = 500;
  CHECK(budget.pressure() == MemoryPressure::kNone);
  meter->live = 90 << 20;
  CHECK(budget.pressure() == MemoryPressure::kCritical);
}

TEST_CASE("warnings and indentation are bounded") {
  const std::string one(1000, 'x');
  CHECK(bounded_warnings({one, "b", one}) == std::vector<std::string>{one, "b"});
  std::vector<std::string> many(100);
  for (std::size_t i = 0; i < many.size(); ++i) many[i] = std::to_string(i) + one;
  many = bounded_warnings(many);
  CHECK(many.size() == 16);
  CHECK(many.back().size() == 256);
  many.resize(200);
  for (std::size_t i = 0; i < many.size(); ++i) many[i] = std::to_string(i);
  CHECK(bounded_warnings(many).size() == 64);
  Json deep = api::text(std::string(50'000, '\n'));
  CHECK(!too_deep_to_indent(deep));
  for (int i = 0; i < 100; ++i) deep = api::JsonArray(1, deep);
  CHECK(too_deep_to_indent(deep));
}
