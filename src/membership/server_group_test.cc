#include "server_group.h"

#include <catch2/catch.hpp>

using namespace mk;

TEST_CASE("a server may be removed only if a majority of the other voters works") {
  // The first server is removed. "V" is a reachable voter, "v" an unreachable one, "F" one that
  // stores nothing, "L" a learner, and "W" a witness.
  const auto may_remove = [](std::string_view members) {
    std::vector<apiserver::ServerInfo> servers;
    for (const char each : members) {
      auto& server = servers.emplace_back();
      server.id = servers.size();
      server.voter = each != 'L';
      server.reachable = each != 'v';
      server.stores = each != 'F';
      server.witness = each == 'W';
    }
    return membership::check_quorum_without(servers, 1).ok();
  };
  for (const char* members : {"VV", "VVV", "vVV", "LV", "VVVv", "vVVVv", "FVV", "vVW", "WVV"})
    CHECK(may_remove(members));
  for (const char* members : {"V", "VL", "VVv", "VVvL", "VVVvv", "VVF", "VW", "VvW"})
    CHECK_FALSE(may_remove(members));
}
