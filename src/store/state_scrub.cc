#include "disk_vfs.h"
#include "mk/store/state_machine.h"
#include "state_table.h"

namespace mk::store {
namespace {

constexpr std::size_t kUncommittedMax = 1 << 20;

// VACUUM INTO copies rows, not pages, and needs no memory for the result.
Result<void> copy_rows(Disk& disk, const std::string& from, const std::string& to) {
  const DiskVfs vfs(disk);
  MK_ASSIGN(const auto table, StateTable::open(from, vfs.name()));
  while (table->compacting()) {
    MK_TRY(table->compact_some());
    if (table->uncommitted() > kUncommittedMax) MK_TRY(table->commit());
  }
  MK_TRY(table->commit());
  return table->database().prepare("VACUUM INTO ?1").bind_text(1, to).run();
}

}  // namespace

Result<void> scrub_state_file(Disk& disk, const std::string& path) {
  const std::string fresh = path + ".new";
  const auto remove_leftovers = [&] {
    for (const std::string& each : {fresh, fresh + "-journal", path + "-journal"}) (void)disk.remove(each);
  };
  remove_leftovers();
  auto done = copy_rows(disk, path, fresh);
  if (done.ok()) done = disk.rename(fresh, path);
  remove_leftovers();
  return done;
}

}  // namespace mk::store
