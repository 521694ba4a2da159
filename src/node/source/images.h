#pragma once

#include <functional>
#include <set>

#include "manifests/manifest.h"
#include "mk/client/client.h"
#include "mk/net/client.h"
#include "mk/rt/clock.h"

namespace mk::node {

using KubeletOf = std::function<Result<net::HttpClient*>(const std::string& node)>;

// Has each Ready node pull the images of the set's workloads that may run on it. The result describes the
// pulls that still run, and the caller repeats the call until it is empty, with the same `finished`. The
// references outlive the task.
rt::Task<Result<std::vector<std::string>>> pull_images_of(const ManifestSet& set, client::Client& admin,
                                                          rt::Clock& clock, const KubeletOf& kubelet_of,
                                                          std::set<std::string>& finished);

}  // namespace mk::node
