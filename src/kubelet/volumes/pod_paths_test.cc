#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <catch2/catch.hpp>

#include <cstdio>
#include <thread>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/base/unique_fd.h"
#include "mk/host/disk_use.h"
#include "mk/host/walk_tree.h"
#include "mk/runtime/mount_points.h"
#include "mk/runtime/users.h"
#include "volumes/atomic_writer.h"
#include "volumes/host_path.h"
#include "volumes/nested_mounts.h"
#include "volumes/ownership.h"
#include "volumes/sub_path.h"

using namespace mk;
using namespace mk::kubelet;

namespace {

// A volume that a pod controls, and a directory of the host beside it that must stay as it is.
struct PodAndHost {
  PodAndHost() {
    REQUIRE((make_dirs(volume).ok() && make_dirs(host, 0700).ok()));
    REQUIRE(write_file(host + "/file", "host", 0600).ok());
  }
  void link(const std::string& name, const std::string& target) const {
    REQUIRE(::symlink(target.c_str(), (volume + "/" + name).c_str()) == 0);
  }
  bool host_is_unchanged() const {
    struct stat directory {
    }, file{};
    return ::stat(host.c_str(), &directory) == 0 && (directory.st_mode & 07777) == 0700 &&
           ::stat((host + "/file").c_str(), &file) == 0 && (file.st_mode & 07777) == 0600 &&
           names_in(host).size() == 1;
  }
  // Exchanges two names of the volume until the returned thread is destroyed.
  std::jthread keep_exchanging(const std::string& one, const std::string& other) const {
    return std::jthread(
        [one = volume + "/" + one, other = volume + "/" + other](const std::stop_token& stop) {
          while (!stop.stop_requested())
            ::renameat2(AT_FDCWD, one.c_str(), AT_FDCWD, other.c_str(), RENAME_EXCHANGE);
        });
  }

  TempDir dir;
  std::string volume = dir.path() + "/volume", host = dir.path() + "/host";
};

// Returns whether `action` has opened the file other than with O_PATH.
template <class Action>
bool opens(const std::string& path, Action action) {
  const UniqueFd events(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
  REQUIRE(::inotify_add_watch(events.get(), path.c_str(), IN_ACCESS | IN_OPEN) >= 0);
  action();
  char buffer[256];
  return ::read(events.get(), buffer, sizeof buffer) > 0;
}

// Creates `depth` nested directories, each with a file and an empty sibling.
void make_deep_tree(const std::string& root, int depth) {
  const std::string name(100, 'd');
  UniqueFd level(::open(root.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  for (int i = 0; i < depth; ++i) {
    REQUIRE(::mkdirat(level.get(), name.c_str(), 0700) == 0);
    REQUIRE(::mkdirat(level.get(), ("sibling" + std::to_string(i)).c_str(), 0700) == 0);
    REQUIRE(::mknodat(level.get(), ("sibling" + std::to_string(i) + "/file").c_str(), S_IFREG | 0600, 0) ==
            0);
    level = UniqueFd(::openat(level.get(), name.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  }
}

}  // namespace

TEST_CASE("only regular files of an image or a volume are read") {
  const PodAndHost place;
  REQUIRE(::mkfifo((place.volume + "/pipe").c_str(), 0600) == 0);
  REQUIRE(write_file(place.volume + "/plain", "text").ok());
  place.link("to-pipe", "/pipe");
  place.link("to-host", place.host + "/file");
  CHECK(read_in_root(place.volume, "/plain").value() == "text");
  CHECK(read_in_root(place.volume, "to-host").value().empty());
  for (const char* path : {"pipe", "to-pipe", "."})
    CHECK(read_in_root(place.volume, path).error().is(Reason::kInvalid));
}

TEST_CASE("fsGroup changes nothing through a link that a pod swaps in") {
  const PodAndHost place;
  REQUIRE(make_dirs(place.volume + "/directory").ok());
  REQUIRE(write_file(place.volume + "/directory/file", "", 0600).ok());
  place.link("link", place.host);
  REQUIRE(own_tree_by_group(place.volume, ::getgid()).ok());
  struct stat info {};
  REQUIRE(::stat((place.volume + "/directory/file").c_str(), &info) == 0);
  CHECK((info.st_mode & 07777) == 0660);
  REQUIRE(::stat((place.volume + "/directory").c_str(), &info) == 0);
  CHECK((info.st_mode & 02770) == 02770);
  const auto pod = place.keep_exchanging("directory", "link");
  for (int round = 0; round < 5000; ++round) (void)own_tree_by_group(place.volume, ::getgid());
  CHECK(place.host_is_unchanged());
}

TEST_CASE("a tree walk does not enter a link that replaced a directory") {
  const PodAndHost place;
  REQUIRE(make_dirs(place.volume + "/directory").ok());
  std::vector<std::string> seen;
  const auto swap_after_stat = [&](int, const char* name, const struct stat&) {
    seen.emplace_back(name);
    if (seen.back() == "directory" && ::rmdir((place.volume + "/directory").c_str()) == 0)
      place.link("directory", place.host);
  };
  CHECK(walk_tree(place.volume, swap_after_stat) == 0);
  CHECK(std::count(seen.begin(), seen.end(), "file") == 0);
}

TEST_CASE("disk usage counts files whose paths are longer than PATH_MAX") {
  const PodAndHost place;
  make_deep_tree(place.volume, 200);
  CHECK(disk_use(place.volume).inodes == 1 + 3 * 200);
}

TEST_CASE("the writer of API volumes follows no link of a pod") {
  const PodAndHost place;
  const Payload payload{{"file", {"host", 0600, std::nullopt}}};
  place.link("..data", place.host);
  CHECK_FALSE(
      opens(place.host + "/file", [&] { REQUIRE(write_payload(place.volume, payload, {}, "t").ok()); }));
  CHECK(place.host_is_unchanged());

  REQUIRE(make_dirs(place.volume + "/above").ok());
  place.link("..data_link", place.host);
  const std::set<std::string> mount_points{"above/mounted", "..data_link"};
  const auto pod = place.keep_exchanging("above", "..data_link");
  for (int round = 0; round < 500; ++round) {
    (void)::symlink(place.host.c_str(), (place.volume + "/..data_link").c_str());
    (void)write_payload(place.volume, {{"a", {std::to_string(round), 0644, std::nullopt}}}, {}, "t",
                        mount_points);
  }
  CHECK(place.host_is_unchanged());
}

TEST_CASE("paths of an API volume are cleaned and stay in the volume") {
  const PodAndHost place;
  REQUIRE(write_payload(place.volume, {{"./a//b", {"1", 0644, std::nullopt}}}, {}, "t").ok());
  CHECK(read_file(place.volume + "/a/b").value() == "1");
  for (const std::string& path :
       {std::string("../../host/new"), std::string("."), std::string(5000, '/') + "a"})
    CHECK_FALSE(write_payload(place.volume, {{path, {}}}, {}, "t").ok());
  CHECK(place.host_is_unchanged());
}

TEST_CASE("no mount may lie in /proc, also not through a link of the image") {
  const PodAndHost place;
  REQUIRE(make_dirs(place.volume + "/var").ok());
  place.link("absolute", "/proc");
  place.link("var/relative", "../missing/../absolute/self");
  place.link("var/run", "/run");
  place.link("loop", "loop");
  const auto accepts = [&](const char* path) {
    return check_mount_points(place.volume, {Mount("/source", path, false)}).ok();
  };
  for (const char* path : {"/proc", "//proc/sys/", "/absolute", "/var/relative/attr", "/loop"}) {
    INFO(path);
    CHECK_FALSE(accepts(path));
  }
  for (const char* path : {"/var/run/secrets", "/process", "/proc/meminfo", "/absolute/meminfo"}) {
    INFO(path);
    CHECK(accepts(path));
  }
}

TEST_CASE("user and group IDs of an image must fit in 31 bits") {
  const auto accepts = [](const char* user) {
    SecurityContext security;
    security.run_as_user_name = user;
    return resolve_user(security, "big:x:4294967296:0::/:/bin/sh\nweb:x:1:1::/:/bin/sh\n", "g:x:-1:web\n")
        .ok();
  };
  for (const char* user : {"-1", "2147483648", "4294967295", "4294967296", "5:4294967296", "big", "web"}) {
    INFO(user);
    CHECK_FALSE(accepts(user));
  }
  CHECK(accepts("2147483647:0"));
}

TEST_CASE("a NUL byte does not turn a name of a pod's path into the parent directory") {
  using namespace std::string_literals;
  const PodAndHost site;
  const PayloadFile file{"pod", 0644, std::nullopt};
  CHECK_FALSE(write_payload(site.volume, {{"a/..\0/..\0/..\0/host/new"s, file}}, std::nullopt, "1").ok());
  CHECK_FALSE(write_payload(site.volume, {{"key", file}}, std::nullopt, "2", {"a/..\0/..\0/x"s}).ok());
  CHECK_FALSE(make_mount_point(site.volume, "new/..\0/..\0/host"s, site.volume).ok());
  CHECK_FALSE(parse_sub_path("..\0"s).ok());
  CHECK_FALSE(prepare_host_path(site.volume + "/..\0"s, "Directory").ok());
  CHECK_FALSE(runtime::check_mount_point("/proc\0/x"s, site.volume).ok());
  CHECK(site.host_is_unchanged());
  CHECK(names_in(site.volume).empty());
}
