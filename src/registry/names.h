#pragma once

#include "mk/client/client.h"
#include "mk/rt/clock.h"
#include "mk/runtime/pushed_images.h"

// The PushedImages. The references must outlive the tasks.
namespace mk::registry {

// A name keeps this many earlier versions, and also those that a workload or its history names.
inline constexpr std::size_t kSpareVersions = 4, kEarlierVersionsMax = 100;

// Lists each version as an image. kNotFound: the kind is not served. kInvalid: an object is malformed.
rt::Task<Result<std::vector<runtime::PushedImage>>> list_names(client::Client& admin);
// Points the name at the image, and keeps its earlier versions. kConflict: another push came between.
rt::Task<Result<void>> write_name(client::Client& admin, runtime::PushedImage image, bool is_revert);
// The versions of `old` that stay when `next` takes its name, while the workloads name the images `in_use`.
std::vector<runtime::PushedVersion> versions_to_keep(const runtime::PushedImage& old,
                                                     const runtime::PushedVersion& next,
                                                     const std::vector<runtime::Reference>& in_use);

// Fails if no node can run an image of these platforms. Otherwise it returns what the user should know.
Result<std::vector<std::string>> check_nodes(const std::vector<api::Object>& nodes,
                                             const std::vector<std::string>& platforms);

}  // namespace mk::registry
