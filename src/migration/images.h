#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::migration {

// An image in the store of k3s' containerd.
struct K3sImage {
  std::string name, digest, media_type;
  std::string alias;      // NAME@DIGEST of an image that has a tag
  std::int64_t size = 0;  // of what the digest names
};

// Those that pods may use, without k3s' own. Of what is missing or cannot be read there are none: they are
// pulled again.
std::vector<K3sImage> k3s_images(const std::string& k3s_data_dir);

// containerd does not record whether a registry has an image, so all count as imported.
// Makes `folder` an OCI layout that has this image, with containerd's own files in it: nothing is copied.
Result<void> show_as_layout(const K3sImage& image, const std::string& k3s_data_dir,
                            const std::string& folder);

}  // namespace mk::migration
