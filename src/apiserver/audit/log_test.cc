#include "audit/log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <thread>

#include "mk/base/temp_dir.h"
#include "mk/base/unique_fd.h"
#include "mk/rt/loop.h"
#include "mk/rt/sim_clock.h"

using namespace mk;
using namespace mk::apiserver;
using namespace std::chrono_literals;

TEST_CASE("a hung audit log holds up requests for ten seconds, and then loses events") {
  const TempDir dir;
  AuditOptions options;
  options.log_path = dir.path() + "/pipe";
  REQUIRE(::mkfifo(options.log_path.c_str(), 0600) == 0);
  const UniqueFd reader(::open(options.log_path.c_str(), O_RDWR | O_CLOEXEC));
  const auto file = std::make_shared<AuditLogFile>(options);
  REQUIRE(file->open().ok());
  rt::Loop loop;
  rt::SimClock clock;
  AuditLog log(file, loop.executor(), clock);
  rt::Group requests(loop.executor());
  int admitted = 0;
  const auto request = [](AuditLog* of, int* count) -> rt::Task<> {
    co_await of->room();
    ++*count;
  };

  log.write(std::string(1 << 20, 'a') + "\n");  // more than the pipe holds
  clock.run(loop, 1s);
  log.write(std::string(9 << 20, 'b') + "\n");
  requests.spawn("first", request(&log, &admitted));
  clock.run(loop, 9s);
  CHECK(admitted == 0);
  clock.run(loop, 2s);
  requests.spawn("second", request(&log, &admitted));
  clock.run(loop, 1ms);
  CHECK(admitted == 2);
  log.write("lost\n");

  std::string written;
  std::thread drain([&] {
    for (char buffer[1 << 16]; !written.ends_with("end\n");)
      written.append(buffer, static_cast<std::size_t>(
                                 std::max<ssize_t>(::read(reader.get(), buffer, sizeof buffer), 0)));
  });
  rt::run_until_done(loop, log.stop());
  CHECK(::write(reader.get(), "end\n", 4) == 4);
  drain.join();
  CHECK(written.size() == (10 << 20) + 6);
}
