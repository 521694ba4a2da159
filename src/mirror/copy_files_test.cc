#include "copy_files.h"

#include <catch2/catch.hpp>

#include <fcntl.h>
#include <linux/loop.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>

#include <filesystem>
#include <future>

#include "drbd.h"
#include "mk/base/files.h"
#include "mk/base/sys_error.h"
#include "mk/base/temp_dir.h"
#include "skip.h"
#include "source_tree.h"
#include "tool.h"

using namespace mk;
using namespace mk::mirror;

namespace {

// test/system/store/test_released_data.py describes the archive.
struct ReleasedVolume {
  ReleasedVolume() {
    REQUIRE(run_tool({"tar", "-xJf", source_path("test/system/released/mirrored-volume.tar.xz"), "-C",
                      directory.path()})
                .ok());
    volume = api::Object(
        api::parse_json(read_file(directory.path() + "/volume.json").value(), own_data()).value());
    record = api::mirror::record_of(volume).value_or(Record());
    REQUIRE(record.slot == 1);
  }

  std::string copies(std::size_t index) const {
    return directory.path() + "/" + record.copies.at(index).node;
  }
  CopyName name(std::size_t index) const {
    return {std::string(volume.name()), record.slot, record.copies.at(index).id};
  }
  CopyFiles files(std::size_t index) const { return {copies(index), name(index)}; }

  const TempDir directory;
  api::Object volume;
  Record record;
};

// Checks an ext4 image as a mount would, and reads one of its files.
std::string file_in_image(const std::string& image, const std::string& path) {
  REQUIRE(run_tool({"/sbin/e2fsck", "-fp", image}, kFileSystemLimit, 1).ok());
  REQUIRE(run_tool({"/sbin/debugfs", "-R", "dump " + path + " " + image + ".out", image}).ok());
  return read_file(image + ".out").value();
}

// Writes one block to a copy on the disk without a flush, as a resynchronization does. `cut` then gets what
// has reached the disk. The calling thread is left in a mount namespace of its own.
Result<void> write_and_cut_power(const std::string& disk, int sector_bytes, int volume_sector_bytes,
                                 const std::string& cut) {
  const std::string point = disk + ".mounted";
  MK_TRY(make_dirs(point));
  MK_ASSIGN(const LoopDevice outer, create_loop_device(disk, LO_FLAGS_AUTOCLEAR));
  if (::ioctl(outer.fd.get(), LOOP_SET_BLOCK_SIZE, sector_bytes) != 0 || ::unshare(CLONE_NEWNS) != 0 ||
      ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0 ||
      ::mount(outer.path.c_str(), point.c_str(), "ext4", 0, "commit=600,noinit_itable") != 0)
    return sys_error("mount", disk);
  const CopyFiles files(point, {"v", 1, "a"});
  MK_TRY(make_dirs(files.path()));
  MK_TRY(run_tool({"fallocate", "-l", "1M", files.data()}));
  MK_TRY(write_file(files.path() + "/sector-bytes", std::to_string(volume_sector_bytes)));
  MK_ASSIGN(const LoopDevice device, open_data_device(files));
  if (int found = 0; ::ioctl(device.fd.get(), BLKSSZGET, &found) != 0 || found != volume_sector_bytes)
    return Error(Reason::kInvalid, "the device lacks the volume's sector size");
  alignas(4096) std::array<char, 4096> block{};
  block.fill('x');
  if (::fcntl(device.fd.get(), F_SETFL, O_DIRECT) != 0 ||
      ::write(device.fd.get(), block.data(), block.size()) != std::ssize(block))
    return sys_error("write", device.path);
  return run_tool({"cp", disk, cut});
}

}  // namespace

TEST_CASE("a write to a copy survives a power cut without a flush") {
  if (::geteuid() != 0) {
    mk::skip("needs root for loop devices");
    return;
  }
  const int sector_bytes = GENERATE(512, 4096);
  const int volume_sector_bytes = GENERATE(512, 4096);
  const TempDir directory;
  const std::string disk = directory.path() + "/disk", cut = directory.path() + "/cut";
  REQUIRE(run_tool({"/sbin/mkfs.ext4", "-q", "-b4096", disk, "16M"}).ok());
  const auto done =
      std::async(std::launch::async, write_and_cut_power, disk, sector_bytes, volume_sector_bytes, cut).get();
  INFO(sector_bytes << " " << (done.ok() ? "" : done.error().message()));
  REQUIRE(done.ok());
  CHECK(std::ranges::count(file_in_image(cut, "/v_1_a/data.img"), 'x') == 4096);
}

TEST_CASE("the record and the copies that a release has written open whole") {
  const ReleasedVolume old;
  CHECK(api::mirror::to_text(old.record) == old.volume.annotation(api::mirror::kRecord));
  CHECK(old.files(0).secret_with(old.record.copies[1].key).value() ==
        old.files(1).secret_with(old.record.copies[0].key).value());
  for (std::size_t index = 0; index < 2; ++index) {
    const CopyFiles files = old.files(index);
    CHECK(copies_in(old.copies(index)) == std::vector{old.name(index)});
    Observation seen{files.public_key().value()};
    seen.is_broken = files.is_broken().value();
    CHECK(decide({Kind::kKept, old.record, index}, seen).action == Action::kAttach);
    CHECK(files.sector_bytes() == 512);
    CHECK(files.marked_blocks().value().empty());
    CHECK(files.allocate(api::mirror::device_bytes(old.volume)).ok());
    CHECK(std::cmp_equal(std::filesystem::file_size(files.data()), old.record.bytes));
    CHECK(file_in_image(files.data(), "/data/note") == "written on a\n");
  }
}

TEST_CASE("a truncated file of a copy is not padded, and is kept when the copy is set aside") {
  const ReleasedVolume old;
  const CopyFiles files = old.files(1);
  const std::string name = GENERATE("/data.img", "/drbd-metadata.img", "/key"), path = files.path() + name;
  const std::uintmax_t left = GENERATE(true, false) ? std::filesystem::file_size(path) - 1 : 0;
  std::filesystem::resize_file(path, left);
  CHECK(files.is_broken().value());
  CHECK_FALSE(files.allocate(old.record.bytes).ok());

  const CopyName aside{"v", 1, "a"};
  const CopyFiles kept(old.copies(1), aside);
  REQUIRE(files.rename_to(aside).ok());
  CHECK(copies_in(old.copies(1)) == std::vector{aside});
  CHECK(std::filesystem::file_size(kept.path() + name) == left);
  std::filesystem::remove(kept.path() + name);
  CHECK(kept.is_broken().value());
}

TEST_CASE("a copy whose metadata is zeroed is broken, and an absent one is not") {
  const ReleasedVolume old;
  REQUIRE(write_file(old.files(1).metadata(), std::string(2 << 20, '\0')).ok());
  CHECK(old.files(1).is_broken().value());
  CHECK_FALSE(CopyFiles(old.copies(1), {"v", 1, "a"}).is_broken().value());
}

TEST_CASE("only a copy with a history is trusted after a clean stop as the primary") {
  const ReleasedVolume old;
  const CopyFiles files = old.files(0);
  files.note_clean_stop(true);
  CHECK(files.history() == History());
  REQUIRE(files.save({.lineage = "x", .sequence = 7, .is_attached = true}).ok());
  files.note_clean_stop(true);
  CHECK(read_file(files.path() + "/history").value() ==
        R"({"lineage":"x","sequence":7,"stoppedWhole":true})");
}

TEST_CASE("files that were copied are trusted only if they were not attached") {
  const ReleasedVolume old;
  const CopyFiles files = old.files(0), copied(old.directory.path(), old.name(0));
  if (files.image_identity() == "any") {
    mk::skip("the temporary directory has no inode generations");
    return;
  }
  REQUIRE(files.save({.is_attached = true, .image = files.image_identity()}).ok());
  const bool is_stopped = GENERATE(false, true);
  if (is_stopped) files.note_clean_stop(false);
  std::filesystem::copy(files.path(), copied.path());
  copied.note_clean_stop(false);
  CHECK_FALSE(files.is_duplicate(files.history()));
  CHECK(copied.is_duplicate(copied.history()) == !is_stopped);
}

TEST_CASE("a copy whose growth was interrupted is not truncated") {
  const ReleasedVolume old;
  std::filesystem::resize_file(old.files(1).data(), static_cast<std::uintmax_t>(old.record.bytes) + 4096);
  CHECK_FALSE(old.files(1).is_broken().value());
}

TEST_CASE("a removed copy goes to the trash, where an outdated one is marked") {
  const mk::TempDir dir;
  const mk::volumes::Trash trash({dir.path() + "/agent", dir.path()});
  const mk::mirror::CopyFiles files(dir.path() + "/.mirrored", {"v", 1, "a"});
  REQUIRE(mk::make_dirs(files.path()).ok());
  REQUIRE(mk::write_file(files.data(), "blocks").ok());
  const bool is_outdated = GENERATE(false, true);
  REQUIRE(
      files.remove(trash, mk::api::Object(*mk::api::parse_yaml("metadata: {name: v}")), is_outdated).ok());
  CHECK(mk::names_in(dir.path() + "/.mirrored").empty());
  const auto entry = trash.list().at(0);
  CHECK((entry.is_image && entry.is_outdated == is_outdated));
  CHECK(*mk::read_file(dir.path() + "/.mk-trash/" + entry.id + "/data.img") == "blocks");
}
