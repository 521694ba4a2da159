#include "mk/host/mount_table.h"

#include <fmt/core.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <future>
#include <random>

using namespace mk::host;

TEST_CASE("the mount table has optional fields, empty sources and malformed lines") {
  const auto table = parse_mount_table(
      "30 1 147:10001 /data /my\\040disk rw shared:2 master:1 - ext4 /dev/drbd10001 rw,nobarrier\n"
      "147:10001\n31 1 0:5 / /cut rw shared:3\n"
      "32 1 0:6 / /- rw - tmpfs  rw,size=1k\n");
  REQUIRE(table.size() == 2);
  const MountEntry &disk = table[0], &memory = table[1];
  CHECK(std::tie(disk.id, disk.device, disk.point, disk.type, disk.options, disk.shared, disk.slave) ==
        std::tuple("30", "147:10001", "/my disk", "ext4", "rw,nobarrier", true, true));
  CHECK(std::tie(memory.point, memory.type, memory.options, memory.shared, memory.slave) ==
        std::tuple("/-", "tmpfs", "rw,size=1k", false, false));
}

TEST_CASE("every mount point returns from the kernel's escapes") {
  constexpr std::string_view kCharacters = " \t\n\\0134a-/\xc3";
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test is repeatable
  for (int round = 0; round < 2000; ++round) {
    std::string point = "/", escaped = "/";
    for (auto left = random() % 12; left > 0; --left) {
      const std::size_t index = random() % kCharacters.size();
      point += kCharacters[index];
      escaped += index < 4 ? fmt::format("\\{:03o}", int{point.back()}) : std::string(1, point.back());
    }
    const auto table = parse_mount_table("1 1 0:1 / " + escaped + " rw - tmpfs none rw\n");
    REQUIRE(table.size() == 1);
    REQUIRE(table[0].point == point);
  }
}

TEST_CASE("threads that share their reads of the table each get the mounts near their own path") {
  const auto always_finds = [](const std::string& point) {
    for (int round = 0; round < 200; ++round)
      if (std::ranges::count(read_mounts_near(point).value(), point, &MountEntry::point) == 0) return false;
    return true;
  };
  std::vector<std::future<bool>> found;
  for (const char* point : {"/proc", "/", "/proc", "/"})
    found.push_back(std::async(std::launch::async, always_finds, point));
  for (auto& each : found) CHECK(each.get());
  CHECK(read_mounts_near("/no such/mount-point").value().empty());
}
