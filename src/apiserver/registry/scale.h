#pragma once

#include "registry/registry.h"

// The scale subresource: autoscaling/v1 Scale of a workload, and back.
namespace mk::apiserver {

Result<api::Json> scale_of(const api::ResourceInfo& resource, const api::Json& object);
// Admission sees the Scales of the two objects. A change of the replicas is written back into `object`.
rt::Task<Result<void>> mutate_scale(AdmissionChain& admission, WriteContext& context, api::Json& object,
                                    const api::Json& old);
rt::Task<Result<void>> validate_scale(AdmissionChain& admission, const WriteContext& context,
                                      const api::Json& object, const api::Json& old);
rt::Task<Result<api::Object>> update_scale(Registry& registry, WriteContext& context, api::Json scale);
rt::Task<Result<api::Object>> patch_scale(Registry& registry, WriteContext& context, client::PatchType type,
                                          api::Json patch);

}  // namespace mk::apiserver
