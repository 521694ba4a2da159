#include "resource_metrics/api_service.h"

#include "mk/base/strings.h"

namespace mk::apiserver {

namespace {

bool is_builtin_api_service(const WriteContext& context, const api::Object& object) {
  return context.resource->gvr.group == "apiregistration.k8s.io" && object &&
         object.name() == kMetricsApiService && !api::find(object.json(), "spec.service") &&
         !object.label("kube-aggregator.kubernetes.io/automanaged").empty();
}

rt::Task<Result<Written>> replace_api_service(Registry& registry, WriteContext& context, api::Json object) {
  MK_CO_ASSIGN(Written written, co_await registry.update(context, std::move(object)));
  written.created = true;
  co_return written;
}

}  // namespace

bool hidden_from_client(const WriteContext& context, const api::Object& object) {
  // The default field manager is the product in the User-Agent header. Programs that embed Helm name it too.
  return is_builtin_api_service(context, object) &&
         to_lower(context.field_manager).find("helm") != std::string::npos;
}

rt::Task<Result<Written>> create_or_take_over(Registry& registry, WriteContext& context, api::Json object) {
  if (api::str(object, "metadata.name") != kMetricsApiService)
    return registry.create(context, std::move(object));
  const auto existing =
      registry.cacher().get(context.resource->gvr, api::Key("", std::string(kMetricsApiService)));
  if (!is_builtin_api_service(context, existing)) return registry.create(context, std::move(object));
  context.name = kMetricsApiService;
  api::erase(object, "metadata.uid");
  api::set(object, "metadata.resourceVersion", api::text(existing.resource_version()));
  return replace_api_service(registry, context, std::move(object));
}

}  // namespace mk::apiserver
