#include <catch2/catch.hpp>

#include "disk_vfs.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/store/sim_disk.h"
#include "mk/store/state_machine.h"
#include "state_table.h"

using namespace mk;
using namespace mk::store;

TEST_CASE("verification finds a flipped bit in a live value and in the history") {
  TempDir dir;
  const auto disk = make_real_disk();
  const std::string path = dir.path() + "/state.db";
  {
    const DiskVfs vfs(*disk);
    const auto table = StateTable::open(path, vfs.name()).value();
    for (Revision revision = 1; revision <= 40; ++revision) {
      Transition transition;
      transition.index = static_cast<std::uint64_t>(revision);
      transition.term = 1;
      Change& change = transition.changes.emplace_back();
      change.revision = revision;
      change.create_revision = 1;
      change.key = "/key";
      change.value = SharedBytes("<value " + std::to_string(revision) + ">");
      REQUIRE(table->apply(transition).ok());
    }
    REQUIRE(table->commit().ok());
  }
  const std::string whole = read_file(path).value();
  REQUIRE(verify_state_file(*disk, path).ok());
  CHECK(read_file(path).value() == whole);
  for (const char* value : {"<value 1>", "<value 39>", "<value 40>"}) {
    std::string damaged = whole;
    damaged.at(whole.find(value) + 1) ^= 4;
    REQUIRE(write_file(path, damaged).ok());
    CHECK_FALSE(verify_state_file(*disk, path).ok());
  }
  CHECK_FALSE(verify_state_file(*disk, dir.path() + "/missing.db").ok());

  // Every remaining row is sound, and only the hash of the state shows the loss.
  REQUIRE(write_file(path, whole).ok());
  REQUIRE(Database::open(path).value()->execute("DELETE FROM changes WHERE revision = 40").ok());
  CHECK_THAT(verify_state_file(*disk, path).error().message(), Catch::Contains("differs from its hash"));
}

TEST_CASE("a flipped bit anywhere in a state is harmless or is reported as damage") {
  const auto random = rt::make_random(1);
  const auto disk = SimDisk::make(*random);
  const DiskVfs vfs(*disk);
  const auto append = [&](std::uint64_t index) -> Result<std::string> {
    MK_ASSIGN(const auto table, StateTable::open("/state.db", vfs.name()));
    MK_TRY(table->verify());
    const Applied at = table->applied();
    Transition transition;
    transition.index = transition.term = index;
    transition.ceiling = 1000;
    transition.membership = SharedBytes(std::string("members"));
    transition.changes.push_back({at.revision + 1, "/key", 1, index == 2, SharedBytes(std::string("value"))});
    MK_TRY(table->apply(transition));
    MK_TRY(table->commit());
    MK_TRY(table->verify());
    return std::to_string(table->applied().hash + at.index + at.term + at.membership_index) +
           std::to_string(at.ceiling) + std::string(at.membership.view());
  };
  for (std::uint64_t index = 1; index <= 3; ++index) REQUIRE(append(index).ok());
  const auto file = disk->open("/state.db", Disk::Open::kExisting).value();
  const std::string whole = file->read(0, 1 << 20).value(), expected = append(4).value();
  for (std::size_t bit = 0; bit < 8 * whole.size(); ++bit) {
    if (bit / 8 >= 100 && whole[bit / 8] == 0) continue;  // mostly unused space
    REQUIRE((disk->remove("/state.db-wal").ok() && file->truncate(0).ok() && file->write(0, whole).ok() &&
             file->sync().ok()));
    disk->flip_bit("/state.db", bit);
    const auto checked = verify_state_file(*disk, "/state.db");
    if (!checked.ok() && checked.error().is(Reason::kInternalError)) continue;
    const auto found = append(4);
    INFO("byte " << bit / 8);
    CHECK((found.ok() ? *found : found.error().message()) == expected);
  }
}
