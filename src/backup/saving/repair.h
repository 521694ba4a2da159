#pragma once

#include "destination/ledger.h"

// Finds and repairs damage. Nothing here deletes what could still be read.
namespace mk::backup {

// Checks the structure of a repository, reads a part of its data, such as "3/10" or none, and notes the
// result in the ledger. Only a check of all data ends known damage. An error means that there is no result.
rt::Task<Result<void>> check_repository(const Run& run, Ledger& ledger, std::string repository,
                                        std::string part);

// Checks all repositories that the backups use, and writes the record. An error means that one of them has
// no result.
rt::Task<Result<void>> check_destination(const Run& run, Ledger& ledger, std::string part);

// Of the names and sizes of the repository's indexes. kInvalid: there is none. Blocking.
Result<std::string> index_digest(const Catalog& catalog, const std::string& repository);
// Notes as damaged each repository that lacks its index or a snapshot of a backup, or whose newest snapshot
// is unreadable. An entry of the newest backup loses its fingerprint if its indexes have changed. Blocking.
Result<void> find_missing_files(Ledger& ledger, Manifest& newest);

// Gives each damaged repository a new index, and reads all of it. One that is still damaged then is retired.
// After a passing failure, such as a lock, it stays as it is. No pack is changed.
rt::Task<Result<void>> repair_damage(const Run& run, Ledger& ledger);

}  // namespace mk::backup
