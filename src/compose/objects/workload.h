#pragma once

#include "mk/api/editors/metav1.h"
#include "objects/storage.h"

namespace mk::compose {

// Label of a pod, followed by the object_name() of each of its networks.
inline constexpr std::string_view kNetworkLabel = "network.compose.mk.io/";

// `service` is nullptr for an object of the whole project.
void set_identity(const api::Editor<api::metav1::ObjectMeta>& metadata, const std::string& name,
                  const Project& project, const Service* service);

// Sets the unit's workload and its Secrets.
Result<void> add_workload(const Project& project, const Storage& storage, Unit& unit);

}  // namespace mk::compose
