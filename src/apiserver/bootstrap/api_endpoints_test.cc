#include "bootstrap/api_endpoints.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"

using namespace mk;

TEST_CASE("the leader decides which servers are ready endpoints, and one always is") {
  const api::Object slice(api::parse_json(R"({"metadata": {"name": "kubernetes"}, "endpoints": [
      {"addresses": ["a"], "conditions": {"ready": true}}, {"addresses": ["b"], "conditions": {"ready": false}}]})",
                                          own_data(8))
                              .value());
  // "a" is this server. An upper-case letter is a server that serves.
  const auto unready = [&slice](std::string_view members, char leader) {
    std::vector<apiserver::ServerInfo> servers;
    for (const char each : members) {
      const char name = static_cast<char>(each | 0x20);
      auto& server = servers.emplace_back();
      server.api_address = std::string(1, name) + ":6443";
      server.self = name == 'a';
      server.leader = name == leader;
      server.reachable = true;
      server.serves = each != name;
    }
    const auto out = apiserver::unready_addresses(servers, slice);
    return join({out.begin(), out.end()}, "");
  };
  CHECK(unready("ABC", 'a').empty());
  CHECK(unready("ABc", 'a') == "c");
  CHECK(unready("abc", 'a') == "bc");
  CHECK(unready("a", 'a').empty());
  CHECK(unready("ABc", 'b') == "b");
  CHECK(unready("ABc", ' ') == "b");
  CHECK(unready("b", 'b').empty());
}

TEST_CASE("the API's endpoints do not depend on whether a restored server has replaced its stored address") {
  std::vector<apiserver::ServerInfo> members(4);
  members[0].api_address = members[1].api_address = "127.0.0.1:6443";
  members[0].self = true;
  members[2].api_address = "10.0.0.2:6443";
  members[3].witness = true;
  std::vector<std::string> addresses;
  for (const auto& each : apiserver::endpoint_servers(members, "10.0.0.1:6443"))
    addresses.push_back(each.api_address);
  CHECK(addresses == std::vector<std::string>{"10.0.0.1:6443", "10.0.0.2:6443"});
}
