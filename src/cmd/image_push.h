#pragma once

#include <string>
#include <vector>

#include "admin.h"
#include "mk/runtime/pushed_images.h"

// The parts of `mk images` that work through the API.
namespace mk::cmd {

struct PushResult {
  runtime::PushedImage image;
  std::int64_t sent_bytes = 0;

  // "NAME@DIGEST". A manifest that has it keeps this content, so `kubectl rollout undo` can return to it.
  std::string version() const { return runtime::version_name(image); }
};

// Shows its progress, and prints the servers' warnings. `done` hears of each name at once, also of one that
// is refused.
Result<void> push_images(const KubeconfigChoice& kubeconfig, const std::string& path, const std::string& name,
                         const std::function<void(const Result<PushResult>&)>& done);

// Waits until one of these servers ("10.0.0.2:6443") has each pushed image, and prints what it waits for.
Result<void> have_images_copied(const KubeconfigChoice& kubeconfig, const std::vector<std::string>& servers);

// Points the name at the earlier version whose ID begins with `id`, or at the one before if `id` is empty.
Result<runtime::PushedImage> revert_pushed_name(const KubeconfigChoice& kubeconfig, const std::string& name,
                                                const std::string& id);

// Lists the earlier versions too, as runtime::with_earlier_versions() does.
Result<std::vector<runtime::PushedImage>> list_pushed_images(const KubeconfigChoice& kubeconfig,
                                                             int patience_seconds);
// Removes a name with all its versions, or one earlier version. The caller has checked that it is unused.
Result<void> remove_pushed_image(const KubeconfigChoice& kubeconfig, const runtime::PushedImage& image);

}  // namespace mk::cmd
