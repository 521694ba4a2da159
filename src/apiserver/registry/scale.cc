#include "registry/scale.h"

#include "custom_resources/custom_resource.h"
#include "errors/errors.h"
#include "mk/api/selector.h"
#include "registry/decoding.h"
#include "registry/field_problems.h"
#include "registry/ownership.h"

namespace mk::apiserver {

using api::Json;
using api::JsonObject;
using api::Object;

namespace {

// The selector as text, for status.selector.
std::string selector_text(const Json& object) {
  const Json* selector = api::find(object, "spec.selector");
  if (selector == nullptr) return "";
  if (api::str(object, "kind") == "ReplicationController" && selector->is_object())
    return api::LabelSelector::from_map(selector->get_object()).str();
  auto parsed = api::LabelSelector::from_json(selector);
  return parsed.ok() ? parsed->str() : "";
}

const api::Type& scale_type() {
  return *api::builtin_schema().type(api::Gvk{"autoscaling", "v1", "Scale"});
}

Result<void> decode_scale(WriteContext& context, Json& scale) {
  if (const auto kind = api::str(scale, "kind", "Scale"); kind != "Scale")
    return Error(Reason::kBadRequest, "expected a Scale, not \"" + std::string(kind) + "\"");
  api::FieldProblems unknown;
  MK_TRY(api::decode(scale_type(), scale, unknown, api::Zeros::kDropped));
  for (const char* part : {"spec", "status"}) scale.get_object().emplace(part, JsonObject());
  return report_problems(context, std::move(unknown));
}

Result<void> check_scale(const WriteContext& context, const Json& scale) {
  MK_TRY(check_name(context, scale));
  if (const auto ns = api::str(scale, "metadata.namespace");
      context.resource->namespaced && !ns.empty() && ns != context.ns)
    return Error(Reason::kBadRequest,
                 "the namespace of the provided object does not match the namespace sent on the request");
  if (api::num(scale, "spec.replicas") < 0) {
    std::vector<Cause> causes;
    causes.push_back(api::invalid("spec.replicas", std::to_string(api::num(scale, "spec.replicas")),
                                  "must be greater than or equal to 0"));
    return api::invalid_object({"autoscaling", "v1", "Scale"}, context.name, std::move(causes));
  }
  return ok();
}

// Where the parts of a Scale lie in objects of this resource.
ScalePaths scale_paths(const api::ResourceInfo& resource) {
  const auto* custom = custom_of(resource);
  if (custom && custom->scale()) return *custom->scale();
  return {"spec.replicas", "status.replicas", ""};
}

// Makes the new Scale, with its managedFields, from the current one.
using ScaleChange = std::function<Result<Json>(const Json& current, const api::ApplyOptions& options)>;

Result<Json> tracked(const Json& current, Json changed, const api::ApplyOptions& options) {
  MK_TRY(api::track_update(scale_type(), &current, changed, options));
  return changed;
}

Result<Json> with_scale(const WriteContext& context, const Object& current, const ScaleChange& change) {
  const std::string replicas = scale_paths(*context.resource).replicas;
  MK_ASSIGN(Json before, scale_of(*context.resource, current.json()));
  api::set(before, "metadata.managedFields", api::owners_of_scale(current.json(), replicas));
  api::ApplyOptions options = ownership_options(context, Strategy());
  options.api_version = "autoscaling/v1";
  MK_ASSIGN(const Json after, change(before, options));
  MK_TRY(check_scale(context, after));
  Json changed = current.json();
  // The registry compares these with the current object's.
  for (const char* field : {"metadata.resourceVersion", "metadata.uid"}) {
    if (const Json* value = api::find(after, field)) api::set(changed, field, *value);
  }
  api::set(changed, replicas, api::num(after, "spec.replicas"));
  api::adopt_owners_of_scale(changed, replicas, after);
  return changed;
}

// The write itself is an ordinary one of the object; only ownership remembers that it came through scale.
rt::Task<Result<Object>> scaled(Registry& registry, WriteContext& context, ScaleChange change) {
  const Registry::Change of_object = [&](const Object& current) {
    return with_scale(context, current, change);
  };
  MK_CO_ASSIGN(Written written, co_await registry.modify(context, of_object, Registry::Owners::kSetByChange));
  MK_CO_ASSIGN(Json scale, scale_of(*context.resource, written.object.json()));
  co_return Object(std::move(scale));
}

}  // namespace

Result<Json> scale_of(const api::ResourceInfo& resource, const Json& json) {
  JsonObject metadata;
  for (const char* field : {"name", "namespace", "uid", "resourceVersion", "creationTimestamp"}) {
    if (const Json* value = api::find(json, "metadata." + std::string(field))) metadata[field] = *value;
  }
  JsonObject spec, status;
  const ScalePaths paths = scale_paths(resource);
  if (resource.extension && api::find(json, paths.replicas) == nullptr)
    return Error(Reason::kInternalError,
                 "the spec replicas field \"." + paths.replicas + "\" does not exist");
  if (const auto replicas = api::num(json, paths.replicas); replicas != 0) spec["replicas"] = replicas;
  status["replicas"] = api::num(json, paths.status_replicas);
  auto selector = resource.extension ? std::string(api::str(json, paths.selector)) : selector_text(json);
  if (!selector.empty()) status["selector"] = api::text(selector);
  JsonObject scale;
  scale["kind"] = "Scale";
  scale["apiVersion"] = "autoscaling/v1";
  scale["metadata"] = std::move(metadata);
  scale["spec"] = std::move(spec);
  scale["status"] = std::move(status);
  return Json(std::move(scale));
}

rt::Task<Result<void>> mutate_scale(AdmissionChain& admission, WriteContext& context, Json& object,
                                    const Json& old) {
  MK_CO_ASSIGN(Json scale, scale_of(*context.resource, object));
  MK_CO_ASSIGN(const Json before, scale_of(*context.resource, old));
  MK_CO_TRY(co_await admission.mutate(context, &scale, Object(before)));
  MK_CO_TRY(check_scale(context, scale));
  api::set(object, scale_paths(*context.resource).replicas, api::num(scale, "spec.replicas"));
  co_return ok();
}

rt::Task<Result<void>> validate_scale(AdmissionChain& admission, const WriteContext& context,
                                      const Json& object, const Json& old) {
  MK_CO_ASSIGN(const Json scale, scale_of(*context.resource, object));
  MK_CO_ASSIGN(const Json before, scale_of(*context.resource, old));
  co_return co_await admission.validate(context, Object(scale), Object(before));
}

rt::Task<Result<Object>> update_scale(Registry& registry, WriteContext& context, Json scale) {
  MK_CO_TRY(decode_scale(context, scale));
  ScaleChange change = [&scale](const Json& current, const api::ApplyOptions& options) {
    return tracked(current, scale, options);
  };
  co_return co_await scaled(registry, context, std::move(change));
}

rt::Task<Result<Object>> patch_scale(Registry& registry, WriteContext& context, client::PatchType type,
                                     Json patch) {
  MK_CO_TRY(check_patch(*context.resource, type, patch));
  if (type == client::PatchType::kApply) {
    Json copy = patch;
    api::FieldProblems unknown;
    if (auto decoded = api::decode(scale_type(), copy, unknown); !decoded.ok())
      co_return untyped_patch(context, decoded.error().message());
    if (!unknown.empty()) co_return undeclared_fields(context, unknown);
  }
  ScaleChange change = [&](const Json& current, const api::ApplyOptions& options) -> Result<Json> {
    if (type == client::PatchType::kApply)
      return api::server_side_apply(scale_type(), &current, patch, options);
    MK_ASSIGN(Json changed, apply_patch(scale_type(), type, current, patch, true));
    if (auto decoded = decode_scale(context, changed); !decoded.ok()) return invalid_patch(decoded.error());
    return tracked(current, std::move(changed), options);
  };
  co_return co_await scaled(registry, context, std::move(change));
}

}  // namespace mk::apiserver
