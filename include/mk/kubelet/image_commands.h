#pragma once

#include <string>
#include <vector>

#include "mk/net/server.h"
#include "mk/rt/blocking.h"
#include "mk/runtime/images.h"

namespace mk::kubelet {

// The credentials for an image in the node's config.json or .dockercfg, in one of these directories.
std::vector<runtime::RegistryAuth> node_credentials(const std::vector<std::string>& directories,
                                                    const std::string& name);

enum class ImageRemoval { kRemoved, kInUse };
// Removes an image from another process than the node's; `store` comes from open_image_store(). A running
// node is asked to do it, because only the node knows what its pods need. Otherwise the image counts as in
// use while it is mounted, since containers outlive mk.
rt::Task<Result<ImageRemoval>> remove_unused_image(runtime::ImageStore& store, rt::Clock& clock,
                                                   std::string run_dir, std::string id);

// Answers a GET or a HEAD as a registry does. After an error nothing has been sent.
rt::Task<Result<void>> send_packed_file(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                        runtime::PackedFile found);

}  // namespace mk::kubelet
