#pragma once

#include <string>

namespace mk::kubelet {

// Plugins expect the kubelet's directory at a well-known path, and are given paths below it. Makes `shown` a
// relative link to `data_dir`. A directory that lies there is moved aside, to "<shown>.before-mk": packages
// and manifests of drivers make it, and other distributions leave it behind. Only one in use stays where it
// is. The path to use: `shown`, or `data_dir` where that cannot be ("" is not wanted).
std::string show_data_dir(const std::string& shown, const std::string& data_dir);

}  // namespace mk::kubelet
