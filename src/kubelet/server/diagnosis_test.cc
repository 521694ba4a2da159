#include <catch2/catch.hpp>

#include "server/access.h"

using namespace mk::kubelet;

TEST_CASE("The diagnosis of a node and the usage of a claim need access to nodes/proxy", "[diagnosis]") {
  for (const char* path : {"/diagnosis", "/claimUsage/shop/data"})
    CHECK(node_subresources(path) == std::vector<std::string>{"proxy"});
}
