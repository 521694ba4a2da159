#pragma once

#include "mk/api/patch.h"
#include "requests/context.h"
#include "strategies/strategy.h"

// metadata.managedFields of a write. A conversion webhook is called where managers have used other versions.
namespace mk::apiserver {

const api::Type& type_of(const api::ResourceInfo& resource);

api::ApplyOptions ownership_options(const WriteContext& context, const Strategy& strategy);

// api::server_side_apply(). `live` is nullptr for a new object.
rt::Task<Result<api::Json>> merge_with_ownership(const WriteContext& context, const Strategy& strategy,
                                                 const api::Json* live, const api::Json& applied);

// api::track_update() for an existing object. A failing conversion does not fail the write.
rt::Task<> record_ownership(const WriteContext& context, const Strategy& strategy, const api::Json& live,
                            api::Json& updated);

}  // namespace mk::apiserver
