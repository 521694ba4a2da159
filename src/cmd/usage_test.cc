#include <catch2/catch.hpp>
#include <cstdlib>

#include "admin.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/base/version.h"

using namespace mk;

namespace {

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

// The kubeconfig that these arguments lead to, with KUBECONFIG set to `listed`.
std::string chosen(std::vector<std::string> arguments, const std::string& listed) {
  ::setenv("KUBECONFIG", listed.c_str(), 1);
  ::setenv("HOME", "/none", 1);
  cmd::AdminFlags flags;
  arguments.insert(arguments.end(), {"--config", "/none.yaml"});
  REQUIRE(flags.read(arguments).ok());
  std::string out = flags.kubeconfig().file;
  ::unsetenv("KUBECONFIG");
  return out;
}

}  // namespace

TEST_CASE("help shows flags in groups, with defaults, and agents only their own") {
  const cmd::NodeFlags flags;
  const std::string server = flags.flags().help("server"), agent = flags.flags().help("agent");
  CHECK(has(server, "\nSnapshots\n  --auto-restore "));
  CHECK(has(server, "port of the Kubernetes API; the same on all servers (default"));
  CHECK(has(agent, "\nJoining a cluster\n  --join TEXT "));
  for (const char* of_servers : {"--https-listen-port", "--s3", "--cluster-cidr", "--audit-log-path"}) {
    CHECK(has(server, of_servers));
    CHECK(!has(agent, of_servers));
  }
}

TEST_CASE("an agent accepts a server's flags, as one config file serves both") {
  cmd::NodeFlags flags;
  CHECK(flags.read({"--config", "/none.yaml", "--cluster-cidr", "10.1.0.0/16"}).ok());
}

TEST_CASE("a verb finds its server by flag, data directory, KUBECONFIG or the server's own file") {
  TempDir dir;
  const std::string there = dir.path() + "/there.yaml";
  REQUIRE(write_file(there, "").ok());
  CHECK(chosen({}, "") == "/etc/mk/mk.yaml");
  CHECK(chosen({}, "/not/there:" + there) == there);
  CHECK(chosen({}, "/not/there") == "/not/there");
  CHECK(chosen({"--data-dir", dir.path()}, there) == dir.path() + "/server/admin.yaml");
  CHECK(chosen({"--data-dir", dir.path(), "--write-kubeconfig", "/a"}, there) == "/a");
  CHECK(chosen({"--kubeconfig", "/b", "--write-kubeconfig", "/a"}, there) == "/b");
}

TEST_CASE("who asks no server is told which one, and how to ask another") {
  TempDir dir;
  const std::string path = dir.path() + "/none.yaml";
  const auto answer = cmd::ask_server({path}, {});
  REQUIRE(!answer.ok());
  CHECK(has(answer.error().message(), path));
  CHECK(has(answer.error().message(), "--data-dir"));
}

TEST_CASE("the parts of the version are those of the whole") {
  CHECK(std::string(kVersion).starts_with(std::string(kKubernetesVersion) + "+mk."));
  CHECK(std::string(kKubernetesVersion).starts_with("v" + std::string(kMajorMinor) + "."));
  CHECK(std::string(kMajor) + "." + std::string(kMinor) == std::string(kMajorMinor));
}
