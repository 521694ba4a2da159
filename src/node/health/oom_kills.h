#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace mk::node {

// An OOM kill and `kill -9` leave the same trace in a process. A process saves these facts, and its
// successor compares them with its own to tell the two apart.
struct OomKills {
  static OomKills read();

  // Whether the OOM killer ended the process that saved `before`. A service manager may have replaced the
  // cgroup and its counter, so the kernel's log counts too.
  bool ended(const OomKills& before, std::string_view kernel_log) const;

  std::int64_t pid = 0;
  std::int64_t of_machine = 0;
  std::int64_t cgroup = 0, of_cgroup = 0;  // the inode of the process's memory cgroup, and the kills in it
};

std::string read_oom_messages();  // of the kernel's log; "" without the right to read it

}  // namespace mk::node
