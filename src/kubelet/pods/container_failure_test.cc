#include "pods/container_failure.h"

#include <catch2/catch.hpp>

using namespace mk::kubelet;

TEST_CASE("a container has failed unless it succeeded or was told to stop") {
  ContainerStatus status;
  status.state = ContainerState::kExited;
  ContainerRun run;
  CHECK_FALSE(failure_of(status, run, false));
  CHECK(failure_of(status, run, false, true) == "exited with code 0");
  status.exit_code = 3;
  CHECK(failure_of(status, run, true) == "exited with code 3");
  status.exit_code = 137;
  CHECK(failure_of(status, run, false));
  CHECK_FALSE(failure_of(status, run, true));
  run.was_stopped = true;
  CHECK_FALSE(failure_of(status, run, false));
  status.oom_killed = true;
  CHECK(failure_of(status, run, true) == "was killed for lack of memory");
  run.failure = "failed its liveness probe";
  CHECK(failure_of(status, run, false) == run.failure);
}
