#pragma once

#include <string>
#include <vector>

#include "backup_stream.h"
#include "mk/host/relative_path.h"

// Writes the rest of a stream of `get` to this machine. The stream's names and modes are foreign.
namespace mk::cmd {

Result<void> download_to_output(BackupStream& stream, const backup::Contents& contents);

// `target` must not exist. It appears only when it is complete, and only its owner has access. `source` is
// the path in the volume. Returns the number of links that were left out, each with a warning.
Result<std::int64_t> download_to_path(BackupStream& stream, const backup::Contents& contents,
                                      const host::RelativePath& source, const std::string& target);

}  // namespace mk::cmd
