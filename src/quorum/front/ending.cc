#include "front/ending.h"

#include "mk/base/advice.h"
#include "mk/base/log.h"

namespace mk::quorum {
namespace {

constexpr mk::Log kLog("quorum");

std::string path_of(const Options& options) {
  return options.dir + kEndedFile;
}

Result<void> write(store::Disk& disk, const std::string& path, const std::string& text) {
  MK_ASSIGN(const auto file, disk.open(path, store::Disk::Open::kCreate));
  MK_TRY(file->write(0, text));
  MK_TRY(file->sync());
  return disk.sync_dir(path.substr(0, path.rfind('/')));
}

}  // namespace

Error note_end(store::Disk& disk, const Options& options, Error why) {
  if (const auto noted = write(disk, path_of(options), why.message()); !noted.ok())
    kLog.error("cannot save the reason for the next start", "error", noted.error().message());
  return why;
}

Result<void> check_not_ended(store::Disk& disk, const Options& options) {
  MK_ASSIGN(const bool ended, disk.exists(path_of(options)));
  if (!ended) return ok();
  MK_ASSIGN(const auto file, disk.open(path_of(options), store::Disk::Open::kExisting));
  MK_ASSIGN(std::string why, file->read(0, 4096));
  // Earlier releases stored the advice to empty the data directory, which holds the volumes.
  for (const char* harmful : {"; to join again it needs an empty", ", empty the data directory here"})
    if (const auto at = why.find(harmful); at != std::string::npos)
      why = why.substr(0, at) + ". " + advice::rejoin();
  return Error(Reason::kForbidden, std::move(why));
}

}  // namespace mk::quorum
