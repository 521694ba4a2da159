#pragma once

#include <map>
#include <set>
#include <string>

#include "mk/runtime/runtime.h"
#include "names/kubelet.h"

namespace mk::kubelet {

// The links that log collectors read instead of the folders of pods: <pod>_<namespace>_<container>-<id>.log,
// by name with the log file that each leads to.
using LogLinks = std::map<std::string, std::string>;

LogLinks log_links_of(const PodSnapshot& pod);

// Makes what is in `wanted` and removes what is only in `before`. Blocking, idempotent; a link that cannot be
// made is made the next time.
void change_log_links(const std::string& folder, const LogLinks& before, const LogLinks& wanted);

// Removes links into `log_dir` whose file is gone: of containers that ended while nobody looked. Blocking.
void remove_dead_log_links(const std::string& folder, const std::string& log_dir);

// The uid in the name of a pod's directory of logs; "" for another name.
std::string uid_of_logs(std::string_view directory);
// Removes the logs of these pods from `log_dir`, and their links from `folder`, which may be "".
void remove_logs(const std::string& log_dir, const std::string& folder, const std::set<std::string>& uids);

}  // namespace mk::kubelet
