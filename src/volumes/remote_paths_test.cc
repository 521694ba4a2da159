#include "mk/volumes/remote_paths.h"

#include <catch2/catch.hpp>
#include <filesystem>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/temp_dir.h"

using namespace mk;

TEST_CASE("links are followed up to a file system that has a server") {
  const TempDir folder;
  const std::string root = real_path(folder.path());
  const volumes::MountTables tables{root + "/mounts"};
  REQUIRE(
      write_file(tables.mounted, "/dev/a / ext4 rw 0 0\nnas:/x " + root + "/nas nfs4 rw 0 0\n", 0600).ok());
  for (const char* each : {"/nas", "/disk/photos"}) std::filesystem::create_directories(root + each);
  for (const auto& [link, target] : {std::pair<std::string, std::string>("/near", "disk/../disk/photos"),
                                     {"/far", root + "/nas/films"},
                                     {"/nas/films", "../disk"},
                                     {"/loop", "loop"}})
    std::filesystem::create_symlink(target, root + link);
  for (const char* each : {"/near", "/near/../absent//x/", "/disk/."})
    CHECK(volumes::local_real_path(root + each, tables) == real_path(root + each));
  CHECK(volumes::local_real_path(root + "/far/one", tables) == root + "/nas/films/one");
  CHECK(volumes::local_real_path(root + "/loop", tables) == root + "/loop");
  CHECK(volumes::is_remote_path(root + "/far", tables));
  CHECK(!volumes::is_remote_path(root + "/near", tables));
}
