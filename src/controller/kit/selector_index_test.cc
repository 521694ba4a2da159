#include <catch2/catch.hpp>

#include "kit/selector_index.h"
#include "mk/client/fake_client.h"
#include "mk/rt/loop.h"

using namespace mk;
using api::resources::kPods;
using api::resources::kReplicaSets;
using controller::SelectorIndex;

namespace {

api::Json one_of(rt::Random& random, std::vector<const char*> texts) {
  return texts[random.below(texts.size())];
}

api::JsonObject any_labels(rt::Random& random) {
  api::JsonObject out;
  for (auto left = random.below(4); left > 0; --left)
    out[one_of(random, {"a", "b", "c"}).as_string()] = one_of(random, {"", "x", "y"});
  return out;
}

api::Json any_object(rt::Random& random) {
  api::Json out, expression;
  api::set(out, "metadata.namespace", one_of(random, {"one", "two"}));
  api::set(out, "metadata.name", api::text(std::to_string(random.below(8))));
  api::set(out, "metadata.labels", any_labels(random));
  if (random.below(4) > 0) api::set(out, "spec.selector.matchLabels", any_labels(random));
  api::set(expression, "key", one_of(random, {"a", "b"}));
  api::set(expression, "operator", one_of(random, {"In", "In", "NotIn", "Exists", "DoesNotExist"}));
  if (random.below(3) > 0)
    api::set(expression, "values", api::JsonArray{"y", one_of(random, {"", "x", "y"})});
  if (random.below(2) > 0) api::set(out, "spec.selector.matchExpressions", api::JsonArray(1, expression));
  return out;
}

}  // namespace

TEST_CASE("the indexes of labels and of selectors find what a scan finds") {
  rt::Loop loop;
  rt::ManualClock clock;
  const auto random = rt::make_random(38);
  client::FakeClient server(clock);
  client::Informer pods(server, clock, *random, kPods, "", {}),
      sets(server, clock, *random, kReplicaSets, "", {});
  pods.index_labels();
  const SelectorIndex selectors(sets);
  rt::Group group(loop.executor());
  pods.start(group);
  sets.start(group);
  std::size_t matches = 0;
  for (int round = 0; round < 300; ++round) {
    const auto& resource = random->below(2) == 0 ? kPods : kReplicaSets;
    const api::Key changed = server.put(resource, any_object(*random)).key();
    if (random->below(4) == 0) server.erase(resource, changed);
    loop.poll();
    std::vector<std::pair<api::Key, api::Key>> scanned, by_labels, by_selectors;
    for (const auto& set : sets.all()) {
      const auto selector = SelectorIndex::label_selector_of(set).value_or(api::LabelSelector::nothing());
      for (const auto& pod : pods.in_namespace(set.key().ns))
        if (selector.matches(api::object(pod.json(), "metadata.labels")))
          scanned.emplace_back(set.key(), pod.key());
      for (const auto& pod : pods.matching(set.key().ns, selector))
        by_labels.emplace_back(set.key(), pod.key());
    }
    for (const auto& pod : pods.all()) {
      std::vector<api::Key> keys;
      selectors.add_selecting(pod, keys);
      for (const auto& key : keys) by_selectors.emplace_back(key, pod.key());
    }
    std::sort(by_selectors.begin(), by_selectors.end());
    CHECK(by_labels == scanned);
    CHECK(by_selectors == scanned);
    matches += scanned.size();
  }
  CHECK(matches > 1000);
  rt::run_until_done(loop, group.stop());
}
