#include "compaction.h"

#include "cacher/cached_object.h"
#include "definitions/definitions.h"
#include "testing/test_api.h"
#include "testing/test_cluster.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;
using namespace std::chrono_literals;

namespace {

const api::Gvr kFoos{"example.com", "v1", "foos"};

struct Expiring {
  rt::Loop loop;
  rt::ManualClock clock;
  FakeStore store;
  Cacher cacher{store};
  Metrics metrics;
  ResourceTable table;
  Definitions definitions{cacher, table};
  rt::Group group{loop.executor()};

  Expiring() {
    group.spawn("expire", expire_caches(cacher, metrics, table, clock));
    advance(0s);
  }
  ~Expiring() { rt::run_until_done(loop, group.stop()); }

  void advance(rt::Duration by) {
    clock.advance(by);
    while (loop.poll() > 0) {
    }
  }

  void define_foo(bool removed = false) {
    const auto definition = TestApi::yaml(R"(
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: foos.example.com}
spec:
  group: example.com
  scope: Cluster
  names: &names {plural: foos, singular: foo, kind: Foo, listKind: FooList}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
status:
  acceptedNames: *names
  conditions: [{type: Established, status: 'True'}, {type: NamesAccepted, status: 'True'}]
)");
    store.change("customresourcedefinitions.apiextensions.k8s.io//foos.example.com",
                 encode_stored(definition), removed);
  }
};

Metrics::Request list_of(const api::Gvr& gvr) {
  Metrics::Request out;
  out.info.resource_request = true;
  out.info.verb = "list";
  out.info.group = gvr.group;
  out.info.version = gvr.version;
  out.info.resource = gvr.resource;
  return out;
}

}  // namespace

TEST_CASE("a large watch history lasts for 75 to 150 seconds") {
  Expiring server;
  api::Json map = TestApi::yaml("{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default}}");
  api::set(map, "data.k", api::text(std::string(200'000, 'x')));
  auto& maps = server.cacher.resource(api::resources::kConfigMaps);
  server.advance(74s);
  server.store.change("configmaps/default/a", encode_stored(map), false);
  server.advance(1s);
  server.advance(74s);
  CHECK(maps.watch(Filter(), 0).ok());
  server.advance(1s);
  CHECK_FALSE(maps.watch(Filter(), 0).ok());
  CHECK(maps.watch(Filter(), server.cacher.revision()).ok());
}

TEST_CASE("the cache of a deleted custom resource is freed, and old watches of its successor expire") {
  Expiring server;
  server.define_foo();
  const auto foo =
      encode_stored(TestApi::yaml("{apiVersion: example.com/v1, kind: Foo, metadata: {name: a}}"));
  server.store.change("foos.example.com//a", foo, false);
  const auto seen = server.cacher.revision();
  server.store.change("foos.example.com//a", foo, true);
  const bool deleted = GENERATE(false, true);
  server.define_foo(deleted);
  server.advance(75s);
  server.advance(75s);
  server.define_foo();
  REQUIRE(server.table.find(kFoos));
  // A cache that is kept still has this short history.
  CHECK(server.cacher.resource(kFoos).watch(Filter(), seen).ok() == !deleted);
  CHECK(server.cacher.resource(kFoos).watch(Filter(), server.cacher.revision()).ok());
}

TEST_CASE("the request metrics of a deleted custom resource are dropped") {
  Expiring server;
  server.define_foo();
  const auto request = list_of(kFoos);
  const auto running = server.metrics.series(request, 200);
  running->count(1ms);
  const auto watch = server.metrics.lasts(request);
  server.metrics.request_refused(request);
  server.metrics.deprecated_requested(request.info);
  server.metrics.series(list_of(api::resources::kPods), 200)->count(1ms);
  server.metrics.series(Metrics::Request(), 404)->count(1ms);
  server.advance(75s);
  for (const char* kept :
       {"apiserver_request_total{code=\"200\",component=\"apiserver\",dry_run=\"\",group=\"example.com\"",
        "apiserver_request_terminations_total{code=\"429\",", "apiserver_requested_deprecated_apis{"})
    CHECK_THAT(server.metrics.text(server.cacher), Catch::Contains(kept));
  server.define_foo(true);
  server.advance(75s);
  running->count(1ms);  // a request that outlives its series
  CHECK_THAT(server.metrics.text(server.cacher), !Catch::Contains("foos") &&
                                                     Catch::Contains("resource=\"pods\",scope") &&
                                                     Catch::Contains("code=\"404\""));
}
