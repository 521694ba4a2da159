#include "names.h"

#include <catch2/catch.hpp>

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
