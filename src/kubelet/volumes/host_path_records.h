#pragma once

#include <string>

#include "context/context.h"
#include "mk/api/places.h"

namespace mk::kubelet {

// A Node records each hostPath that a pod has written to, with the id of its machine. That tells where the
// data of a workload without pods is, and it outlasts the machine's disk.
//
// Fails if the place's disk is not mounted, or if an earlier machine had the place and this one has no files
// there. Otherwise it records a place that is written.
rt::Task<Result<void>> admit_host_path(Context& context, api::places::Place place);

// Fails if a restored volume lacks a file system that was mounted inside it. Blocking.
Result<void> check_awaited_mounts(const api::Object& volume);

// The path is a directory with an entry, or a file that is not empty. Blocking.
bool has_files_at(const std::string& path);

}  // namespace mk::kubelet
