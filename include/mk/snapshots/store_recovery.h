#pragma once

#include <functional>

#include "mk/instance/options.h"
#include "mk/instance/process.h"

namespace mk::snapshots {

inline constexpr std::uint64_t kStoreDiskReserve = 12 << 20;

// Calls `open`, which loads the server's files and opens the store. If the store cannot be repaired without
// loss, the error says what would be lost and which command accepts that. With --auto-restore this function
// accepts the loss, and calls `open` again.
rt::Task<Result<void>> open_or_restore(instance::Process& process, const instance::Options& options,
                                       std::function<Result<void>()> open);
// Records that this server has had a store, and deletes the oldest damaged files.
void note_store_opened(const instance::DataDirectory& paths);

}  // namespace mk::snapshots
