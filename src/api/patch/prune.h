#pragma once

#include "patch/managed_fields.h"

namespace mk::api {

// The schema of another version of the written kind. nullptr: that version does not exist any more.
const Type* type_in_version(const Type& type, std::string_view api_version, const ApplyOptions& options);
// `object` in another version, which must exist.
Result<Json> object_in_version(const Json& object, std::string_view api_version, const ApplyOptions& options);

// Removes from `merged` the fields that its applier had applied before (`last`, in `last_version`) and that
// no manager owns now. `managed` has the applier's new fields already. The fields in `kept` always stay.
Result<Json> prune_unapplied(const Type& type, const Json& merged, const FieldSet& last,
                             const std::string& last_version, ManagedFields& managed, const FieldSet& kept,
                             const ApplyOptions& options);

}  // namespace mk::api
