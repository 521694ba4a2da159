#include "registry/decoding.h"

#include <fmt/format.h>

#include "custom_resources/custom_resource.h"
#include "registry/field_problems.h"
#include "registry/ownership.h"

namespace mk::apiserver {

using api::Json;

namespace {

// Types and unknown fields. Values of wrong types in a custom resource are told by its validation.
Result<api::FieldProblems> prune_to_schema(const WriteContext& context, Json& object, api::Zeros zeros) {
  api::FieldProblems unknown;
  const auto* custom = custom_of(*context.resource);
  auto decoded = custom ? custom->schema().prune(object, unknown)
                        : api::decode(type_of(*context.resource), object, unknown, zeros);
  if (!decoded.ok()) return std::move(decoded).error().wrap(cannot_be_handled(context));
  return unknown;
}

Result<void> decode_fields(WriteContext& context, Json& object) {
  // Decoding drops an empty list, but this one asks for a reset, as a list with one empty entry does.
  if (const Json* managed = api::find(object, "metadata.managedFields");
      managed != nullptr && *managed == Json(api::JsonArray()) && !context.name.empty())
    api::set(object, "metadata.managedFields", api::JsonArray(1, api::JsonObject()));
  MK_ASSIGN(auto unknown, prune_to_schema(context, object, api::Zeros::kDropped));
  return report_problems(context,
                         api::in_document_order(context.document, std::move(unknown), context.repeated));
}

void fill_kind(const WriteContext& context, Json& object) {
  if (!object.is_object()) return;
  const api::Gvk gvk = context.resource->gvk();
  for (const auto& [path, value] :
       {std::pair("kind", gvk.kind), std::pair("apiVersion", gvk.api_version())}) {
    const Json* given = api::find(object, path);
    if (given == nullptr || *given == Json("")) api::set(object, path, api::text(value));
  }
}

Result<void> check_kind(const WriteContext& context, const Json& object) {
  const api::Gvk want = context.resource->gvk();
  const std::string_view version = api::str(object, "apiVersion"), kind = api::str(object, "kind");
  if (kind.empty()) return Error(Reason::kBadRequest, "Object 'Kind' is missing in the request body");
  if (version != want.api_version())
    return Error(Reason::kBadRequest,
                 fmt::format("the API version in the data ({}) does not match the expected API version ({})",
                             version, want.api_version()));
  if (kind != want.kind)
    return Error(
        Reason::kBadRequest,
        fmt::format("the kind in the data ({}) does not match the expected kind ({})", kind, want.kind));
  return ok();
}

Result<void> settle_namespace(const WriteContext& context, Json& object) {
  if (!context.resource->namespaced) return ok();
  const std::string_view ns = api::str(object, "metadata.namespace");
  if (ns == context.ns) return ok();
  if (ns.empty()) {
    api::set(object, "metadata.namespace", api::text(context.ns));
    return ok();
  }
  if (context.name.empty())
    return Error(Reason::kBadRequest,
                 "the namespace of the provided object does not match the namespace sent on the request");
  return Error(
      Reason::kBadRequest,
      fmt::format("the namespace of the object ({}) does not match the namespace on the request ({})", ns,
                  context.ns));
}

}  // namespace

Result<void> check_name(const WriteContext& context, const Json& object) {
  const std::string_view name = api::str(object, "metadata.name");
  if (context.name.empty() || name == context.name) return ok();
  if (name.empty())
    return Error(
        Reason::kBadRequest,
        fmt::format("the name of the object ({} based on URL) was undeterminable: name must be provided",
                    context.name));
  return Error(
      Reason::kBadRequest,
      fmt::format("the name of the object ({}) does not match the name on the URL ({})", name, context.name));
}

Result<void> decode_whole(WriteContext& context, Json& object) {
  fill_kind(context, object);
  MK_TRY(check_kind(context, object));
  MK_TRY(decode_fields(context, object));
  MK_TRY(settle_namespace(context, object));
  return check_name(context, object);
}

Result<void> decode_patched(WriteContext& context, Json& object) {
  fill_kind(context, object);
  auto decoded = check_kind(context, object);
  if (decoded.ok()) decoded = decode_fields(context, object);
  if (!decoded.ok()) return invalid_patch(decoded.error());
  MK_TRY(settle_namespace(context, object));
  return check_name(context, object);
}

Result<void> check_applied(WriteContext& context, const Json& applied) {
  MK_TRY(check_kind(context, applied));
  MK_TRY(report_applied_twice(context));
  Json copy = applied;
  const auto unknown = prune_to_schema(context, copy, api::Zeros::kKept);
  if (!unknown.ok()) return untyped_patch(context, unknown.error().message());
  return unknown->empty() ? ok() : undeclared_fields(context, *unknown);
}

Result<void> decode_merged(const WriteContext& context, Json& object) {
  MK_TRY(prune_to_schema(context, object, api::Zeros::kDropped));
  MK_TRY(settle_namespace(context, object));
  return check_name(context, object);
}

}  // namespace mk::apiserver
