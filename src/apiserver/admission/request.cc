#include "admission/request.h"

#include "mk/api/resource.h"
#include "mk/base/ids.h"

namespace mk::apiserver {

using api::Json;
using api::JsonObject;

namespace {

// Kubernetes omits empty strings, and webhooks and CEL can tell an absent field from an empty one.
void set_unless_empty(JsonObject& object, std::string_view key, const std::string& value) {
  if (!value.empty()) object[key] = value;
}

Json user_json(const UserInfo& user) {
  JsonObject out;
  set_unless_empty(out, "username", user.name);
  set_unless_empty(out, "uid", user.uid);
  if (!user.groups.empty()) out["groups"] = api::texts(user.groups);
  JsonObject extra;
  for (const auto& [key, values] : user.extra) extra[key] = api::texts(values);
  if (!extra.empty()) out["extra"] = std::move(extra);
  return out;
}

// Those of a connection are the object itself.
Json options_json(const WriteContext& context) {
  if (context.operation == "CONNECT") return nullptr;
  JsonObject out = context.options;
  out["apiVersion"] = "meta.k8s.io/v1";
  out["kind"] = context.operation == "CREATE"   ? "CreateOptions"
                : context.operation == "DELETE" ? "DeleteOptions"
                                                : "UpdateOptions";
  if (context.dry_run) out["dryRun"] = api::JsonArray{"All"};
  return out;
}

// Subresources have objects of kinds of their own: a Scale, an Eviction, the options of an attach.
Json kind_json(const api::ResourceInfo& resource, const Json* object) {
  api::Gvk gvk = resource.gvk();
  if (object != nullptr && api::str(*object, "kind") != gvk.kind && !api::str(*object, "kind").empty())
    gvk = api::parse_gvk(api::str(*object, "apiVersion"), api::str(*object, "kind"));
  return JsonObject{{"group", gvk.group}, {"version", gvk.version}, {"kind", gvk.kind}};
}

Json resource_json(const api::ResourceInfo& resource) {
  const auto& gvr = resource.gvr;
  return JsonObject{{"group", gvr.group}, {"version", gvr.version}, {"resource", gvr.resource}};
}

}  // namespace

std::string name_of(const WriteContext& context, const Json* object) {
  if (!context.name.empty() || object == nullptr) return context.name;
  return std::string(api::str(*object, "metadata.name"));
}

Json admission_request(const WriteContext& context, const api::ResourceInfo& seen, const Json* object) {
  JsonObject out{{"uid", new_uid()},
                 {"kind", kind_json(seen, object)},
                 {"resource", resource_json(seen)},
                 {"requestKind", kind_json(*context.resource, object)},
                 {"requestResource", resource_json(*context.resource)},
                 {"operation", context.operation},
                 {"userInfo", user_json(context.user)},
                 {"dryRun", context.dry_run},
                 {"options", options_json(context)}};
  const std::string name = name_of(context, object);
  set_unless_empty(out, "subResource", context.subresource);
  set_unless_empty(out, "requestSubResource", context.subresource);
  set_unless_empty(out, "name", name);
  set_unless_empty(out, "namespace",
                   context.resource->gvr == api::resources::kNamespaces ? name : context.ns);
  return out;
}

}  // namespace mk::apiserver
