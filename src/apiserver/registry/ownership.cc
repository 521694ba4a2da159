#include "registry/ownership.h"

#include <map>
#include <optional>

#include "cacher/autoscaler_versions.h"
#include "custom_resources/custom_resource.h"

namespace mk::apiserver {

using api::Json;

namespace {

// The versions of a kind whose fields differ: HorizontalPodAutoscalers, and custom resources with a webhook.
// Merging cannot wait for a webhook, so convert() notes what it lacks and fails; after fetch() the merge is
// repeated and finds the result.
class KindVersions final : public api::VersionConverter {
 public:
  explicit KindVersions(const api::ResourceInfo& resource)
      : resource_(resource), webhook_(custom_of(resource) ? custom_of(resource)->converter() : nullptr) {}

  bool differ() const {
    return webhook_ != nullptr ||
           (resource_.extension == nullptr && resource_.kind == "HorizontalPodAutoscaler");
  }

  const api::Type* type_of(std::string_view api_version) const override {
    if (webhook_ != nullptr) return webhook_->type_of(api_version);
    return api::builtin_schema().type(api::parse_gvk(api_version, resource_.kind));
  }

  Result<Json> convert(const Json& object, std::string_view api_version) override {
    if (webhook_ == nullptr)
      return api_version == kOldAutoscaling ? autoscaler_for_view(object) : autoscaler_for_store(object);
    const auto known = converted_.find({std::string(api_version), api::to_json(object)});
    if (known != converted_.end()) return known->second;
    missing_.emplace(api_version, object);
    return Error(Reason::kInternalError, "the conversion webhook has not been called yet");
  }

  bool lacks_conversion() const { return missing_.has_value(); }

  rt::Task<Result<void>> fetch() {
    auto missing = std::move(missing_).value();
    missing_.reset();
    std::vector<Json> objects(1, missing.second);
    MK_CO_ASSIGN(objects, co_await webhook_->convert(std::move(objects), missing.first));
    converted_[{missing.first, api::to_json(missing.second)}] = std::move(objects.front());
    co_return ok();
  }

 private:
  const api::ResourceInfo& resource_;
  const Converter* webhook_;
  std::map<std::pair<std::string, std::string>, Json> converted_;  // by version and the object's text
  std::optional<std::pair<std::string, Json>> missing_;
};

}  // namespace

const api::Type& type_of(const api::ResourceInfo& resource) {
  if (resource.extension) return resource.extension->type();
  const api::Type* type = api::builtin_schema().type(resource.gvk());
  MK_ASSERT(type != nullptr);
  return *type;
}

api::ApplyOptions ownership_options(const WriteContext& context, const Strategy& strategy) {
  api::ApplyOptions options;
  options.reset_fields = strategy.reset_fields(context);
  options.manager = context.field_manager;
  options.api_version = context.resource->gvr.api_version();
  options.subresource = context.subresource;
  options.force = context.force;
  options.now = context.now;
  return options;
}

rt::Task<Result<Json>> merge_with_ownership(const WriteContext& context, const Strategy& strategy,
                                            const Json* live, const Json& applied) {
  KindVersions versions(*context.resource);
  api::ApplyOptions options = ownership_options(context, strategy);
  if (versions.differ()) options.versions = &versions;
  for (;;) {
    auto merged = api::server_side_apply(type_of(*context.resource), live, applied, options);
    if (!versions.lacks_conversion()) co_return merged;
    MK_CO_TRY(co_await versions.fetch());
  }
}

rt::Task<> record_ownership(const WriteContext& context, const Strategy& strategy, const Json& live,
                            Json& updated) {
  KindVersions versions(*context.resource);
  api::ApplyOptions options = ownership_options(context, strategy);
  if (versions.differ()) options.versions = &versions;
  while (!api::track_update(type_of(*context.resource), &live, updated, options).ok()) {
    const auto fetched = co_await versions.fetch();
    if (!fetched.ok()) options.versions = nullptr;  // fields are then matched by their names
  }
}

}  // namespace mk::apiserver
