#pragma once

#include "destination/run.h"

// Names the places that are no volumes, and that a backup therefore lacks.
namespace mk::backup {

// The manifest has its selection of volumes. Pure.
void add_unsaved_places(const api::places::Site& site, Manifest& manifest);
// After the nodes have answered. It leaves those mounts in the entries that are neither saved nor opted out.
rt::Task<Result<void>> add_unsaved_mounts(const Run& run, Manifest& manifest);

}  // namespace mk::backup
