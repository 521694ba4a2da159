#include "names.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <random>
#include <set>

using namespace mk;

namespace {

api::Object node_of(const char* name, const char* architecture) {
  api::Json out;
  api::set(out, "metadata.name", name);
  api::set(out, "status.nodeInfo", api::JsonObject{{"architecture", architecture}});
  return api::Object(std::move(out));
}

}  // namespace

TEST_CASE("a push fails if no node can run the image, and warns of the nodes that cannot") {
  const api::Object pi = node_of("pi", "arm"), pc = node_of("pc", "amd64");
  CHECK_THAT(registry::check_nodes({pi}, {"linux/amd64"}).error().message(),
             Catch::Contains("`--platform linux/arm/v7`"));
  CHECK(registry::check_nodes({pi, pc}, {"linux/amd64"}).value() ==
        std::vector<std::string>{"node pi cannot run the image, which lacks the platform linux/arm/v7"});
  CHECK(registry::check_nodes({pi, pc}, {"linux/amd64", "linux/arm/v7"}).value().empty());
  CHECK(registry::check_nodes({}, {"linux/amd64"}).value().empty());
}

TEST_CASE("a name keeps the versions that are in use and the newest others, each once") {
  std::mt19937 random(GENERATE(1U, 2U, 3U));
  const auto digest = [](unsigned number) { return fmt::format("sha256:{:064}", number); };
  const auto reference = [&](unsigned number) {
    return *runtime::parse_reference("notes@" + digest(number));
  };
  runtime::PushedImage image{{{digest(0)}}, "docker.io/library/notes:latest"};
  std::vector<unsigned> newest_first{0};
  std::set<unsigned> used;
  for (int push = 0; push < 200; ++push) {
    if (random() % 4 == 0) used.insert(newest_first.front());
    if (random() % 6 == 0 && !used.empty()) used.erase(used.begin());
    std::vector<runtime::Reference> in_use;
    in_use.reserve(used.size());
    for (const unsigned each : used) in_use.push_back(reference(each));
    const auto next = static_cast<unsigned>(random() % 30);
    image = {{{digest(next)}}, image.image, registry::versions_to_keep(image, {{digest(next)}}, in_use)};
    std::erase(newest_first, next);
    newest_first.insert(newest_first.begin(), next);
    std::size_t kept = 0;
    for (std::size_t age = 0; age < newest_first.size(); ++age) {
      const bool must_stay = age <= registry::kSpareVersions || used.contains(newest_first[age]);
      REQUIRE(runtime::is_pushed_as(image, reference(newest_first[age])) == must_stay);
      kept += must_stay ? 1 : 0;
    }
    REQUIRE(runtime::with_earlier_versions(image).size() == kept);
  }
}
