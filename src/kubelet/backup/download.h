#pragma once

#include <functional>
#include <string>
#include <vector>

#include "backup/scratch.h"
#include "mk/restic/restic.h"

namespace mk::kubelet {

// Restores a snapshot into `target`. It may be another node's, so restic gets no way out of there. Blocking.
Result<void> download_tree(const restic::Restic& program, const BackupScratch& scratch,
                           const std::string& snapshot, const std::string& target,
                           std::vector<std::string> flags,
                           const std::function<std::string()>& why_stop = nullptr);

}  // namespace mk::kubelet
