#include "mk/client/namespace_shares.h"

#include <catch2/catch.hpp>
#include <random>
#include <set>

using namespace mk;

namespace {

api::Object created_at(const api::Key& key, std::size_t second) {
  api::Json out = api::JsonObject();
  api::set(out, "metadata.namespace", api::text(key.ns));
  api::set(out, "metadata.name", api::text(key.name));
  api::set(out, "metadata.creationTimestamp", api::text("2030-01-01T00:00:0" + std::to_string(second) + "Z"));
  return api::Object(std::move(out));
}

struct Entry {
  std::size_t second, cost;
};

std::set<api::Key> beyond_share(const std::map<api::Key, Entry>& all, std::size_t share) {
  std::set<api::Key> out;
  for (const auto& [key, entry] : all) {
    std::size_t used = 0;
    for (const auto& [other, its] : all)
      if (other.ns == key.ns && std::pair(its.second, other.name) <= std::pair(entry.second, key.name))
        used += its.cost;
    if (used > share && entry.cost > 0) out.insert(key);
  }
  return out;
}

}  // namespace

TEST_CASE("the oldest objects of each namespace fit, whatever the order of the changes") {
  std::vector<Finding> problems;
  observe_problems([&problems](const auto& all) { problems = all; });
  {
    std::mt19937 random(1);
    client::NamespaceShares shares("services", "rules", 20);
    std::map<api::Key, Entry> all;
    for (int step = 0; step < 2000; ++step) {
      const api::Key key(random() % 2 == 0 ? "a" : "b", "s" + std::to_string(random() % 8));
      const std::set<api::Key> before = beyond_share(all, 20);
      const bool erases = random() % 3 == 0;
      if (erases) all.erase(key);
      if (!erases) all[key] = {random() % 4, random() % 10};
      const auto told =
          erases ? shares.erase(key) : shares.put(created_at(key, all[key].second), all[key].cost);
      const std::set<api::Key> after = beyond_share(all, 20);
      std::set<std::string> namespaces;
      for (const auto& [each, entry] : all) {
        REQUIRE(shares.fits(each) == !after.contains(each));
        REQUIRE(std::ranges::count(told, each) ==
                (each != key && before.contains(each) != after.contains(each)));
        if (after.contains(each)) namespaces.insert(each.ns);
      }
      REQUIRE(problems.size() == namespaces.size());
    }
  }
  observe_problems(nullptr);
  CHECK(problems.empty());
}
