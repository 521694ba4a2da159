#pragma once

#include "registry/registry.h"

// The APIService of the built-in metrics API (bootstrap/objects.yaml). Clients look for it, but it must not
// keep a real metrics-server from being installed under the same name.
namespace mk::apiserver {

inline constexpr std::string_view kMetricsApiService = "v1beta1.metrics.k8s.io";

// Helm refuses to install over an object that it did not create, so it is told that there is none.
bool hidden_from_client(const WriteContext& context, const api::Object& object);
// Registry::create, except that a new APIService of that name replaces the built-in one.
rt::Task<Result<Written>> create_or_take_over(Registry& registry, WriteContext& context, api::Json object);

}  // namespace mk::apiserver
