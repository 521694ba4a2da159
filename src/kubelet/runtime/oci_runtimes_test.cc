#include "runtime/test_node.h"

using namespace mk;
using namespace mk::kubelet;
using namespace mk::kubelet::testing;

TEST_CASE("a pod whose record names no OCI runtime keeps that of its supervisor", "[root]") {
  if (skip_without_runtime()) return;
  TestNode node;
  node.handlers["other"] = rt::find_program("runc");
  node.make_runtime();
  SandboxConfig config;
  config.handler = "other";
  const auto pod = node.sandbox(config);
  const auto id = node.start(pod.id, node.config("main", {"sleep", "1000"}));
  const std::string folder = node.dir + "/run/pods/" + pod.id;
  api::Json record = *api::parse_json(*read_file(folder + "/sandbox.json"));
  REQUIRE(record.as_object().erase("runtime") == 1);
  REQUIRE(write_file(folder + "/sandbox.json", api::to_json(record)).ok());
  CHECK(load_sandbox(folder)->runtime == node.handlers["other"]);

  node.handlers["other"] = "/bin/false";
  node.make_runtime();
  LinuxResources resources;
  resources.cpu_shares = 512;
  CHECK(run(node.loop, node.runtime->update_resources(id, resources)).ok());
}

TEST_CASE("a new pod is told that the OCI runtime of its handler was removed", "[root]") {
  if (skip_without_runtime()) return;
  TestNode node;
  node.handlers["other"] = node.dir + "/removed";
  node.make_runtime();
  SandboxConfig config;
  config.handler = "other";
  CHECK(run(node.loop, node.runtime->run_sandbox(config)).error().message() ==
        "the OCI runtime " + node.dir + "/removed is no longer installed; install it again");
}
