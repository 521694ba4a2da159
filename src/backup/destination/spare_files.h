#pragma once

#include <string>

#include "destination/file_store.h"

// A repository cannot be opened without its file `config` and one of its keys, and restic can create neither
// again. The file `spare` in each repository has copies of them. All functions block.
namespace mk::backup {

// Writes the copies unless they are current. restic must just have opened the repository.
Result<void> keep_spare_files(const FileStore& store, const std::string& repository);
// Puts back what is missing or altered, and returns whether there was something.
Result<bool> restore_spare_files(const FileStore& store, const std::string& repository);

}  // namespace mk::backup
