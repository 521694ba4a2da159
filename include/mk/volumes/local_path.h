#pragma once

#include <optional>
#include <string>
#include <vector>

#include "mk/api/editors/corev1.h"
#include "mk/api/object.h"
#include "mk/base/result.h"

// mk's own storage: directories on nodes. All pure.
namespace mk::volumes::localpath {

// The StorageClass of that name, the default one of a cluster, as k3s has it.
inline constexpr std::string_view kClassName = "local-path";
api::Object storage_class();
// Did mk make this class? One that a user wrote under the name is the user's.
bool packaged(const api::Object& storage_class);
// The packaged class of the first release with the present defaults; empty for any other class.
api::Object upgraded(const api::Object& storage_class);

// "pvc-<uid of the claim>"
std::string volume_name(const api::Object& claim);

// The volume for a claim whose pod goes to `node`. kInvalid: this claim or class can never be served, and
// why; kServiceUnavailable: not on this node. `config` is the ConfigMap local-path-config, if there is one.
// A path of it that one of the `classes` has as its nodePath is left to that class.
Result<api::Object> plan_volume(const api::Object& claim, const api::Object& storage_class,
                                const api::Object& node, const api::Object& config = {},
                                const std::vector<api::Object>& classes = {});

// Annotation of a volume with a pathPattern: the uid of its claim's namespace.
inline constexpr std::string_view kNamespaceUid = "mk.io/namespace-uid";
// The volume was made for an earlier namespace of this name.
bool is_of_earlier_namespace(const api::Object& volume, const api::Object& space);

// kInvalid: the claim asks for more than an empty file system on one node.
Result<void> check_plain_claim(const api::Object& claim);
// Gives a new volume the claim's size and access modes and the class's policy, and reserves it.
void fit_to_claim(api::Editor<api::corev1::PersistentVolume> volume, const api::Object& claim,
                  const api::Object& storage_class);

}  // namespace mk::volumes::localpath
