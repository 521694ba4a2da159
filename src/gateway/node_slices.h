#pragma once

#include <vector>

#include "mk/base/ip.h"
#include "mk/client/client.h"
#include "table/ports.h"

// The EndpointSlices by which a Service leads to the gateway of one node.
namespace mk::gateway {

// On the slices that gateways write, its value is the name of their own Service.
inline constexpr const char* kSliceManagerLabel = "endpointslice.kubernetes.io/managed-by";

std::string node_slice_name(const api::Key& service, std::string_view node, IpFamily family);
// It has the named bindings that have a socket. Empty if the node has no address of the family.
api::Object node_slice(const api::Key& service, const api::Object& node, IpFamily family,
                       const std::vector<Binding>& bindings, const api::Object& owner, bool is_ready);
// Creates, updates or deletes a slice. Either object may be empty.
rt::Task<Result<void>> write_slice(client::Client& client, api::Object present, api::Object wanted);

// After the errors of a race an informer delivers the other writer's change, so they count as a success.
Result<void> unless_raced(const Result<api::Object>& written);

}  // namespace mk::gateway
