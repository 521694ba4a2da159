#include "mk/host/open_below.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <catch2/catch.hpp>

#include <cerrno>
#include <cstring>
#include <thread>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/rt/random.h"

using namespace mk;
using namespace mk::host;

namespace {

// With a folder "outside" beside it.
struct Volume {
  Volume() {
    REQUIRE(make_dirs(root + "/a/b").ok());
    REQUIRE(make_dirs(above.path() + "/outside").ok());
    for (const auto& file : {root + "/f", root + "/a/f", above.path() + "/outside/f"})
      REQUIRE(write_file(file, "").ok());
    fd = UniqueFd(::open(root.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  }
  void link(const std::string& name, const std::string& target) const {
    REQUIRE(::symlink(target.c_str(), (root + "/" + name).c_str()) == 0);
  }
  // The path of what was opened, from the root on; or why nothing was.
  std::string told(const UniqueFd& opened) const {
    if (!opened) return std::strerror(errno);
    std::string path(4096, '\0');
    const std::string own = "/proc/self/fd/" + std::to_string(opened.get());
    path.resize(static_cast<std::size_t>(::readlink(own.c_str(), path.data(), path.size())));
    return path.starts_with(root) ? "." + path.substr(root.size()) : path;
  }

  TempDir above;
  std::string root = above.path() + "/root";
  UniqueFd fd;
};

std::string some_path(rt::Random& random) {
  constexpr const char* kNames[] = {"a", "a", "b", "f", "l", "m", "..", "..", ".", "", "outside"};
  std::string out = random.below(5) == 0 ? "/" : "";
  for (auto left = random.below(4); left > 0; --left) out += kNames[random.below(11)] + std::string("/");
  return out + kNames[random.below(9)];
}

}  // namespace

TEST_CASE("open_below: nothing leads out of the folder") {
  const auto open = GENERATE(open_below, walk_below);
  const Volume volume;
  volume.link("a/up", "../../outside");
  volume.link("a/absolute", "/a/f");
  volume.link("a/host", volume.above.path() + "/outside/f");
  volume.link("a/inside", "../f");
  volume.link("round", "round");
  const auto with = [&](const char* path, WayOut way_out) {
    return volume.told(open(volume.fd.get(), path, O_RDONLY, way_out));
  };
  for (const char* path : {"../outside/f", "a/up/f", "a/absolute", "a/host", "/f"})
    CHECK(with(path, WayOut::kRefused) == std::strerror(EXDEV));
  CHECK(with("a/inside", WayOut::kRefused) == "./f");
  CHECK(with("../../f", WayOut::kTurnsBack) == "./f");
  CHECK(with("a/absolute", WayOut::kTurnsBack) == "./a/f");
  CHECK(with("a/up/f", WayOut::kTurnsBack) == std::strerror(ENOENT));
  CHECK(with("a/host", WayOut::kTurnsBack) == std::strerror(ENOENT));
  CHECK(with("round", WayOut::kTurnsBack) == std::strerror(ELOOP));
}

TEST_CASE("open_below: the walk finds what the kernel finds") {
  const auto seed = GENERATE(range(1, 101));
  const auto random = rt::make_random(static_cast<std::uint64_t>(seed));
  const Volume volume;
  for (const char* name : {"l", "m", "a/l", "a/m", "a/b/l"}) volume.link(name, some_path(*random));
  for (int round = 0; round < 100; ++round) {
    const std::string path = some_path(*random);
    const int flags = (random->below(2) == 0 ? O_RDONLY : O_PATH) | (random->below(3) == 0 ? O_DIRECTORY : 0);
    const WayOut way_out = random->below(2) == 0 ? WayOut::kRefused : WayOut::kTurnsBack;
    CAPTURE(seed, path, flags, way_out);
    const std::string found = volume.told(open_below(volume.fd.get(), path, flags, way_out));
    REQUIRE(volume.told(walk_below(volume.fd.get(), path, flags, way_out)) == found);
  }
}

TEST_CASE("open_below: renames elsewhere do not disturb a path with ..") {
  const Volume volume;
  volume.link("a/b/l", "../../a/b/../../a/b/../../f");
  const std::string one = volume.above.path() + "/outside", other = one + ".moved";
  const std::jthread renames([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      ::rename(one.c_str(), other.c_str());
      ::rename(other.c_str(), one.c_str());
    }
  });
  int failed = 0;
  for (int round = 0; round < 20000; ++round)
    if (!open_below(volume.fd.get(), "a/b/l", O_PATH, WayOut::kTurnsBack)) ++failed;
  CHECK(failed == 0);
}

TEST_CASE("a path with a NUL byte opens nothing") {
  using namespace std::string_literals;
  const Volume volume;
  for (const auto open : {open_below, walk_below})
    for (const WayOut way_out : {WayOut::kRefused, WayOut::kTurnsBack})
      for (const std::string& path : {"..\0/outside/f"s, "f\0more"s})
        CHECK(volume.told(open(volume.fd.get(), path, O_PATH, way_out)) == std::strerror(EINVAL));
}
