#pragma once

#include <string>
#include <vector>

#include "destination/ledger.h"
#include "destination/listing.h"
#include "mk/snapshots/snapshots.h"

// Beside its backups, each destination has the cluster's present keys, tokens and revocations. The restore
// of a site applies them, so that no backup brings a revoked credential back.
namespace mk::backup {

// Moves the destination to the present password, and updates its file of credentials.
rt::Task<Result<void>> save_credentials(const Run& run, Ledger& ledger);

// Records whether the restore of a site with these settings is a trial, which has no schedule. Blocking.
Result<void> note_trial(const instance::Options& options);

// Does that for each destination soon after a credential was revoked or rotated. It never returns.
rt::Task<> keep_saving_credentials(const Server& server);

// What the destinations have for the site of this backup. It prints a warning for an unreadable file.
// Blocking.
std::vector<snapshots::LaterCredentials> read_saved_credentials(const AllBackups& all,
                                                                const Manifest& manifest);

}  // namespace mk::backup
