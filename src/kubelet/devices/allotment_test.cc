#include "devices/allotment.h"

#include <catch2/catch.hpp>

#include "mk/base/temp_dir.h"
#include "testing/viewed.h"

using namespace mk;
using namespace mk::kubelet;

TEST_CASE("devices that the plugin prefers are taken first, and never twice") {
  const std::set<std::string> free{"a", "b", "c"};
  CHECK(choose_devices(free, {"c", "c", "gone"}, 2) == std::vector<std::string>{"c", "a"});
  CHECK(choose_devices(free, {}, 5).size() == 3);
}

TEST_CASE("extended resources are those of vendors, not of Kubernetes") {
  const auto container = api::parse_yaml(
      "resources: {limits: {cpu: 1, example.com/gpu: 2, example.com/none: 0, hugepages-2Mi: 1, "
      "requests.kubernetes.io/x: 1}}");
  CHECK(extended_resources(Viewed(*container)) ==
        std::map<std::string, std::int64_t>{{"example.com/gpu", 2}});
}

TEST_CASE("what a pod was given is read back as it was") {
  TempDir dir;
  CHECK(load_allotment(dir.path()).empty());
  PodAllotment given;
  auto& main = given["main"];
  main.ids["example.com/gpu"] = {"g1", "g2"};
  main.env["GPUS"] = "g1,g2";
  main.annotations["a"] = "b";
  main.mounts.emplace_back("/host", "/container", true);
  main.devices.push_back({"/dev/host", "/dev/container", "rw"});
  main.cdi_devices = {"example.com/gpu=g1"};
  REQUIRE(save_allotment(dir.path() + "/pod", given).ok());
  const auto back = load_allotment(dir.path() + "/pod").at("main");
  CHECK(back.ids == main.ids);
  CHECK(back.env == main.env);
  CHECK(back.annotations == main.annotations);
  CHECK(back.cdi_devices == main.cdi_devices);
  REQUIRE(back.mounts.size() == 1);
  CHECK(back.mounts[0].host_path == "/host");
  CHECK(back.mounts[0].read_only);
  REQUIRE(back.devices.size() == 1);
  CHECK(back.devices[0].container_path == "/dev/container");
  CHECK(back.devices[0].permissions == "rw");
}
