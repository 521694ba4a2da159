#pragma once

#include "mk/doctor/doctor.h"

#include "mk/instance/options.h"

// What `mk doctor` can find out about a machine without the API. All of it blocks.
namespace mk::node {

// kAccess writes nothing, so it finds a full or read-only disk, but not one that fails a write.
enum class DiskProbe { kWrite, kAccess };

// Disks, damaged stores, and the notes of the mk that has this data directory.
std::vector<Finding> examine_machine(const instance::Options& options, DiskProbe probe = DiskProbe::kWrite);

// The answer of doctor::kHealthPath: that, `more`, and the age of snapshots, which needs the server's own
// options.
api::Json server_health(const instance::Options& options, std::int64_t now_seconds, std::vector<Finding> more,
                        DiskProbe probe);

// Notes the state of the executable and of the files with settings, which mk reads only when it starts.
void note_start_inputs(const std::string& config_file);
std::vector<std::string> changed_start_inputs(const std::string& data_dir);  // their paths

void note_start_method();
// How mk was last started with this data directory; before its first start, how this machine starts services.
StartMethod start_method(const std::string& data_dir);

}  // namespace mk::node
