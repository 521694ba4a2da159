#include <catch2/catch.hpp>

#include "ingress/site_fixture.h"

using namespace mk;
using namespace mk::gateway;
using Catch::Contains;

TEST_CASE_METHOD(Tenants, "a path that an older object has too is reported, unless both do the same") {
  ingress("a/first", "h", {"/app"});
  ingress("a/copy", "h", {"/app"});
  ingress("a/guarded", "h", {"/app/", "/other"}, {{"allowlist-source-range", "10.0.0.0/8"}});
  ingress("b/late", "h", {"/app"});
  translate();
  CHECK(said("a/copy").empty());
  CHECK(said("a/guarded") == "NotServed The path h/app/ is not served, because ingress/a/first has it too");
  CHECK_THAT(said("b/late"), Contains("a route of another namespace"));
}

TEST_CASE_METHOD(Tenants, "a route that another object's failure closes is reported") {
  ingress("a/open", "h", {"/app"});
  ingress("a/broken", "h", {"/app"}, {{"auth-type", "digest"}});
  translate();
  CHECK(route("h", "/app") == "403");
  CHECK_THAT(said("a/open"), Contains("NotServed A route is closed"));
  CHECK_THAT(said("a/broken"), !Contains("NotServed"));
}
