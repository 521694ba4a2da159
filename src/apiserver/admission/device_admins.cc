#include <fmt/format.h>

#include "admission/plugins.h"
#include "mk/api/resource_claims.h"
#include "mk/api/validation.h"

namespace mk::apiserver {

using api::Json;

namespace {

constexpr std::string_view kAdminLabel = "resource.kubernetes.io/admin-access";

// Who administers devices looks into what others do with them: only namespaces with a label may.
class DeviceAdmins : public AdmissionPlugin {
 public:
  explicit DeviceAdmins(Cacher& cacher) : cacher_(cacher) {}
  std::string_view name() const override { return "DRAAdminAccess"; }

  Result<void> validate(const WriteContext& context, const Json* object, const Json* old) override {
    if (context.resource == nullptr || object == nullptr ||
        context.resource->gvr.group != api::dra::kResourceClaims.group)
      return ok();
    const std::string& resource = context.resource->gvr.resource;
    if (resource == api::dra::kResourceClaims.resource && context.subresource == "status") {
      const std::string granted = "status.allocation.devices.results";
      return old != nullptr && !first(*old, granted, "").empty()
                 ? ok()
                 : check(context, first(*object, granted, ""));
    }
    if (!context.subresource.empty() || old != nullptr) return ok();  // what is asked for never changes
    if (resource == api::dra::kResourceClaims.resource)
      return check(context, first(*object, "spec.devices.requests", "exactly."));
    if (resource == api::dra::kTemplates.resource)  // Kubernetes reports the path that a claim would have
      return check(context,
                   first(api::Json(api::object(*object, "spec")), "spec.devices.requests", "exactly."));
    return ok();
  }

 private:
  // The path of the first entry that says so; "": none does.
  static std::string first(const Json& object, const std::string& path, const std::string& below) {
    const auto& list = api::list(object, path);
    for (std::size_t i = 0; i < list.size(); ++i)
      if (api::flag(list[i], below + "adminAccess")) return fmt::format("{}[{}].adminAccess", path, i);
    return {};
  }

  Result<void> check(const WriteContext& context, const std::string& path) const {
    if (path.empty()) return ok();
    const api::Object ns = cacher_.get({"", "v1", "namespaces"}, api::Key("", context.ns));
    if (ns && ns.label(kAdminLabel) == "true") return ok();
    const std::string why = fmt::format(
        "admin access to devices requires the `{}: true` label on the containing namespace", kAdminLabel);
    return api::invalid_object(context.resource->gvk(), context.name, {api::forbidden(path, why)});
  }

  Cacher& cacher_;
};

}  // namespace

std::unique_ptr<AdmissionPlugin> make_device_admins(Cacher& cacher) {
  return std::make_unique<DeviceAdmins>(cacher);
}

}  // namespace mk::apiserver
