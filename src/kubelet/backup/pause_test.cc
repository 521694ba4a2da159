#include "backup/pause.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <thread>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/base/unique_fd.h"
#include "mk/rt/process.h"
#include "mk/runtime/cgroups.h"
#include "skip.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

// Joins the cgroup, and then keeps calling execve() in processes with several threads, as runc does.
constexpr char kExecLoop[] = R"(
import os, sys, _thread, time
with open(sys.argv[1], "w") as procs:
    procs.write(str(os.getpid()))
for _ in range(100000):
    if os.fork() == 0:
        for _ in range(16):
            _thread.start_new_thread(time.sleep, (60,))
        os.execv("/bin/true", ["true"])
    os.wait()
)";

}  // namespace

TEST_CASE("a pod pauses while one of its processes with several threads executes a program") {
  const std::string root = "/mk-test-pause-" + std::to_string(::getpid());
  const auto cgroups = runtime::Cgroups::detect(root);
  if (::geteuid() != 0 || !cgroups.ok() || cgroups->freezer_file("pod").empty()) {
    mk::skip("needs root and a freezer cgroup");
    return;
  }

  const std::string freezer = cgroups->freezer_file("pod");
  const std::filesystem::path group = std::filesystem::path(freezer).parent_path();
  std::filesystem::create_directories(group);
  const std::string processes = group / "cgroup.procs";
  const UniqueFd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  const auto loop = rt::start_process(rt::Command({"python3", "-c", kExecLoop, processes}), input.get());
  REQUIRE(loop.ok());
  while (read_file(processes).value_or("").empty() && ::waitpid(*loop, nullptr, WNOHANG) == 0)
    std::this_thread::sleep_for(1ms);

  const TempDir folder;
  int pauses = 0;
  for (; pauses < 150; ++pauses) {
    const auto paused = run_paused({freezer}, 60s, folder.path() + "/record", [&](auto) -> Result<void> {
      CHECK_FALSE(read_file(processes).value_or("").empty());
      return ok();
    });
    if (!paused.ok()) break;
    std::this_thread::sleep_for(1ms * (pauses % 5));
  }
  cgroups->kill_all(cgroups->path("pod"));
  ::kill(-*loop, SIGKILL);
  ::waitpid(*loop, nullptr, 0);
  CHECK(cgroups->remove_pod("pod").ok());
  cgroups->remove_node();
  CHECK(pauses == 150);
  CHECK_FALSE(std::filesystem::exists(group));
}
