#include "disk_vfs.h"
#include "mk/store/state_machine.h"
#include "state_table.h"

namespace mk::store {
namespace {

constexpr std::size_t kVerifyRows = 16;  // in memory at once; a value may have megabytes

Result<void> verify_table(const std::string& path, const std::string& vfs) {
  MK_ASSIGN(const auto table, StateTable::open(path, vfs));
  MK_TRY(table->check_integrity());
  // The state's hash covers only live keys, but a start also reads their history.
  for (Revision after = 0;;) {
    MK_ASSIGN(const auto changes, table->replay(after, kVerifyRows));
    if (changes.empty()) return ok();
    after = changes.back().revision;
  }
}

}  // namespace

Result<void> verify_state_file(Disk& disk, const std::string& path) {
  MK_ASSIGN(const bool there, disk.exists(path));
  if (!there) return Error(Reason::kNotFound, path + " does not exist");
  const DiskVfs vfs(disk);
  return verify_table(path, vfs.name());
}

}  // namespace mk::store
