#pragma once

#include <string>

#include "mk/volumes/disks.h"

// A file system whose server is silent blocks whoever touches it. These functions touch none that has a
// server, so one such volume cannot stop the work for the others. Both block.
namespace mk::volumes {

// Like real_path(), but it follows no link on such a file system.
std::string local_real_path(const std::string& path, const MountTables& tables = {});
bool is_remote_path(const std::string& path, const MountTables& tables = {});

}  // namespace mk::volumes
