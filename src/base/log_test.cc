#include "mk/base/log.h"

#include <fcntl.h>
#include <unistd.h>

#include <catch2/catch.hpp>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"

TEST_CASE("a logged value has no control characters") {
  const mk::TempDir dir;
  const std::string path = dir.path() + "/log";
  const int original = ::dup(STDERR_FILENO),
            file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  REQUIRE((original >= 0 && file >= 0 && ::dup2(file, STDERR_FILENO) >= 0));
  mk::Log("test").error("refused", "why", "a\r\n\t\x1b[2J\x7f\xc2\x9b \"ü°\\");
  ::dup2(original, STDERR_FILENO);
  ::close(original);
  ::close(file);
  const std::string expected = R"(refused why="a\r\n\t\x1b[2J\x7f\u009b \"ü°\\")";
  CHECK(mk::read_file(path).value().ends_with(expected + "\n"));
}
