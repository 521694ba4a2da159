#include "mk/host/copy_tree.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"

using namespace mk;
using namespace mk::host;

namespace {

struct stat status_of(const std::string& path) {
  struct stat info {};
  REQUIRE(::lstat(path.c_str(), &info) == 0);
  return info;
}

}  // namespace

TEST_CASE("a copied tree keeps its types, owners, modes, times, attributes and links") {
  const TempDir dir;
  const std::string from = dir.path() + "/from", to = dir.path() + "/to", file = from + "/a/b/file";
  for (const std::string& each : {from + "/a/b", to, dir.path() + "/outside"}) REQUIRE(make_dirs(each).ok());
  REQUIRE(write_file(file, "content").ok());
  if (::geteuid() == 0) REQUIRE(::chown(file.c_str(), 1000, 2000) == 0);
  REQUIRE(::chmod(file.c_str(), 04750) == 0);
  const bool has_attribute = ::setxattr(file.c_str(), "user.note", "x", 1, 0) == 0;
  REQUIRE(::link(file.c_str(), (from + "/same").c_str()) == 0);
  REQUIRE(::symlink("../outside", (from + "/link").c_str()) == 0);
  REQUIRE(::mkfifo((from + "/pipe").c_str(), 0640) == 0);
  const timespec times[] = {{1000, 0}, {2000, 0}};
  for (const char* name : {"/a", "/a/b/file", "/link"})
    REQUIRE(::utimensat(AT_FDCWD, (from + name).c_str(), times, AT_SYMLINK_NOFOLLOW) == 0);

  REQUIRE(copy_tree(from, to).ok());

  for (const char* name : {"/a", "/a/b", "/a/b/file", "/link", "/pipe"}) {
    INFO(name);
    const struct stat original = status_of(from + name), copy = status_of(to + name);
    CHECK(copy.st_mode == original.st_mode);
    CHECK(copy.st_uid == original.st_uid);
    CHECK(copy.st_gid == original.st_gid);
    CHECK(copy.st_mtime == original.st_mtime);
  }
  CHECK(read_file(to + "/a/b/file").value_or("") == "content");
  CHECK(status_of(to + "/same").st_ino == status_of(to + "/a/b/file").st_ino);
  CHECK(status_of(to + "/same").st_ino != status_of(file).st_ino);
  CHECK(std::filesystem::read_symlink(to + "/link") == "../outside");
  CHECK((::getxattr((to + "/same").c_str(), "user.note", nullptr, 0) == 1) == has_attribute);
}

TEST_CASE("only an empty directory is filled, and an interrupted filling is completed") {
  const TempDir dir;
  const std::string from = dir.path() + "/from", to = dir.path() + "/to";
  REQUIRE(make_dirs(from, 0710).ok());
  for (const char* name : {"/a", "/b"}) REQUIRE(write_file(from + name, "source").ok());
  const auto left_behind =
      GENERATE(as<std::vector<std::string>>(), std::vector<std::string>{},
               std::vector<std::string>{".mk-filling/a"}, std::vector<std::string>{"a", ".mk-filled/b"});
  REQUIRE(make_dirs(to).ok());
  for (const std::string& name : left_behind) {
    REQUIRE(make_dirs(std::filesystem::path(to + "/" + name).parent_path()).ok());
    REQUIRE(write_file(to + "/" + name, name.starts_with(".mk-filling") ? "sou" : "source").ok());
  }

  REQUIRE(fill_if_empty(from, to).ok());
  CHECK(names_in(to).size() == 2);
  CHECK(read_file(to + "/a").value() + read_file(to + "/b").value() == "sourcesource");
  CHECK(status_of(to).st_mode == status_of(from).st_mode);

  REQUIRE(::unlink((to + "/a").c_str()) == 0);
  REQUIRE(fill_if_empty(from, to).ok());
  CHECK(names_in(to) == std::vector<std::string>{"b"});
}

TEST_CASE("filling follows no link that a pod has put into its volume") {
  const TempDir dir;
  const std::string from = dir.path() + "/from", to = dir.path() + "/to", outside = dir.path() + "/outside";
  for (const std::string& each : {from, to, outside}) REQUIRE(make_dirs(each).ok());
  REQUIRE(write_file(from + "/a", "source").ok());
  REQUIRE(write_file(outside + "/private", "").ok());
  const std::string name = GENERATE(".mk-filling", ".mk-filled");
  REQUIRE(::symlink(outside.c_str(), (to + "/" + name).c_str()) == 0);

  CHECK(fill_if_empty(from, to).ok() == (name == ".mk-filling"));
  CHECK(names_in(outside) == std::vector<std::string>{"private"});
}
