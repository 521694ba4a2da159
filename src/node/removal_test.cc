#include "removal.h"

#include <catch2/catch.hpp>

using namespace mk;

TEST_CASE("only a refusal that names the removal stops the pods") {
  const std::string words = "this machine was removed from the cluster";
  CHECK(node::is_removal(Error(Reason::kForbidden, words)));
  CHECK(node::is_removal(Error(Reason::kUnauthorized, "Unauthorized: " + words)));
  CHECK_FALSE(node::is_removal(Error(Reason::kUnauthorized, "Unauthorized")));
  CHECK_FALSE(node::is_removal(Error(Reason::kForbidden, "node name a belongs to another machine")));
  CHECK_FALSE(node::is_removal(Error(Reason::kServiceUnavailable, words)));
}
