#pragma once

#include "repair/store_files.h"

namespace mk::quorum {

// kEndOfLogWithoutPeers: the end of the log, unless the cluster has other voters, which may still have it.
enum class AcceptedLoss { kNone, kEndOfLogWithoutPeers, kEndOfLog, kEverything };

// The refusal (kCorruption) to reset one of several servers whose store is intact only up to the entry
// `last`.
Error incomplete_store(Index last);

// Makes a damaged store one that opens: from its checkpoint and its log, or with its log and no state, or
// else by marking it for a rebuild from the other servers. The replaced files go to ../damaged/<time>. An
// intact store is left as it is. kCorruption: more would be lost than is accepted, and nothing was changed.
// It can be interrupted at any point.
Result<void> repair_store(const StoreFiles& files, ServerId self, const std::string& time,
                          AcceptedLoss accepted);

}  // namespace mk::quorum
