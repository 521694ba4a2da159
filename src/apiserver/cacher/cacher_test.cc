#include "cacher/cacher.h"

#include <random>

#include "testing/test_api.h"
#include "testing/test_cluster.h"
#include "testing/test_server.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;
using api::Object;
using client::PatchType;
using Type = WatchItem::Type;

namespace {

const api::Gvr& kMaps = api::resources::kConfigMaps;

std::string config_map(const std::string& name, const std::string& label = "",
                       const std::string& ns = "default") {
  return "{apiVersion: v1, kind: ConfigMap, metadata: {name: " + name + ", namespace: " + ns +
         ", labels: {l: '" + label + "'}}}";
}

Filter filter(std::string ns, std::string_view labels = "", std::string_view fields = "") {
  return make_filter(*api::find_builtin(kMaps), std::move(ns), labels, fields).value();
}

// "ADDED a", "DELETED b" ...
std::vector<std::string> drain(CacheWatcher& watcher) {
  std::vector<std::string> out;
  while (auto item = watcher.try_next()) {
    const char* type = item->type == Type::kAdded      ? "ADDED "
                       : item->type == Type::kModified ? "MODIFIED "
                                                       : "DELETED ";
    CHECK(item->object.resource_version() == std::to_string(item->revision));
    out.push_back(type + std::string(item->object.name()));
  }
  return out;
}

using Texts = std::vector<std::string>;

}  // namespace

TEST_CASE("a watch sees what enters, changes within and leaves its filter") {
  TestApi api;
  auto& cache = api.cacher().resource(kMaps);
  const auto since = api.cacher().revision();
  auto all = cache.watch(filter(""), since).value();
  auto red = cache.watch(filter("default", "l=red"), since).value();
  auto named = cache.watch(filter("default", "", "metadata.name=b"), since).value();
  auto elsewhere = cache.watch(filter("kube-system"), since).value();
  const Object a = api.create(config_map("a", "red"));
  api.patch(PatchType::kMerge, a, "{data: {k: v}}");
  api.patch(PatchType::kMerge, a, "{metadata: {labels: {l: blue}}}");
  api.patch(PatchType::kMerge, a, "{metadata: {labels: {l: red}}}");
  const Object b = api.create(config_map("b", "blue"));
  REQUIRE(api.try_remove(a).ok());
  REQUIRE(api.try_remove(b).ok());
  CHECK(drain(*all) ==
        Texts{"ADDED a", "MODIFIED a", "MODIFIED a", "MODIFIED a", "ADDED b", "DELETED a", "DELETED b"});
  CHECK(drain(*red) == Texts{"ADDED a", "MODIFIED a", "DELETED a", "ADDED a", "DELETED a"});
  CHECK(drain(*named) == Texts{"ADDED b", "DELETED b"});
  CHECK(drain(*elsewhere).empty());
  CHECK(elsewhere->caught_up());
}

TEST_CASE("an object that leaves a filter is shown as it was when it matched") {
  TestApi api;
  auto watcher = api.cacher().resource(kMaps).watch(filter("", "l=red"), api.cacher().revision()).value();
  const Object a = api.create(config_map("a", "red"));
  const Object after = api.patch(PatchType::kMerge, a, "{metadata: {labels: {l: blue}}}");
  (void)watcher->try_next();
  const auto gone = watcher->try_next();
  REQUIRE(gone);
  CHECK(gone->object.label("l") == "red");
  CHECK(gone->object.resource_version() == after.resource_version());
}

TEST_CASE("watches share the cache's bytes") {
  TestApi api;
  auto one = api.cacher().resource(kMaps).watch(filter(""), api.cacher().revision()).value();
  auto two = api.cacher().resource(kMaps).watch(filter("default"), api.cacher().revision()).value();
  const Object a = api.create(config_map("a"));
  const auto bytes = a.bytes().view().data();
  CHECK(one->try_next()->object.bytes().view().data() == bytes);
  CHECK(two->try_next()->object.bytes().view().data() == bytes);
}

TEST_CASE("a watch resumes from a past revision, until that is too old") {
  FakeStore store;
  Cacher cacher(store);
  const auto bytes = encode_stored(TestApi::yaml(config_map("a")));
  const auto change = [&] { store.change("configmaps/default/a", bytes, false); };
  change();
  change();
  auto& cache = cacher.resource(kMaps);
  auto watcher = cache.watch(filter(""), 1).value();
  CHECK(drain(*watcher) == Texts{"MODIFIED a"});
  for (int i = 0; i < 999; ++i) change();
  CHECK(cache.watch(filter(""), 1).ok());
  change();
  const auto late = cache.watch(filter(""), 1);
  REQUIRE(!late.ok());
  CHECK(late.error().is(Reason::kExpired));
  CHECK(late.error().message() == "too old resource version: 1 (2)");
  CHECK(drain(*watcher).size() == 1000);
}

TEST_CASE("history and watch buffers are bounded in bytes, at the cost of the largest") {
  FakeStore store;
  Cacher cacher(store, MemoryBudget(64 << 20));  // 4 MiB of history, and 8 MiB more for watchers
  auto &maps = cacher.resource(kMaps), &secrets = cacher.resource(api::resources::kSecrets);
  std::vector<std::shared_ptr<CacheWatcher>> slow(50);
  for (auto& watcher : slow) watcher = maps.watch(filter(""), 0).value();
  const auto quick = maps.watch(filter(""), 0).value(), other = secrets.watch(filter(""), 0).value();
  api::Json object = TestApi::yaml(config_map("a"));
  store.change("secrets/default/a", encode_stored(object), false);
  api::set(object, "data.k", api::text(std::string(1'000'000, 'x')));
  const auto bytes = encode_stored(object);
  for (int i = 1; i <= 30; ++i) {
    store.change("configmaps/default/a", bytes, false);
    CHECK(drain(*quick).size() == 1);
    CHECK(slow.front()->lagging() == (i > 12));
  }
  CHECK(!slow.back()->caught_up());
  CHECK(drain(*slow.back()).empty());
  CHECK(drain(*other).size() == 1);
  CHECK(maps.watch(filter(""), cacher.revision() - 4).ok());
  CHECK(maps.watch(filter(""), cacher.revision() - 5).error().is(Reason::kExpired));
  cacher.expire_history(cacher.revision());
  CHECK(!maps.watch(filter(""), cacher.revision() - 1).ok());
  CHECK(maps.watch(filter(""), cacher.revision()).ok());
  CHECK(secrets.watch(filter(""), 0).ok());
}

TEST_CASE("pages by a field, by a label and of everything show one revision and visit few objects") {
  FakeStore store;
  Cacher cacher(store);
  const auto& cache = cacher.resource(api::resources::kPods);
  std::mt19937 random(1);
  const auto change = [&] {
    const std::string ns = random() % 2 == 0 ? "a" : "b", name = std::to_string(random() % 1000);
    api::Json pod;
    api::set(pod, "metadata.name", api::text(name));
    api::set(pod, "metadata.labels.app", api::text(std::to_string(random() % 20)));
    if (random() % 8 != 0) api::set(pod, "spec.nodeName", api::text(std::to_string(random() % 20)));
    api::set(pod, "status.podIP", api::text(random() % 8 == 0 ? "" : std::to_string(random() % 20)));
    store.change("pods/" + ns + "/" + name, encode_stored(pod), random() % 5 == 0);
  };
  for (int i = 0; i < 2000; ++i) change();
  for (int round = 0; round < 24; ++round) {
    const char* field = round < 12 ? "spec.nodeName=7" : "status.podIP=7";
    const Filter chosen = make_filter(*api::find_builtin(api::resources::kPods), round % 2 == 0 ? "" : "b",
                                      round % 3 == 0 ? "app=7" : "", round % 3 == 1 ? field : "")
                              .value();
    Texts expected, listed;
    cache.for_each(chosen.ns, [&](const Object& pod) {
      if (chosen.selects(pod)) expected.emplace_back(pod.resource_version());
      return true;
    });
    const auto revision = cacher.revision();
    ObjectTable::Page page;
    do {
      page = cache.page(chosen, 10, page.last, revision);
      REQUIRE(page.visited <= 11 + static_cast<std::size_t>(cacher.revision() - revision));
      for (const Object& pod : page.items) listed.emplace_back(pod.resource_version());
      for (int i = 0; i < (chosen.looks_inside() ? 100 : 3); ++i) change();
    } while (page.more);
    CHECK(listed == expected);
    if (round % 4 == 3) cacher.drop_unused_indexes();
  }
}

TEST_CASE("a restart finds everything, and watches from before it resume without a gap") {
  TestApi api;
  const Object a = api.create(config_map("a", "red"));
  const Object b = api.create(config_map("b", "red"));
  const auto seen = revision_of(b);
  const Object changed = api.patch(PatchType::kMerge, a, "{metadata: {labels: {l: blue}}}");
  REQUIRE(api.try_remove(b).ok());
  api.create(config_map("c", "red"));
  api.restart();
  CHECK(api.get(a).bytes().view() == changed.bytes().view());
  CHECK(!api.get(b));
  CHECK(api.cacher().resource(kMaps).list(filter("")).size() == 2);
  auto watcher = api.cacher().resource(kMaps).watch(filter("", "l=red"), seen).value();
  CHECK(drain(*watcher) == Texts{"DELETED a", "DELETED b", "ADDED c"});
}

// A later change of the same object may have replaced them before they were written.
TEST_CASE("after a restart, watches of what is written lazily must list again") {
  TestApi api;
  const auto event = [](const std::string& name) {
    return "{apiVersion: v1, kind: Event, metadata: {name: " + name +
           ", namespace: default}, involvedObject: {namespace: default}}";
  };
  const Object first = api.create(event("a"));
  api.create(event("b"));
  api.restart();
  const auto all = make_filter(*api::find_builtin(api::resources::kEvents), "", "", "").value();
  auto& cache = api.cacher().resource(api::resources::kEvents);
  CHECK(cache.watch(all, revision_of(first)).error().is(Reason::kExpired));
  CHECK(cache.watch(all, api.cacher().revision()).ok());
}

TEST_CASE("after compaction and a restart, older watches must list again") {
  TestApi api;
  const Object a = api.create(config_map("a"));
  const Object b = api.create(config_map("b"));
  api.patch(PatchType::kMerge, a, "{data: {k: v}}");
  REQUIRE(api.run(api.store().compact(revision_of(b))).ok());
  api.restart();
  auto& cache = api.cacher().resource(kMaps);
  CHECK(cache.list(filter("")).size() == 2);
  CHECK(cache.watch(filter(""), revision_of(a)).error().is(Reason::kExpired));
  CHECK(drain(*cache.watch(filter(""), revision_of(b)).value()) == Texts{"MODIFIED a"});
}

TEST_CASE("a cache loads although the store is compacted meanwhile") {
  // The compaction comes just before the first read of the history.
  class CompactedLate : public FakeStore {
   public:
    using Changes = Result<std::vector<store::Change>>;
    rt::Task<Changes> history(store::Revision, std::size_t) override {
      compacted_ = revision();
      co_return Error(Reason::kExpired, "compacted");
    }
    rt::Task<Changes> replay(store::Revision after, std::size_t) override {
      std::vector<store::Change> out;
      if (after == 0)
        out.push_back({1, "configmaps/default/a", 1, false, encode_stored(TestApi::yaml(config_map("a")))});
      co_return out;
    }
    store::Revision revision() const override { return 1; }
    store::Revision compacted() const override { return compacted_; }

   private:
    store::Revision compacted_ = 0;
  };
  CompactedLate store;
  Cacher cacher(store);
  rt::Loop loop;
  REQUIRE(run_task(loop, cacher.load()).ok());
  CHECK(cacher.resource(kMaps).size() == 1);
  CHECK(cacher.resource(kMaps).watch(filter(""), 0).error().is(Reason::kExpired));
}

TEST_CASE("a cache whose store has skipped its history shows the new state, and watches list again") {
  FakeStore store;
  Cacher cacher(store);
  auto& maps = cacher.resource(kMaps);
  const auto object = [](const std::string& name) {
    const auto yaml = api::parse_yaml(config_map(name)).value();
    return encode_stored(yaml);
  };
  for (const char* name : {"same", "changed", "gone"})
    store.change(std::string("configmaps/default/") + name, object(name), false);
  std::vector<std::string> seen;
  maps.on_change([&](const CacheEvent& event) {
    seen.push_back((event.removed ? "removed " : event.before ? "changed " : "added ") + event.key.name);
  });
  auto watcher = maps.watch(filter(""), 3).value();
  store.state = {{"configmaps/default/changed", 1, 90, object("changed")},
                 {"configmaps/default/new", 80, 80, object("new")},
                 {"configmaps/default/same", 1, 1, object("same")}};
  store.renew(100);
  CHECK(seen == Texts{"added new", "changed changed", "removed gone"});
  CHECK(maps.size() == 3);
  CHECK(maps.get(api::Key("default", "changed")).resource_version() == "90");
  CHECK(drain(*watcher).empty());
  CHECK(!watcher->caught_up());
  CHECK(maps.watch(filter(""), 3).error().is(Reason::kExpired));
  CHECK(maps.watch(filter(""), 100).ok());
}

TEST_CASE("a reload undoes lazy changes that the cluster has lost") {
  FakeStore store;
  Cacher cacher(store);
  auto& leases = cacher.resource(api::resources::kLeases);
  const std::string prefix = "leases.coordination.k8s.io/kube-node-lease/";
  const auto lease = [](const std::string& name) {
    return encode_stored(
        api::parse_yaml("{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: " + name +
                        ", namespace: kube-node-lease}}")
            .value());
  };
  for (const char* name : {"same", "updated", "removed"}) {
    store.change(prefix + name, lease(name), false);
    store.state.push_back({prefix + name, store.revision(), store.revision(), lease(name)});
  }
  store.change(prefix + "updated", lease("updated"), false);
  store.change(prefix + "removed", lease("removed"), true);
  Texts seen;
  leases.on_change([&](const CacheEvent& event) {
    seen.push_back(event.key.name + "@" + std::string(event.after.resource_version()));
  });
  store.renew(100);
  CHECK(seen == Texts{"updated@2", "removed@3"});
  CHECK(leases.get(api::Key("kube-node-lease", "updated")).resource_version() == "2");
  CHECK(leases.changed() == 5);
}

TEST_CASE("filters: fields a kind has, and errors of those it has not") {
  const auto bad = make_filter(*api::find_builtin(kMaps), "", "", "spec.foo=1");
  REQUIRE(!bad.ok());
  CHECK(bad.error().message() == "field label not supported: spec.foo");
  CHECK(!make_filter(*api::find_builtin(kMaps), "", "a in", "").ok());
  TestApi api;
  const std::string spec = "spec: {containers: [{name: c, image: i}]}}";
  const Object one = api.create("{apiVersion: v1, kind: Pod, metadata: {name: p1}, " + spec);
  api.create("{apiVersion: v1, kind: Pod, metadata: {name: p2}, " + spec);
  api.patch(PatchType::kMerge, one, "{status: {phase: Failed}}", "status");
  const auto names = [&](std::string_view fields) {
    Texts out;
    const auto pods = make_filter(*api::find_builtin(api::resources::kPods), "default", "", fields).value();
    for (const auto& pod : api.cacher().resource(api::resources::kPods).list(pods))
      out.emplace_back(pod.name());
    return out;
  };
  CHECK(names("status.phase=Failed") == Texts{"p1"});
  CHECK(names("status.phase!=Failed") == Texts{"p2"});
  CHECK(names("spec.nodeName=") == Texts{"p1", "p2"});
  CHECK(names("metadata.name=p2,status.phase=Failed").empty());
  CHECK(names("metadata.name!=p2") == Texts{"p1"});
}

TEST_CASE("changes find their watchers by name, field and namespace, and forget those that are gone") {
  TestApi api;
  auto& cache = api.cacher().resource(api::resources::kPods);
  const auto since = api.cacher().revision();
  const auto watch = [&](std::string ns, std::string_view labels, std::string_view fields) {
    return cache
        .watch(make_filter(*api::find_builtin(api::resources::kPods), std::move(ns), labels, fields).value(),
               since)
        .value();
  };
  for (int i = 0; i < 200; ++i) (void)watch("", "", "spec.nodeName=gone" + std::to_string(i));
  auto mine = watch("", "", "spec.nodeName=n1"), other = watch("", "", "spec.nodeName=n2");
  auto unset = watch("default", "", "spec.nodeName="), named = watch("", "a=b", "metadata.name=p");
  auto ended = watch("", "", "status.phase=Failed"), rest = watch("", "", "spec.nodeName!=n1");
  const Object pod = api.create(
      "{apiVersion: v1, kind: Pod, metadata: {name: p, labels: {a: b}}, spec: {nodeName: n1, containers: "
      "[{name: c, image: i}]}}");
  const Object loose = api.create(
      "{apiVersion: v1, kind: Pod, metadata: {name: q}, spec: {containers: [{name: c, image: i}]}}");
  api.patch(PatchType::kMerge, pod, "{status: {phase: Failed}}", "status");
  REQUIRE(api.try_remove(loose).ok());
  CHECK(drain(*mine) == Texts{"ADDED p", "MODIFIED p"});
  CHECK(drain(*other).empty());
  CHECK(drain(*unset) == Texts{"ADDED q", "DELETED q"});
  CHECK(drain(*named) == Texts{"ADDED p", "MODIFIED p"});
  CHECK(drain(*ended) == Texts{"ADDED p"});
  CHECK(drain(*rest) == Texts{"ADDED q", "DELETED q"});
}

TEST_CASE("the source of an event is its component, or who reports it") {
  const auto event = [](const char* text) { return api::Object(api::parse_yaml(text).value()); };
  CHECK(selected_value(event("{source: {component: a}, reportingComponent: b}"), "source") == "a");
  CHECK(selected_value(event("{reportingComponent: b}"), "source") == "b");
  CHECK(selected_value(event("{}"), "source").empty());
}

TEST_CASE("objects that a restart leaves compressed count towards the memory limit") {
  MemoryBudget budget(1'000'000, std::make_shared<FakeMeter>());
  TestApi api;
  const Object large = api.create(
      "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {k: " + std::string(700'000, 'x') + "}}");
  CHECK(budget.pressure() == MemoryPressure::kNone);
  api.restart();
  api.restart();  // the objects of the former cache no longer count
  CHECK(budget.pressure() == MemoryPressure::kHigh);
  CHECK(api.get(large).bytes().size() == large.bytes().size());
  CHECK(budget.pressure() == MemoryPressure::kNone);  // a real meter sees the object now
}
