#pragma once

#include <memory>

#include "mk/runtime/node_runtime.h"

namespace mk::runtime {

// The image store alone, for `mk images`: may run beside the node that uses the same data directory, which
// finds what was imported at its next look.
Result<std::unique_ptr<ImageStore>> open_image_store(rt::Loop& loop, const NodeRuntimeOptions& options);

// Runs ImageStore::import, and calls `report` at each interval with a text like "read 5.0 of 20.0 MB".
using ProgressReport = std::function<void(const std::string& text)>;
rt::Task<Result<std::vector<ImageInfo>>> import_with_progress(ImageStore& store, rt::Clock& clock,
                                                              std::string path, std::string name,
                                                              rt::Duration interval, ProgressReport report);
// The same for `pull`, which is the store's pull of `name`.
rt::Task<Result<ImageInfo>> pull_with_progress(ImageStore& store, rt::Clock& clock, std::string name,
                                               rt::Task<Result<ImageInfo>> pull, rt::Duration interval,
                                               ProgressReport report);

// Names the image and both platforms, if this machine can run the image only with an emulator.
std::optional<std::string> architecture_mismatch(const std::string& name, const ImageInfo& image);

// Whether a container of any process stands on the image; `store` comes from open_image_store(). Blocking.
Result<bool> is_image_mounted(const ImageStore& store, const std::string& id);

}  // namespace mk::runtime
