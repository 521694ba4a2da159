#include "credentials/docker_config.h"

#include <catch2/catch.hpp>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"

using namespace mk;
using namespace mk::kubelet;

namespace {

std::string logins(const std::string& entries, const std::string& image) {
  std::string out;
  for (const auto& auth : docker_config_auths(R"({"auths":{)" + entries + "}}",
                                              DockerConfigFormat::kConfigJson, *parse_reference(image)))
    out += auth.username + ":" + auth.password + " ";
  return out;
}

}  // namespace

TEST_CASE("keys of a Docker configuration match by wildcard, port and path") {
  const auto matches = [](const std::string& key, const std::string& image) {
    return !logins("\"" + key + R"(":{"username":"u"})", image).empty();
  };
  CHECK(matches("*.corp.example:5000", "a.corp.example:5000/x"));
  CHECK(matches("https://reg*.corp.example/v2/team", "reg1.corp.example/team/x:1"));
  CHECK(matches("https://index.docker.io/v1/", "busybox"));
  CHECK_FALSE(matches("*.corp.example:5000", "a.corp.example/x"));
  CHECK_FALSE(matches("*.corp.example", "a.b.corp.example/x"));
  CHECK_FALSE(matches("*.corp.example/team", "a.corp.example/other"));
  CHECK_FALSE(matches("corp.example", "corp.example.org/x"));
  CHECK(
      logins(
          R"("r.example/else":{"username":"c"},"r.example":{"username":"b"},"r.example/team":{"username":"a"})",
          "r.example/team/x") == "a: b: c: ");
}

TEST_CASE("entries of a Docker configuration are read as Kubernetes reads them") {
  CHECK(logins(R"("r.example":{"username":"old","password":"old","auth":"YTpiYw=="})", "r.example/x") ==
        "a:bc ");
  CHECK(logins(R"("r.example":{"auth":"YTpi\nYw"})", "r.example/x") == "a:bc ");
  CHECK(logins(R"("r.example":{"Username":"a","Password":"b"})", "r.example/x") == "a:b ");
  CHECK(logins(R"("r.example":{})", "r.example/x").empty());
}

TEST_CASE("the node's Docker configuration gives credentials for all pods") {
  TempDir first, second;
  REQUIRE(write_file(first.path() + "/.dockercfg", R"({"r.example":{"username":"old"}})").ok());
  const auto find = [&] {
    return node_docker_auths({first.path(), "", second.path()}, *parse_reference("r.example/x"));
  };
  CHECK(find().at(0).username == "old");
  REQUIRE(write_file(second.path() + "/config.json", R"({"auths":{"r.example":{"username":"new"}}})").ok());
  CHECK(find().at(0).username == "new");
  CHECK(find().at(0).source.empty());
}
