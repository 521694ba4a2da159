#pragma once

#include <set>
#include <string>

#include "mk/base/result.h"
#include "mk/instance/options.h"

// The files of a server that a backup holds beside its manifest. All functions block.
namespace mk::backup {

inline constexpr char kSnapshotDirectory[] = "snapshot", kTokenFile[] = "token";

// Adds the token, the settings, the configuration directory and the manifests to `directory`. It follows
// links to files, so it leaves out the subdirectories in which others can create one: `volumes`, and the
// world-writable ones.
Result<void> collect_site_files(const instance::Options& options, const std::string& token,
                                const std::set<std::string>& volumes, const std::string& directory);

// Names the first blob of the pushed images whose content does not fit its digest, if there is one.
std::vector<std::string> check_pushed_blobs(const instance::Options& options);

// Puts those files in place, and overwrites none. Settings that describe the old machine are left out, and
// those that `options` gives for backups win. Returns the file with the restored settings, or "" if there are
// none.
Result<std::string> install_site_files(const instance::Options& options, const std::string& directory);

}  // namespace mk::backup
