#include "mk/host/cgroup_evacuation.h"

#include <catch2/catch.hpp>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"

// Plain files stand for the kernel's here. test/machines/laptop.py evacuates a real cgroup.
using namespace mk;
using namespace mk::host;

TEST_CASE("an evacuation moves the visible processes and enables all controllers") {
  const TempDir dir;
  const std::string& group = dir.path();
  REQUIRE(make_dirs(group + "/init").ok());
  REQUIRE(write_file(group + "/cgroup.procs", "42\n0\n").ok());
  REQUIRE(write_file(group + "/cgroup.controllers", "cpu memory pids\n").ok());
  REQUIRE(write_file(group + "/cgroup.subtree_control", "").ok());

  const auto refused = evacuate_cgroup(group, "init");
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().message().starts_with("move a process to the cgroup " + group + "/init"));
  CHECK(read_file(group + "/cgroup.subtree_control").value_or("?").empty());

  REQUIRE(write_file(group + "/init/cgroup.procs", "").ok());
  REQUIRE(evacuate_cgroup(group, "init").ok());
  CHECK(read_file(group + "/init/cgroup.procs").value_or("") == "42");
  CHECK(read_file(group + "/cgroup.subtree_control").value_or("") == "+cpu +memory +pids");
}
