#include "mk/base/process_memory.h"

#include <catch2/catch.hpp>

#include "mk/base/files.h"
#include "mk/base/memory_charge.h"
#include "mk/base/temp_dir.h"

using namespace mk;

TEST_CASE("the memory capacity is the lowest limit on the way to the process's cgroup") {
  const TempDir root;
  const auto put = [&](const std::string& directory, const std::string& name, std::string_view text) {
    REQUIRE(make_dirs(root.path() + directory, 0755).ok());
    REQUIRE(write_file(root.path() + directory + "/" + name, text, 0644).ok());
  };
  CHECK(memory_capacity(root.path()) > (64 << 20));
  put("/proc/self", "cgroup", "0::/a/b\n");
  put("/sys/fs/cgroup/a/b", "memory.max", "max\n");
  put("/sys/fs/cgroup/a", "memory.max", "5000000\n");
  CHECK(memory_capacity(root.path()) == 5'000'000);
  put("/proc/self", "cgroup", "4:memory:/not/visible\n0::/\n");
  put("/sys/fs/cgroup/memory", "memory.limit_in_bytes", "7000000\n");
  CHECK(memory_capacity(root.path()) == 7'000'000);
  CHECK(make_memory_meter()->used() > 0);
}

TEST_CASE("memory charges are bounded for each account and for all of them") {
  constexpr std::size_t kShare = 192 << 20;
  set_memory_limit(16 * kShare);
  {
    const auto of = [](std::string_view user) { return MemoryCharge(MemoryUse::kWork, user_account(user)); };
    MemoryCharge first = of("system:serviceaccount:team:a"), sibling = of("system:serviceaccount:team:b");
    MemoryCharge other = of("other"), late = of("late");
    CHECK(!first.resize(kShare + 1).ok());
    CHECK(first.resize(kShare).ok());
    CHECK(!sibling.resize(1).ok());
    CHECK(!sibling.adopt(1).ok());
    CHECK(other.resize(kShare).ok());
    CHECK(!late.resize(2 << 20).ok());
    CHECK(late.resize(1 << 20).ok());
    CHECK(late.adopt(2 * kShare).ok());
    CHECK(late.resize(kShare).ok());
    first = std::move(late);
    CHECK(sibling.resize(1).ok());
    CHECK(charged_memory(MemoryUse::kWork) == 2 * kShare + 1);
  }
  CHECK(charged_memory(MemoryUse::kWork) == 0);
  set_memory_limit(0);
}
