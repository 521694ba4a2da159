#pragma once

#include "requests/context.h"

// From a request's body to an object of the requested kind that says what the URL says.
namespace mk::apiserver {

// The body of a create or update, which may leave out its kind, version and namespace. kBadRequest.
Result<void> decode_whole(WriteContext& context, api::Json& object);
// The result of a JSON, merge or strategic merge patch. A result that cannot be decoded is kInvalid.
Result<void> decode_patched(WriteContext& context, api::Json& object);
// Checks an applied configuration and leaves it as it is: its nulls and zero values have owners.
Result<void> check_applied(WriteContext& context, const api::Json& applied);
// The result of merging an applied configuration.
Result<void> decode_merged(const WriteContext& context, api::Json& object);

// kBadRequest unless the object has the name in the URL.
Result<void> check_name(const WriteContext& context, const api::Json& object);

}  // namespace mk::apiserver
