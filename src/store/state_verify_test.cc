#include <catch2/catch.hpp>

#include "disk_vfs.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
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
}
