#pragma once

#include <string_view>

#include "table/step_spec.h"

// The fields of Traefik's Middlewares as steps. `fields` have passed known_fields(). Pure.
namespace mk::gateway {

// For the types that refer to no other object.
Result<StepSpec> read_middleware(std::string_view type, const api::Json& fields);

// The caller adds the users or the server.
spec::BasicAuth read_basic_auth(const api::Json& fields);
spec::ErrorPages read_error_pages(const api::Json& fields);
spec::ForwardAuth read_forward_auth(const api::Json& fields);

}  // namespace mk::gateway
