#pragma once

#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/base/result.h"

// The class parameters nodePath and pathPattern, as rancher/local-path-provisioner defines them. All pure.
namespace mk::volumes::localpath {

// The ConfigMap in kube-system whose nodePathMap lists the directories of volumes.
inline constexpr char kConfigName[] = "local-path-config";

// Without empty and "." components, and without a slash at either end. kInvalid for "..", and for names that
// no directory should have.
Result<std::string> clean_path(std::string_view path);

// The relative path of a claim's directory: from the class's pathPattern, else VOLUME_NAMESPACE_CLAIM.
Result<std::string> directory_of(const api::Object& claim, const api::Object& storage_class);

// The clean absolute paths that `config` (it may be empty) lists for this class and node.
Result<std::vector<std::string>> configured_paths(const api::Object& config, std::string_view storage_class,
                                                  std::string_view node);

// Is one path the other, or below it?
bool paths_overlap(std::string_view one, std::string_view other);

}  // namespace mk::volumes::localpath
