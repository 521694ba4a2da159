#include "mk/host/relative_path.h"

#include <fmt/core.h>
#include <catch2/catch.hpp>

#include <cerrno>
#include <set>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/temp_dir.h"
#include "mk/host/walk_tree.h"
#include "mk/rt/random.h"

using namespace mk;
using namespace mk::host;
using namespace std::string_literals;

namespace {

std::string parsed(const Result<RelativePath>& path) {
  return path.ok() ? path->text() : path.error().message();
}

// A volume with links that lead out of it. It lies so deep that no path of the test can leave `top`.
struct NestedVolume {
  NestedVolume() {
    REQUIRE(make_dirs(volume + "/a").ok());
    REQUIRE(make_dirs(around + "/a").ok());
    REQUIRE(write_file(around + "/f", "").ok());
    REQUIRE(sys::symlink("..", volume + "/up") == 0);
    REQUIRE(sys::symlink("../f", volume + "/f") == 0);
    REQUIRE(sys::symlink(around, volume + "/absolute") == 0);
    REQUIRE(sys::symlink("a", volume + "/inside") == 0);
    root = UniqueFd(sys::open(volume, O_PATH | O_DIRECTORY | O_CLOEXEC));
  }

  std::multiset<std::string> files_outside() const {
    std::multiset<std::string> out;
    const auto line = [](const struct stat& info) {
      return fmt::format("{} {:o} {} {}.{}", info.st_ino, info.st_mode, info.st_nlink, info.st_mtim.tv_sec,
                         info.st_mtim.tv_nsec);
    };
    walk_tree(top.path(), [&](int, const char*, const struct stat& info) { out.insert(line(info)); });
    walk_tree(volume, [&](int, const char*, const struct stat& info) { out.erase(line(info)); });
    return out;
  }

  TempDir top;
  std::string around = top.path() + "/1/2/3/4/5/6", volume = around + "/volume";
  UniqueFd root;
};

// Returns whether the operation succeeded.
bool change_entry(int directory, const std::string& name, std::uint64_t operation) {
  const timespec times[] = {{1, 0}, {1, 0}};
  switch (operation) {
    case 0:
      return bool(UniqueFd(sys::openat(directory, name, O_WRONLY | O_CREAT | O_TRUNC, 0600)));
    case 1:
      return sys::mkdirat(directory, name, 0700) == 0;
    case 2:
      return sys::fchmodat(directory, name, 0711) == 0;
    case 3:
      return sys::utimensat(directory, name, times) == 0;
    case 4:
      return sys::renameat(directory, name, directory, "renamed") == 0;
    case 5:
      return sys::linkat(directory, name, directory, "linked") == 0;
    case 6:
      return sys::symlinkat("a", directory, name) == 0;
    case 7:
      return sys::unlinkat(directory, name, 0) == 0;
    default:
      return sys::remove_tree_at(directory, name).ok();
  }
}

}  // namespace

TEST_CASE("a relative path has only file names") {
  CHECK(parsed(RelativePath::parse("./a//..b/c../")) == "a/..b/c..");
  CHECK(parsed(RelativePath::parse("")) == ".");
  CHECK(parsed(RelativePath::parse("/a")) == "must not be an absolute path");
  CHECK(parsed(RelativePath::parse("a/../b")) == "must not contain '..'");
  CHECK(parsed(RelativePath::parse("..\0/b"s)) == "must not contain a NUL byte");
  CHECK(parsed(RelativePath::parse(std::string(4096, 'a'))) == "must not be longer than 4095 bytes");
  CHECK(parsed(RelativePath::parse_member("/a/../b")) == "b");
  CHECK(parsed(RelativePath::parse_member("a/../../b")) == "must not escape the root with '..'");
}

TEST_CASE("a relative path follows a link only if asked to, and only inside its directory") {
  using enum RelativePath::Links;
  const NestedVolume site;
  const RelativePath path = *RelativePath::parse("inside/new");
  CHECK_FALSE(path.open_directory(site.root.get(), kRefused, {{0700}}));
  CHECK_FALSE(path.open_directory(site.root.get(), kFollowedInside));
  CHECK(path.open_directory(site.root.get(), kFollowedInside, {{0700}}));
  CHECK(file_exists(site.volume + "/a/new"));
  CHECK_FALSE(RelativePath::parse("up/a")->open_directory(site.root.get(), kFollowedInside));
}

TEST_CASE("no path and no name changes anything outside its directory") {
  const std::vector<std::string> parts{"a",   "f", "up", "absolute", "inside",
                                       "new", ".", "..", "..\0"s,    "up\0x"s};
  const auto random = rt::make_random(1);
  int changes = 0;
  for (int round = 0; round < 60; ++round) {
    const NestedVolume site;
    const auto before = site.files_outside();
    for (int step = 0; step < 40; ++step) {
      std::string text = parts[random->below(parts.size())];
      for (auto more = random->below(3); more > 0; --more) text += "/" + parts[random->below(parts.size())];
      changes += change_entry(site.root.get(), text, random->below(9)) ? 1 : 0;
      const auto path = RelativePath::parse_member(text);
      if (!path.ok()) continue;
      const UniqueFd parent =
          path->parent().open_directory(site.root.get(), RelativePath::Links::kFollowedInside, {{0777}});
      if (parent) changes += change_entry(parent.get(), path->name(), random->below(9)) ? 1 : 0;
    }
    REQUIRE(site.files_outside() == before);
  }
  CHECK(changes > 300);
}

TEST_CASE("a path with a NUL byte does not stand for its beginning") {
  const TempDir directory;
  const std::string file = directory.path() + "/file", longer = file + "\0.tmp"s;
  REQUIRE(write_file(file, "kept").ok());
  CHECK_FALSE(file_exists(longer));
  CHECK_FALSE(read_file(longer).ok());
  CHECK_FALSE(write_file(longer, "").ok());
  CHECK_FALSE(remove_tree(longer).ok());
  CHECK((sys::unlink(longer) == -1 && errno == EINVAL));
  CHECK_THROWS(c_string(longer));
  CHECK_THROWS(path_component(".."));
  CHECK(read_file(file).value() == "kept");
}
