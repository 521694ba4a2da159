#include "images/unpack.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <catch2/catch.hpp>

#include "images/layers.h"
#include "images/rootfs.h"
#include "images/testing.h"
#include "skip.h"

using namespace mk;
using namespace mk::runtime;
using namespace mk::runtime::testing;

namespace {

bool skip_without_root(const char* what) {
  if (::geteuid() == 0) return false;
  mk::skip(std::string("needs root for ") + what);
  return true;
}

struct stat stat_of(const std::string& path) {
  struct stat info {};
  ::lstat(path.c_str(), &info);
  return info;
}

struct Layer {
  TempDir dir;
  std::string target = dir.path() + "/out";
  Layer() { (void)make_dirs(target); }
  Result<UnpackedLayer> unpack(const std::vector<TarEntry>& entries, Packing packing = Packing::kPlain,
                               std::vector<std::string> parents = {}) {
    write_tar(dir.path() + "/layer", entries, packing);
    return unpack_layer(dir.path() + "/layer", target, parents);
  }
};

}  // namespace

TEST_CASE("a layer keeps kinds, owners, modes, times and links", "[root]") {
  if (skip_without_root("chown and mknod")) return;
  for (const auto packing : {Packing::kPlain, Packing::kGzip, Packing::kZstd}) {
    Layer layer;
    std::vector<TarEntry> entries = {{"./", AE_IFDIR},
                                     {"bin/", AE_IFDIR, "", 0750},
                                     {"bin/su", AE_IFREG, "content", 04755},
                                     {"bin/copy", 0, "bin/su", 04755},
                                     {"etc/deep/link", AE_IFLNK, "../../bin/su"},
                                     {"dev/null", AE_IFCHR, "", 0666},
                                     {"pipe", AE_IFIFO, "", 0644}};
    entries[2].uid = entries[3].uid = 1234;
    entries[2].xattrs["user.note"] = "kept";
    entries[2].xattrs["trusted.overlay.redirect"] = "/etc";
    const auto result = layer.unpack(entries, packing);
    REQUIRE(result.ok());
    CHECK(result->size == 7);
    const auto su = stat_of(layer.target + "/bin/su");
    CHECK((su.st_mode & 07777) == 04755);
    CHECK(su.st_uid == 1234);
    CHECK(su.st_mtime == 1000000000);
    CHECK(su.st_ino == stat_of(layer.target + "/bin/copy").st_ino);
    CHECK((stat_of(layer.target + "/bin").st_mode & 0777) == 0750);
    CHECK(stat_of(layer.target + "/bin").st_mtime == 1000000000);
    CHECK(S_ISLNK(stat_of(layer.target + "/etc/deep/link").st_mode));
    CHECK(stat_of(layer.target + "/dev/null").st_rdev == makedev(1, 3));
    CHECK(S_ISFIFO(stat_of(layer.target + "/pipe").st_mode));
    char value[16];
    CHECK(::lgetxattr((layer.target + "/bin/su").c_str(), "user.note", value, sizeof value) == 4);
    CHECK(::lgetxattr((layer.target + "/bin/su").c_str(), "trusted.overlay.redirect", value, sizeof value) <
          0);
  }
}

TEST_CASE("a directory keeps its time when later entries return to it", "[root]") {
  if (skip_without_root("owners")) return;
  Layer layer, empty;
  REQUIRE(empty.unpack({{"a/", AE_IFDIR}}).ok());
  const auto stated = stat_of(empty.target + "/a").st_mtime;
  REQUIRE(stated < stat_of(empty.dir.path()).st_mtime - 3600);
  REQUIRE(layer
              .unpack({{"early", AE_IFREG, "1"},
                       {"./", AE_IFDIR},
                       {"a/", AE_IFDIR},
                       {"b/", AE_IFDIR},
                       {"a/f", AE_IFREG, "1"},
                       {"b/implied/f", AE_IFREG, "1"},
                       {"c/f", AE_IFREG, "1"},
                       {"c/", AE_IFDIR},
                       {"a/.wh.g", AE_IFREG}})
              .ok());
  for (const char* name : {"", "/a", "/b", "/c"}) CHECK(stat_of(layer.target + name).st_mtime == stated);
}

TEST_CASE("a hard link sets the owner and the mode of its file, and of nothing else", "[root]") {
  if (skip_without_root("chown")) return;
  Layer layer;
  std::vector<TarEntry> entries = {{"file", AE_IFREG, "1", 0644},
                                   {"link", 0, "file", 0750},
                                   {"other", AE_IFREG, "2", 0600},
                                   {"symlink", AE_IFLNK, "other"},
                                   {"link-to-symlink", 0, "symlink", 0777}};
  entries[1].uid = entries[4].uid = 911;
  REQUIRE(layer.unpack(entries).ok());
  CHECK(stat_of(layer.target + "/file").st_mode == (S_IFREG | 0750));
  CHECK(stat_of(layer.target + "/file").st_uid == 911);
  CHECK(stat_of(layer.target + "/other").st_mode == (S_IFREG | 0600));
  CHECK(stat_of(layer.target + "/other").st_uid == 0);
}

TEST_CASE("a hard link that states a size has no data", "[root]") {
  if (skip_without_root("chown")) return;
  Layer layer;
  const std::string path = layer.dir.path() + "/layer";
  // The links lie at many offsets within the pieces that the parser reads.
  std::vector<TarEntry> entries;
  for (int i = 0; i < 200; ++i) {
    const std::string name = std::to_string(i);
    entries.emplace_back(name, AE_IFREG, std::string(static_cast<std::size_t>(i) * 37, 'x'));
    entries.emplace_back(name + "-link", 0, name).xattrs["user.note"] = "makes a PAX header";
  }
  write_tar(path, entries);
  std::string tar = read_file(path).value();
  for (std::size_t at = 0; at < tar.size(); at += 512) {
    constexpr std::size_t kSize = 124, kChecksum = 148, kType = 156;
    if (tar[at + kType] != '1') continue;
    tar[at + kSize + 7] = '2';  // 1,024 bytes
    tar.replace(at + kChecksum, 6,
                fmt::format("{:06o}", std::stoi(tar.substr(at + kChecksum, 6), nullptr, 8) + 2));
  }
  REQUIRE(write_file(path, tar).ok());
  REQUIRE(unpack_layer(path, layer.target, {}).ok());
  for (int i = 0; i < 200; ++i) CHECK(stat_of(fmt::format("{}/{}-link", layer.target, i)).st_size == i * 37);
}

TEST_CASE("whiteouts become overlayfs'", "[root]") {
  if (skip_without_root("whiteout devices")) return;
  Layer layer;
  REQUIRE(layer
              .unpack({{"a/.wh.gone", AE_IFREG},
                       {"b/.wh..wh..opq", AE_IFREG},
                       {"b/new", AE_IFREG, "x"},
                       {".wh.again", AE_IFREG},
                       {"again/", AE_IFDIR},
                       {".wh..wh.plnk", AE_IFREG}})
              .ok());
  const auto gone = stat_of(layer.target + "/a/gone");
  CHECK(S_ISCHR(gone.st_mode));
  CHECK(gone.st_rdev == makedev(0, 0));
  char value[4];
  CHECK(::lgetxattr((layer.target + "/b").c_str(), "trusted.overlay.opaque", value, sizeof value) == 1);
  CHECK(::lgetxattr((layer.target + "/again").c_str(), "trusted.overlay.opaque", value, sizeof value) == 1);
  CHECK_FALSE(file_exists(layer.target + "/.wh..wh.plnk"));
}

TEST_CASE("a folder the layer only implies looks as it does below", "[root]") {
  if (skip_without_root("chown")) return;
  TempDir below;
  REQUIRE(make_dirs(below.path() + "/tmp/x").ok());
  REQUIRE(::chmod((below.path() + "/tmp").c_str(), 01777) == 0);
  Layer layer;
  REQUIRE(layer.unpack({{"tmp/x/file", AE_IFREG, "1"}}, Packing::kPlain, {below.path()}).ok());
  CHECK((stat_of(layer.target + "/tmp").st_mode & 07777) == 01777);
}

TEST_CASE("an implied folder takes nothing from the host through a link in a layer below", "[root]") {
  if (skip_without_root("chown")) return;
  TempDir below, host;
  REQUIRE(make_dirs(host.path() + "/private", 0700).ok());
  REQUIRE(::symlink(host.path().c_str(), (below.path() + "/link").c_str()) == 0);
  Layer layer;
  REQUIRE(layer.unpack({{"link/private/file", AE_IFREG, "1"}}, Packing::kPlain, {below.path()}).ok());
  CHECK(stat_of(layer.target + "/link/private").st_mode == stat_of(layer.target + "/link").st_mode);
}

TEST_CASE("no layer writes outside its folder") {
  const std::vector<std::vector<TarEntry>> attacks = {
      {{"../escaped", AE_IFREG, "x"}},
      {{"a/../../escaped", AE_IFREG, "x"}},
      {{"up", AE_IFLNK, ".."}, {"up/escaped", AE_IFREG, "x"}},
      {{"up", AE_IFLNK, "../../.."}, {"up/escaped", AE_IFREG, "x"}},
      {{"abs", AE_IFLNK, "/"}, {"abs/escaped", AE_IFREG, "x"}},
      {{"file", AE_IFLNK, "../escaped"}, {"file", AE_IFREG, "x"}},
      {{"hard", 0, "../layer"}},
      {{"hard", 0, "/etc/passwd"}},
      {{"d", AE_IFLNK, "/etc"}, {"d/.wh.passwd", AE_IFREG}},
      {{"a", AE_IFLNK, "b"}, {"b", AE_IFLNK, "a"}, {"a/x", AE_IFREG, "x"}},
      {{".wh...", AE_IFREG}},
  };
  for (const auto& attack : attacks) {
    Layer layer;
    INFO(attack.back().name);
    const auto result = layer.unpack(attack);
    // Some end inside the layer, which is harmless; none may end outside.
    CHECK_FALSE(file_exists(layer.dir.path() + "/escaped"));
    CHECK_FALSE(file_exists("/escaped"));
    CHECK_FALSE(file_exists("/tmp/escaped"));
    CHECK(file_exists("/etc/passwd"));
    if (!result.ok()) CHECK(result.error().is(Reason::kInvalid));
  }
}

TEST_CASE("the layer store unpacks once, verifies, and sweeps", "[root]") {
  if (skip_without_root("chown")) return;
  TempDir dir;
  LayerStore store(dir.path() + "/layers");
  REQUIRE(store.prepare().ok());
  write_tar(dir.path() + "/tar", {{"x", AE_IFREG, "12345"}});
  const std::string id = sha256_digest(*read_file(dir.path() + "/tar"));
  const std::string other = sha256_digest("other");
  CHECK(store.unpack({other}, other, dir.path() + "/tar", "tmp-a").error().is(Reason::kInvalid));
  CHECK_FALSE(store.has(other));
  REQUIRE(store.unpack({id}, id, dir.path() + "/tar", "tmp-b").ok());
  CHECK(store.has(id));
  CHECK(store.size(id) == 5);
  REQUIRE(make_dirs(store.dir() + "/tmp-half/diff").ok());
  CHECK(store.retire({LayerStore::short_name(id)}, {"tmp-ha"}).empty());
  LayerStore::erase(store.retire({LayerStore::short_name(id)}, {}));
  CHECK(store.has(id));
  CHECK_FALSE(file_exists(store.dir() + "/tmp-half"));
  LayerStore::erase(store.retire({}, {}));
  CHECK_FALSE(store.has(id));
}

TEST_CASE("a symbolic link to nothing is refused") {
  constexpr std::size_t kChecksum = 148, kType = 156, kTarget = 157, kHead = 512;
  Layer layer;
  const std::string path = layer.dir.path() + "/tar";
  write_tar(path, {{"l", AE_IFLNK, "x"}});
  std::string tar = read_file(path).value();
  REQUIRE(tar.substr(kType, 2) == "2x");
  tar[kTarget] = '\0';
  tar.replace(kChecksum, 8, 8, ' ');
  unsigned sum = 0;
  for (std::size_t i = 0; i < kHead; ++i) sum += static_cast<unsigned char>(tar[i]);
  std::snprintf(tar.data() + kChecksum, 8, "%06o", sum);
  REQUIRE(write_file(path, tar).ok());
  CHECK(unpack_layer(path, layer.target, {}).error().is(Reason::kInvalid));
}

TEST_CASE("a damaged archive is refused") {
  Layer layer;
  REQUIRE(write_file(layer.dir.path() + "/bad", std::string(4096, 'x')).ok());
  const auto result = unpack_layer(layer.dir.path() + "/bad", layer.target, {});
  REQUIRE_FALSE(result.ok());
  CHECK(result.error().is(Reason::kInvalid));
}

TEST_CASE("a layer may be empty or lack its final padding, but not end within a file", "[root]") {
  if (skip_without_root("chown")) return;
  Layer layer;
  const std::string path = layer.dir.path() + "/tar";
  write_tar(path, {{"a", AE_IFREG, "12345"}});
  const std::string tar = read_file(path).value();
  const auto unpack_first = [&](std::size_t bytes) {
    REQUIRE(write_file(path, tar.substr(0, bytes)).ok());
    return unpack_layer(path, layer.target, {});
  };
  for (const std::size_t bytes : {0, 517, 600, 1024}) {
    INFO(bytes);
    const auto result = unpack_first(bytes);
    if (!result.ok()) FAIL(result.error().message());
    CHECK(result->diff_id == sha256_digest(tar.substr(0, bytes)));
    if (bytes > 0) CHECK(read_file(layer.target + "/a").value() == "12345");
  }
  for (const std::size_t bytes : {100, 400, 512, 516}) CHECK_FALSE(unpack_first(bytes).ok());
}

TEST_CASE("a sparse file that ends in a hole keeps its size", "[root]") {
  if (skip_without_root("chown")) return;
  Layer layer;
  const std::string path = layer.dir.path() + "/tar", content = "start" + std::string((1 << 20) - 5, '\0');
  archive* out = archive_write_new();
  archive_write_set_format_pax(out);
  archive_write_open_filename(out, path.c_str());
  archive_entry* entry = archive_entry_new();
  archive_entry_set_pathname(entry, "sparse");
  archive_entry_set_filetype(entry, AE_IFREG);
  archive_entry_set_size(entry, 1 << 20);
  archive_entry_sparse_add_entry(entry, 0, 8192);
  archive_write_header(out, entry);
  archive_write_data(out, content.data(), content.size());
  archive_entry_free(entry);
  archive_write_free(out);
  REQUIRE(stat_of(path).st_size < 100000);
  REQUIRE(unpack_layer(path, layer.target, {}).ok());
  CHECK((read_file(layer.target + "/sparse").value() == content));
}

TEST_CASE("a file below a link to a directory of a lower layer lands in that directory", "[root]") {
  if (skip_without_root("chown")) return;
  TempDir below;
  REQUIRE(make_dirs(below.path() + "/usr/lib").ok());
  REQUIRE(::chmod((below.path() + "/usr/lib").c_str(), 0750) == 0);
  Layer layer;
  const std::vector<TarEntry> entries = {{"a/lib", AE_IFLNK, "../../usr/lib"},
                                         {"a/lib/new/x", AE_IFREG, "1"},
                                         {"run", AE_IFLNK, "/var/run"},
                                         {"run/y", AE_IFREG, "2"},
                                         {"a/../z", AE_IFREG, "3"}};
  REQUIRE(layer.unpack(entries, Packing::kPlain, {below.path()}).ok());
  for (const char* file : {"/usr/lib/new/x", "/var/run/y", "/z"}) CHECK(file_exists(layer.target + file));
  CHECK((stat_of(layer.target + "/usr/lib").st_mode & 0777) == 0750);
}

TEST_CASE("a layer keeps access control lists", "[root]") {
  if (skip_without_root("chown")) return;
  // Version 2, then the owner, user 1000, the group, the mask and the others.
  const std::string acl(
      "\2\0\0\0\1\0\6\0\377\377\377\377\2\0\4\0\350\3\0\0\4\0\0\0\377\377\377\377"
      "\20\0\4\0\377\377\377\377\40\0\0\0\377\377\377\377",
      44);
  Layer layer;
  if (::setxattr(layer.dir.path().c_str(), "system.posix_acl_access", acl.data(), acl.size(), 0) != 0) {
    mk::skip("the temporary directory's file system has no access control lists");
    return;
  }
  std::vector<TarEntry> entries = {{"file", AE_IFREG, "1", 0640}};
  entries[0].xattrs["system.posix_acl_access"] = acl;
  REQUIRE(layer.unpack(entries).ok());
  CHECK(::getxattr((layer.target + "/file").c_str(), "system.posix_acl_access", nullptr, 0) == 44);
}

TEST_CASE("127 layers are mounted with the options that old kernels have", "[root]") {
  if (skip_without_root("mount")) return;
  TempDir dir;
  std::vector<std::string> layers;
  for (int i = 0; i < 127; ++i) {
    layers.push_back(LayerStore::short_name(sha256_digest(dir.path() + std::to_string(i))) + "/diff");
    REQUIRE(make_dirs(dir.path() + "/layers/" + layers.back() + "/" + std::to_string(i)).ok());
  }
  const std::string target = dir.path() + "/mounted";
  REQUIRE(make_dirs(target).ok());
  CHECK_FALSE(is_layer_mounted(layers[0]).value());
  REQUIRE(mount_layers(target, dir.path() + "/layers", layers, 0).ok());
  CHECK(names_in(target).size() == 127);
  CHECK(read_file("/proc/self/mountinfo")->find("lowerdir=" + layers[0].substr(0, 16)) != std::string::npos);
  CHECK(is_layer_mounted(layers[0]).value());
  unmount(target);
  CHECK_FALSE(file_exists(target + ".links"));
}
