#include "containers/device_filter.h"

#include "containers/test_node.h"
#include "skip.h"

using namespace mk;
using namespace mk::runtime;
using namespace mk::runtime::testing;

TEST_CASE("a device filter denies its own device and no other", "[root]") {
  if (skip_without_runtime()) return;
  const std::string tree =
      file_exists("/sys/fs/cgroup/unified") ? "/sys/fs/cgroup/unified" : "/sys/fs/cgroup";
  if (!file_exists(tree + "/cgroup.controllers")) {
    mk::skip("needs a tree of cgroup v2");
    return;
  }
  const std::string group = tree + "/mk-filter-" + std::to_string(::getpid());
  REQUIRE(make_dirs(group).ok());
  for (const char* number : {"c 1:5", "c 1:8", "b 1:7", "c 2:9"})
    CHECK(attach_device_filter(group, number).ok());
  CHECK_FALSE(attach_device_filter(group, "c *:*").ok());
  const rt::Command command({"sh", "-c",
                             "echo $$ > $0/cgroup.procs; for name in zero random full urandom; do "
                             "if head -c 1 /dev/$name > /dev/null; then echo $name; fi; done",
                             group});
  const auto opened = rt::run_process_blocking(command);
  CHECK(::rmdir(group.c_str()) == 0);
  CHECK(opened.value().out == "full\nurandom\n");
}

TEST_CASE("a container without privileges opens its device until the device is denied", "[root]") {
  if (skip_without_runtime()) return;
  TestNode node;
  const auto pod = node.sandbox({});
  auto config = node.config("main", {"sleep", "1000"});
  config.devices.push_back({"/dev/fuse", "/dev/unit", "rw", 0});
  config.security.run_as_user = config.security.run_as_group = 1000;
  const auto id = node.start(pod.id, config);
  const auto shell = [&](const std::string& script) {
    return run(node.loop,
               node.runtime->exec_sync(id, {"sh", "-c", script}, std::chrono::seconds(30), kExecOutputMax))
        .value()
        .out;
  };
  CHECK(shell("stat -c '%a %u:%g' /dev/unit; true <> /dev/unit && echo open") == "660 0:1000\nopen\n");

  REQUIRE(run(node.loop, node.runtime->deny_device(id, "c 10:229")).ok());
  LinuxResources resources;
  resources.cpu_shares = 512;
  REQUIRE(run(node.loop, node.runtime->update_resources(id, resources)).ok());
  CHECK(shell("true <> /dev/unit || echo denied; true <> /dev/zero && echo open") == "denied\nopen\n");
  node.make_runtime();
  CHECK(node.status(id).denied_devices == std::vector<std::string>{"c 10:229"});
}

TEST_CASE("a privileged container has its own device in the place of the host's", "[root]") {
  if (skip_without_runtime()) return;
  TestNode node;
  auto config = node.config("main", {"stat", "-c", "%t:%T", "/dev/fuse"});
  config.devices.push_back({"/dev/zero", "/dev/fuse", "rw"});
  config.security.privileged = true;
  node.script(node.sandbox({}).id, config);
  CHECK(node.log("main") == "stdout F 1:5\n");
}
