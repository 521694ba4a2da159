#pragma once

#include "requests/context.h"

namespace mk::apiserver {

// admission.k8s.io/v1 AdmissionRequest of a write, without the objects: what policies and webhooks are told
// of it. `seen` is the resource in the version that they ask for; `object` is nullptr for deletes.
api::Json admission_request(const WriteContext& context, const api::ResourceInfo& seen,
                            const api::Json* object);

// The name of what is written, which may stand in the object only; "" while it is to be generated.
std::string name_of(const WriteContext& context, const api::Json* object);

// What this server itself writes, and needs to start: no policy and no webhook is asked about it.
inline bool is_own_write(const WriteContext& context) {
  return context.user.name == kOwnUser;
}

// Reviews of tokens and of access bypass policies and webhooks too, because webhooks themselves depend on
// them.
inline bool is_review(const WriteContext& context) {
  const std::string& group = context.resource->gvr.group;
  return group == "authentication.k8s.io" || group == "authorization.k8s.io";
}

}  // namespace mk::apiserver
