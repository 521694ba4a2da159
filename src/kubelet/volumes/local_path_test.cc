#include <sys/stat.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/temp_dir.h"
#include "mk/kubelet/shown_dir.h"
#include "mk/net/grpc.h"
#include "mk/rt/loop.h"
#include "plugins/shown_dir.h"
#include "volumes/local_directory.h"

using namespace mk;
using namespace mk::kubelet;

namespace {

struct Disks {
  Disks() {
    options.data_dir = dir.path() + "/agent";
    options.local_path_folder = dir.path() + "/storage";
    REQUIRE(make_dirs(second).ok());
  }
  LocalDirectory volume(const char* name, const std::string& path, const std::string& base = "",
                        const char* data = "") const {
    api::Json json = api::JsonObject();
    api::set(json, "metadata.name", name);
    api::set(json, "metadata.annotations",
             api::JsonObject{{"mk.io/local-path-folder", base}, {"mk.io/local-path-data", data}});
    api::set(json, "spec.local.path", api::text(path));
    return LocalDirectory(options, api::Object(json), tables);
  }
  TempDir dir;
  const std::string second = dir.path() + "/second";
  const volumes::MountTables tables{dir.path() + "/mounts", dir.path() + "/fstab"};
  KubeletOptions options;
};

}  // namespace

TEST_CASE("plugins find the kubelet's directory where they expect it, unless somebody else's is there") {
  TempDir dir;
  const std::string data = dir.path() + "/data", shown = dir.path() + "/lib/kubelet";
  CHECK(show_data_dir("", data) == data);
  CHECK(show_data_dir(shown, data) == shown);
  CHECK(show_data_dir(shown, data) == shown);
  CHECK(show_data_dir(shown, dir.path() + "/other") == dir.path() + "/other");
}

TEST_CASE("what lay where plugins look is moved aside, and is back when mk has gone") {
  TempDir dir;
  const std::string data = dir.path() + "/data", shown = dir.path() + "/kubelet";
  REQUIRE(make_dirs(data).ok());
  REQUIRE(make_dirs(shown + "/plugins_registry").ok());
  REQUIRE(write_file(shown + "/config.json", "mine").ok());
  CHECK(show_data_dir(shown, data) == shown);
  REQUIRE(write_file(shown + "/new", "").ok());
  CHECK(file_exists(data + "/new"));
  CHECK(show_data_dir(shown, data) == shown);
  hide_data_dir(shown, dir.path() + "/other");
  CHECK_FALSE(file_exists(shown + "/config.json"));
  hide_data_dir(shown, data);
  CHECK(read_file(shown + "/config.json").value_or("") == "mine");
  CHECK(file_exists(shown + "/plugins_registry"));
}

TEST_CASE("the link to the kubelet's directory is relative, and follows the data directory") {
  namespace fs = std::filesystem;
  TempDir dir;
  const std::string lib = dir.path() + "/lib", data = lib + "/mk/agent", shown = lib + "/kubelet";
  REQUIRE(make_dirs(data).ok());
  if (GENERATE(false, true)) fs::create_symlink(data, shown);  // as earlier releases made it
  CHECK(show_data_dir(shown, data) == shown);
  CHECK(fs::read_symlink(shown) == "mk/agent");
  for (const std::string disk : {"first", "second"}) {
    fs::copy(fs::canonical(lib + "/mk"), dir.path() + "/" + disk, fs::copy_options::recursive);
    fs::remove_all(lib + "/mk");
    fs::create_symlink(dir.path() + "/" + disk, lib + "/mk");
    CHECK(show_data_dir(shown, data) == shown);
    CHECK(fs::read_symlink(shown) == "../" + disk + "/agent");
  }
  hide_data_dir(shown, data);
  CHECK(names_in(lib) == std::vector<std::string>{"mk"});
}

TEST_CASE("the directory of a kubelet that runs stays where it is") {
  TempDir dir;
  const std::string data = dir.path() + "/data", shown = dir.path() + "/kubelet";
  REQUIRE(make_dirs(shown + "/device-plugins").ok());
  rt::Loop loop;
  const auto refuse_all = [](net::GrpcRequest) -> rt::Task<net::GrpcAnswer> { co_return net::GrpcAnswer(); };
  auto other = net::listen_grpc(loop, shown + "/device-plugins/kubelet.sock", refuse_all);
  REQUIRE(other.ok());
  CHECK(show_data_dir(shown, data) == data);
  CHECK(file_exists(shown + "/device-plugins/kubelet.sock"));
  rt::run_until_done(loop, (*other)->stop());
}

TEST_CASE("the directory of a local volume is for pods of any user, and stays as it is") {
  const Disks disks;
  const std::string path = disks.dir.path() + "/storage/pvc-1_ns_name";
  REQUIRE(disks.volume("v", path).make().ok());
  struct stat info;
  REQUIRE(::stat(path.c_str(), &info) == 0);
  CHECK((info.st_mode & 07777) == 0777);
  ::chmod(path.c_str(), 0700);
  REQUIRE(disks.volume("v", path).make().ok());
  REQUIRE(::stat(path.c_str(), &info) == 0);
  CHECK((info.st_mode & 07777) == 0700);
}

TEST_CASE("a local-path directory is not created in place of a missing disk") {
  const Disks disks;
  CHECK_FALSE(disks.volume("v", disks.second + "/absent/v", disks.second + "/absent").make().ok());
  CHECK(names_in(disks.second).empty());
  const auto volume = disks.volume("v", disks.second + "/v", disks.second);
  REQUIRE(volume.make().ok());
  REQUIRE(remove_tree(disks.second + "/v").ok());
  CHECK(volume.make().error().message().find("mount its disk") != std::string::npos);
  CHECK_FALSE(file_exists(disks.second + "/v"));
}

TEST_CASE("deleting a local-path volume removes only a directory that was created for it alone") {
  const Disks disks;
  const std::string path = disks.second + "/ns/claim";
  const auto volume = disks.volume("v", path, disks.second);
  SECTION("its own directory goes, and its neighbours stay") {
    REQUIRE(volume.make().ok());
    REQUIRE(write_file(path + "/data", "").ok());
    REQUIRE(make_dirs(path + "2").ok());
    REQUIRE(volume.remove(volumes::TrashReason::kDeleted).ok());
    CHECK(names_in(disks.second + "/ns") == std::vector<std::string>{"claim2"});
    return;
  }
  SECTION("a directory that was there before") {
    REQUIRE(make_dirs(path).ok());
    REQUIRE(volume.make().ok());
  }
  SECTION("a directory that the volume has never mounted") {
    REQUIRE(make_dirs(path).ok());
  }
  SECTION("a directory that another volume shares") {
    REQUIRE(volume.make().ok());
    REQUIRE(disks.volume("w", path + GENERATE("", "/inner"), disks.second).make().ok());
  }
  SECTION("a directory that a volume without a base directory has found") {
    REQUIRE(make_dirs(path + "/file").ok());
    REQUIRE(disks.volume("w", path).make().ok());
    REQUIRE(disks.volume("w", path).give_up(volumes::TrashReason::kDeleted).ok());
    CHECK(find_leftovers(disks.options.data_dir, {}) == std::vector{path});
  }
  REQUIRE(volume.remove(volumes::TrashReason::kDeleted).ok());
  CHECK(file_exists(path));
}

TEST_CASE("the path of a local-path volume follows no link below its base directory") {
  const Disks disks;
  const std::string outside = disks.dir.path() + "/outside";
  REQUIRE(make_dirs(outside + "/claim").ok());
  const auto volume = disks.volume("v", disks.second + "/ns/claim", disks.second);
  REQUIRE(volume.make().ok());
  REQUIRE(remove_tree(disks.second + "/ns").ok());
  REQUIRE(::symlink(outside.c_str(), (disks.second + "/ns").c_str()) == 0);
  CHECK_FALSE(volume.make().ok());
  CHECK_FALSE(volume.remove(volumes::TrashReason::kDeleted).ok());
  for (const char* below : {"/ns", "/ns/new", "/../outside/new", "/..", "/", "x/new"})
    CHECK_FALSE(disks.volume("w", disks.second + below, disks.second).make().ok());
  CHECK(names_in(outside) == std::vector<std::string>{"claim"});
}

TEST_CASE("a volume that has had data gets an empty directory on another disk only at the operator's word") {
  const Disks disks;
  const std::string path = disks.options.local_path_folder + "/pvc-1_ns_name";
  CHECK(disks.volume("v", path).observe().empty());
  for (const char* data : {"present", "missing"}) {
    CHECK_FALSE(disks.volume("v", path, "", data).make().ok());
    CHECK(disks.volume("v", path, "", data).observe() == "missing");
  }
  CHECK(disks.volume("v", path, "", "start-empty").observe().empty());
  REQUIRE(disks.volume("v", path, "", "start-empty").make().ok());
  CHECK(disks.volume("v", path).observe() == "present");
}

TEST_CASE(
    "a directory that is set aside keeps its data under another name, and is reported until it is gone") {
  const Disks disks;
  const auto volume = disks.volume("v", disks.second + "/ns/claim", disks.second);
  REQUIRE(volume.make().ok());
  REQUIRE(write_file(disks.second + "/ns/claim/data", "").ok());
  const std::string aside = disks.second + "/ns/deleted-v_claim";
  for (int attempt = 0; attempt < 2; ++attempt) {
    REQUIRE(volume.set_aside().ok());
    CHECK(find_leftovers(disks.options.data_dir, {}) == std::vector{aside});
  }
  CHECK(file_exists(aside + "/data"));
  REQUIRE(remove_tree(aside).ok());
  CHECK(find_leftovers(disks.options.data_dir, {}).empty());
}

TEST_CASE("a replaced directory goes to the trash, and can replace its successor") {
  const Disks disks;
  const std::string path = disks.second + "/v", other = disks.second + "/new";
  for (const std::string& each : {path + "/old", other + "/new"}) REQUIRE(make_dirs(each).ok());
  const auto volume = disks.volume("v", path);
  const auto trash = trash_of(disks.options);
  CHECK_FALSE(volume.replace_with("/proc/sys").ok());
  REQUIRE(file_exists(path + "/old"));
  if (GENERATE(false, true)) {  // a crash between the renames
    const volumes::TrashEntry entry{.volume = "v", .reason = volumes::TrashReason::kReplaced, .holder = "v"};
    REQUIRE(trash.put(disks.second, volume.open_parent(false)->get(), "v", entry).ok());
  }
  REQUIRE(volume.replace_with(other).ok());
  CHECK(volume.replace_with(other).error().is(Reason::kNotFound));
  CHECK(file_exists(path + "/new"));
  REQUIRE(trash.list().size() == 1);
  const auto entry = trash.list()[0];
  CHECK(entry.holder.empty());
  REQUIRE(
      volume.replace_with(*trash.recover(entry.id, "v", volumes::Scratch::beside_volume(disks.second))).ok());
  CHECK(file_exists(path + "/old"));
  REQUIRE(trash.list().size() == 1);
  CHECK(trash.list()[0].id != entry.id);
}

TEST_CASE("no volume adopts or removes the trash") {
  const Disks disks;
  const std::string base = disks.options.local_path_folder;
  const auto volume = disks.volume("v", base + "/ns/claim", base);
  REQUIRE(volume.make().ok());
  REQUIRE(volume.remove(volumes::TrashReason::kDeleted).ok());
  CHECK(names_in(base + "/ns").empty());
  const std::string entry = base + "/.mk-trash/" + trash_of(disks.options).list().at(0).id;
  CHECK_FALSE(disks.volume("w", entry, base).make().ok());
  CHECK(disks.volume("w", base + "/.mk-trash").remove(volumes::TrashReason::kDeleted).ok());
  CHECK(file_exists(entry));
}

TEST_CASE("a volume inside a backup repository or mk's state is not replaced") {
  const Disks disks;
  for (const char* name : {"/site/config", "/site/keys", "/site/snapshots"})
    REQUIRE(make_dirs(disks.second + name).ok());
  const auto can_replace = [&disks](const std::string& path) {
    REQUIRE(make_dirs(path).ok());
    return disks.volume("v", path).prepare_replacement().ok();
  };
  CHECK_FALSE(can_replace(disks.second + "/site/data/00"));
  CHECK_FALSE(can_replace(disks.dir.path() + "/server/db/log"));
  CHECK_FALSE(can_replace(disks.dir.path() + "/agent/images"));
  CHECK(can_replace(disks.second + "/photos"));
}

TEST_CASE(
    "a directory of k3s or an earlier release reaches the trash, whatever the storage path is by then") {
  Disks disks;
  const bool is_of_k3s = GENERATE(false, true);
  const std::string name = is_of_k3s ? "pvc-0b7a6c1e-52f4-4c0e-9d53-7d1f0c3a9e11" : "by-hand",
                    path = (is_of_k3s ? disks.second : disks.options.local_path_folder) + "/" + name + "_a_b";
  REQUIRE(make_dirs(path + "/file").ok());
  if (const std::string state = GENERATE("", "f", "o"); !state.empty()) {
    REQUIRE(make_dirs(disks.options.data_dir + "/local-path").ok());
    REQUIRE(write_file(disks.options.data_dir + "/local-path/" + name, state + path).ok());
  }
  REQUIRE(disks.volume(name.c_str(), path).enroll().value());
  disks.options.local_path_folder = disks.dir.path() + "/third";
  REQUIRE(disks.volume(name.c_str(), path).give_up(volumes::TrashReason::kDeleted).ok());
  CHECK_FALSE(file_exists(path));
  CHECK(trash_of(disks.options).list().size() == 1);
}

TEST_CASE("neither a changed link nor a new storage path makes a directory a volume's own") {
  Disks disks;
  const std::string link = disks.dir.path() + "/link", other = disks.dir.path() + "/other";
  REQUIRE(make_dirs(other + "/etc/file").ok());
  std::filesystem::create_symlink(disks.second, link);
  REQUIRE(disks.volume("v", link + "/etc").make().ok());
  std::filesystem::remove(link);
  std::filesystem::create_symlink(other, link);
  REQUIRE(disks.volume("w", other + "/etc").make().ok());
  disks.options.local_path_folder = other;
  for (const auto& volume : {disks.volume("v", link + "/etc"), disks.volume("w", other + "/etc")}) {
    REQUIRE(volume.enroll().ok());
    REQUIRE(volume.give_up(volumes::TrashReason::kDeleted).ok());
  }
  CHECK(file_exists(other + "/etc/file"));
}

TEST_CASE("nothing is created below a mount point whose disk is missing") {
  const Disks disks;
  const std::string point = real_path(disks.second), line = "/dev/b " + point + " ext4 rw 0 0\n";
  const auto volume = disks.volume("v", point + "/volumes/v");
  const bool is_in_fstab = GENERATE(false, true);
  REQUIRE(write_file(is_in_fstab ? disks.tables.configured : disks.tables.mounted, line).ok());
  if (!is_in_fstab) {
    REQUIRE(disks.volume("earlier", point + "/volumes/earlier").make().ok());
    REQUIRE(remove_tree(point + "/volumes").ok());
    REQUIRE(write_file(disks.tables.mounted, "").ok());
  }
  CHECK_THAT(volume.make().error().message(), Catch::Contains("not mounted at " + point));
  CHECK_FALSE(volume.prepare_replacement().ok());
  CHECK(names_in(point).empty());
  REQUIRE(write_file(is_in_fstab ? disks.tables.mounted : point + "/.mk-no-disk", line).ok());
  CHECK(volume.make().ok());
}

TEST_CASE("an adopted directory stays as it is, and no link takes its place") {
  const Disks disks;
  REQUIRE(make_dirs(disks.options.local_path_folder + "/photos/file").ok());
  const std::string path = real_path(disks.options.local_path_folder) + "/photos";
  const LocalDirectory volume(
      disks.options, api::Object(api::parse_yaml("{metadata: {name: v, annotations: {mk.io/adopted: '" +
                                                 path + "'}}, spec: {hostPath: {path: '" + path + "'}}}")
                                     .value()));
  REQUIRE(volume.make().ok());
  REQUIRE((GENERATE(false, true) ? volume.set_aside() : volume.give_up(volumes::TrashReason::kDeleted)).ok());
  CHECK(file_exists(path + "/file"));
  CHECK(find_leftovers(disks.options.data_dir, {}).empty());
  std::filesystem::rename(disks.options.local_path_folder, disks.second + "/moved");
  std::filesystem::create_symlink(disks.second + "/moved", disks.options.local_path_folder);
  CHECK_FALSE(volume.make().ok());
  CHECK_FALSE(volume.open_directory().ok());
}

TEST_CASE("files below the mount point do not hide that a volume's disk is missing") {
  const Disks disks;
  const std::string point = real_path(disks.second);
  const auto volume = disks.volume("v", point);
  REQUIRE(write_file(point + "/old-copy", "").ok());
  REQUIRE(write_file(disks.tables.mounted, "/dev/b " + point + " ext4 rw 0 0\n").ok());
  REQUIRE(volume.note_use().ok());
  REQUIRE(write_file(disks.tables.mounted, "").ok());
  REQUIRE(volume.enroll().ok());
  CHECK_THAT(volume.note_use().error().message(), Catch::Contains(point + "/.mk-no-disk"));
  REQUIRE(write_file(point + "/.mk-no-disk", "").ok());
  CHECK(volume.note_use().ok());
  // The mark does not speak for the next disk.
  REQUIRE(write_file(disks.tables.mounted, "/dev/c " + point + " ext4 rw 0 0\n").ok());
  REQUIRE(volume.note_use().ok());
  REQUIRE(write_file(disks.tables.mounted, "").ok());
  CHECK(!volume.note_use().ok());
}

TEST_CASE("pods wait for a disk of fstab inside their volume, and backups do not") {
  const Disks disks;
  const std::string path = real_path(disks.second), line = "/dev/b " + path + "/disk ext4 nofail 0 0\n";
  const auto volume = disks.volume("v", path);
  REQUIRE(write_file(disks.tables.configured, line + "/dev/c " + path + "/dvd udf noauto 0 0\n").ok());
  CHECK_THAT(volume.make().error().message(), Catch::Contains("not mounted at " + path + "/disk"));
  CHECK_FALSE(volume.note_use().ok());
  CHECK(volume.note_use(false).ok());
  REQUIRE(write_file(disks.tables.mounted, line).ok());
  CHECK(volume.note_use().ok());
}

TEST_CASE("directories, inner mounts and inner volumes are not the data of a volume") {
  const Disks disks;
  const std::string path = real_path(disks.second);
  const auto volume = disks.volume("v", path);
  for (const char* name : {"/thumbs/small", "/disk", "/films"}) REQUIRE(make_dirs(path + name).ok());
  REQUIRE(disks.volume("inner", path + "/films").note_use().ok());
  CHECK(volume.is_missing());
  CHECK(volume.inner_places().empty());
  REQUIRE(write_file(disks.tables.mounted, "/dev/b " + path + "/disk ext4 rw 0 0\n").ok());
  for (const char* name : {"/disk/one", "/films/one"}) REQUIRE(write_file(path + name, "").ok());
  CHECK(volume.is_missing());
  CHECK(volume.inner_places() == std::set{path + "/disk", path + "/films"});
  REQUIRE(write_file(path + "/thumbs/small/one", "").ok());
  CHECK_FALSE(volume.is_missing());
}

TEST_CASE("an empty directory is drained only if it has had data and a pod on this machine") {
  const Disks disks;
  const auto volume = disks.volume("v", disks.second);
  const bool had_data = GENERATE(false, true), had_pod = GENERATE(false, true);
  if (had_data) REQUIRE(write_file(disks.second + "/scan", "").ok());
  REQUIRE(volume.note_use(had_pod).ok());
  REQUIRE(remove_tree(disks.second + "/scan").ok());
  REQUIRE(volume.note_use(false).ok());
  CHECK(volume.is_drained() == (had_data && had_pod));
}
