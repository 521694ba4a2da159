#pragma once

#include <sys/stat.h>

#include <string>

#include "mk/base/result.h"

namespace mk::host {

// Copies the entries of the directory `from` into the empty directory `to`, as `cp -a` does: with owners,
// modes, times, extended attributes and hard links. It follows no link in either tree. The caller must keep
// other processes from changing `from` meanwhile. Blocking.
Result<void> copy_tree(const std::string& from, const std::string& to);

// Copies `from`, with its own attributes, into the directory `to` if that is empty. The files appear only
// once all are on the disk, and the next call completes an interrupted one. Blocking.
Result<void> fill_if_empty(const std::string& from, const std::string& to);

// Gives `to` the owner, mode and times of `info`, and the extended attributes of `from` in place of its own.
Result<void> copy_attributes(const std::string& from, const std::string& to, const struct stat& info);

}  // namespace mk::host
