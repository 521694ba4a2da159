#pragma once

#include "registry/registry.h"

// The scale subresource: autoscaling/v1 Scale of a workload, and back.
namespace mk::apiserver {

Result<api::Json> scale_of(const api::ResourceInfo& resource, const api::Object& object);
rt::Task<Result<api::Object>> update_scale(Registry& registry, WriteContext& context, api::Json scale);
rt::Task<Result<api::Object>> patch_scale(Registry& registry, WriteContext& context, client::PatchType type,
                                          api::Json patch);

}  // namespace mk::apiserver
