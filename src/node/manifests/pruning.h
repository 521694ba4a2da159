#pragma once

#include <set>
#include <string>
#include <vector>

#include "manifests/records.h"
#include "mk/api/types.h"
#include "mk/base/finding.h"
#include "mk/client/client.h"

// Which of the objects that a file has lost are deleted, and the reports of what mk keeps.
namespace mk::node {

// The keys of a Secret whose values somebody else has set, and no manifest.
std::set<std::string> foreign_keys(const api::Object& secret);

// Whether the deletion of the object is known to take no namespace, claim or volume along. An object that
// somebody has created in place of the applied one is not safe.
rt::Task<Result<bool>> is_safe_to_delete(client::Client& admin, api::Gvk gvk, api::Object object);

// `kept` is not empty. `path` is that of the file.
Finding empty_file_finding(const std::string& subject, const std::string& path,
                           const std::vector<std::string>& kept);
Finding lost_objects_finding(const std::string& subject, const std::vector<std::string>& kept);
Finding hidden_file_finding(const std::string& subject, const std::vector<std::string>& kept);
// `changed` is not empty.
Finding live_changes_finding(const std::string& subject, const std::vector<std::string>& changed);

}  // namespace mk::node
