#include "mk/base/release.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

using namespace mk;

TEST_CASE("releases are ordered by their numbers, after their pre-releases") {
  const std::vector<std::string> versions = {"v1.9.12+mk.7",        "v1.37.3+mk.2",  "v1.37.3+mk.10-rc.2",
                                             "v1.37.3+mk.10-rc.10", "v1.37.3+mk.10", "v1.37.4+mk.1"};
  for (std::size_t a = 0; a < versions.size(); ++a)
    for (std::size_t b = 0; b < versions.size(); ++b)
      CHECK(is_newer_release(versions[a], versions[b]) == (a > b));
  for (const char* other : {"", "v1.37.3", "v1.36.0+mk1", "v1.37.3+mk.", "v1.37.3+mk.-1", "v1.37.3+mk.2-rc.",
                            "v1.37.3+mk.2 ", "v99999999999.0.0+mk.1"}) {
    CHECK_FALSE(is_release_version(other));
    CHECK_FALSE(is_newer_release(other, versions[0]));
    CHECK_FALSE(is_newer_release(versions[0], other));
  }
}

TEST_CASE("only a release with another one between is skipped, in either order") {
  const auto skips = [](const char* version, const char* other) {
    REQUIRE(skips_release(version, other) == skips_release(other, version));
    return skips_release(version, other);
  };
  for (const char* near :
       {"v1.37.3+mk.5-rc.1", "v1.37.3+mk.5", "v1.37.3+mk.6", "v1.37.3+mk.7", "v1.38.0+mk.1", "v1.38.0+mk.7"})
    CHECK_FALSE(skips(near, "v1.37.3+mk.6"));
  for (const char* far : {"v1.36.0+mk1", "v1.36.0+mk.2", "v1.37.3+mk.4", "v1.37.3+mk.8-rc.1", "v1.38.0+mk.2"})
    CHECK(skips(far, "v1.37.3+mk.6"));
  for (const char* foreign : {"", "v1.30.0", "v1.30.0+k3s1"}) CHECK_FALSE(skips(foreign, "v1.37.3+mk.6"));
}
