#include "admission/owner_references.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "admission/plugins.h"

namespace mk::apiserver {

using api::Json;

namespace {

constexpr std::string_view kOwners = "metadata.ownerReferences";

// Owners that this write makes wait for the object, and that did not before.
std::vector<const Json*> newly_held(const Json& object, const Json* old) {
  std::vector<const Json*> out;
  static const api::JsonArray kNone;
  const api::JsonArray& before = old == nullptr ? kNone : api::list(*old, kOwners);
  std::set<std::string_view> held;
  for (const Json& owner : before)
    if (api::flag(owner, "blockOwnerDeletion")) held.insert(api::str(owner, "uid"));
  for (const Json& owner : api::list(object, kOwners))
    if (api::flag(owner, "blockOwnerDeletion") && !held.contains(api::str(owner, "uid")))
      out.push_back(&owner);
  return out;
}

class OwnerReferencesAdmission : public AdmissionPlugin {
 public:
  OwnerReferencesAdmission(Authorizer& authorizer, const ResourceTable& table)
      : authorizer_(authorizer), table_(table) {}
  std::string_view name() const override { return "OwnerReferencesPermissionEnforcement"; }

  Result<void> validate(const WriteContext& context, const Json* object, const Json* old) override {
    const bool writes = context.operation == "CREATE" || context.operation == "UPDATE";
    if (!writes || object == nullptr) return ok();
    static const api::JsonArray kNone;
    if (api::list(*object, kOwners) == (old == nullptr ? kNone : api::list(*old, kOwners))) return ok();
    // Who creates an object could as well have made none.
    if (context.operation == "UPDATE") {
      Attributes asked = about(context, "delete", context.resource->gvr);
      asked.subresource = context.subresource;
      asked.ns = context.ns;
      asked.name = context.name;
      if (!authorizer_.authorize(asked).allowed)
        return forbidden_by(context, object, "cannot set an ownerRef on a resource you can't delete");
    }
    const auto held = newly_held(*object, old);
    if (held.empty() || may_hold_anything(context)) return ok();
    for (const Json* owner : held) MK_TRY(check_owner(context, *object, *owner));
    return ok();
  }

 private:
  static Attributes about(const WriteContext& context, const char* verb, const api::Gvr& gvr) {
    Attributes out;
    out.user = context.user;
    out.verb = verb;
    out.group = gvr.group;
    out.version = gvr.version;
    out.resource = gvr.resource;
    return out;
  }

  bool may_hold_anything(const WriteContext& context) {
    Attributes asked = about(context, "update", {"*", "*", "*"});
    asked.subresource = "finalizers";
    asked.name = "*";
    return authorizer_.authorize(asked).allowed;
  }

  Result<void> check_owner(const WriteContext& context, const Json& object, const Json& owner) {
    const auto kind = api::parse_gvk(api::str(owner, "apiVersion"), api::str(owner, "kind"));
    bool known = false, allowed = true;
    table_.for_each([&](const api::ResourceInfo& resource) {
      if (resource.gvk() != kind) return;
      known = true;
      Attributes asked = about(context, "update", resource.gvr);
      asked.subresource = "finalizers";
      asked.name = api::str(owner, "name");
      if (resource.namespaced) asked.ns = context.ns;  // an owner is where the object is
      allowed = allowed && authorizer_.authorize(asked).allowed;
    });
    if (!known)
      return forbidden_by(context, &object,
                          fmt::format("cannot set blockOwnerDeletion in this case because cannot find "
                                      "RESTMapping for APIVersion {} Kind {}",
                                      api::str(owner, "apiVersion"), kind.kind));
    if (allowed) return ok();
    return forbidden_by(
        context, &object,
        "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set "
        "finalizers on");
  }

  Authorizer& authorizer_;
  const ResourceTable& table_;
};

}  // namespace

std::unique_ptr<AdmissionPlugin> make_owner_references_admission(Authorizer& authorizer,
                                                                 const ResourceTable& table) {
  return std::make_unique<OwnerReferencesAdmission>(authorizer, table);
}

}  // namespace mk::apiserver
