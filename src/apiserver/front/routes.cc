#include "front/routes.h"

#include "errors/errors.h"

namespace mk::apiserver {
namespace {

bool path_has_route(const api::ResourceInfo& resource, const RequestInfo& info) {
  if (!info.subresource.empty() && resource.subresource(info.subresource) == nullptr) return false;
  if (!info.rest.empty() && info.subresource != "proxy") return false;
  if (!info.subresource.empty() && (info.name.empty() || info.verb == "watch")) return false;
  if (info.below_namespace) return resource.namespaced && !info.ns.empty();
  return !resource.namespaced || info.name.empty();
}

bool method_has_route(const api::ResourceInfo& resource, const RequestInfo& info, std::string_view method) {
  if (info.subresource == "proxy") return true;
  const bool reads = method == "GET" || method == "HEAD";
  // The collection of all namespaces can only be read.
  if (info.verb == "watch" || (resource.namespaced && !info.below_namespace)) return reads;
  if (resource.gvr == api::resources::kPods) {
    const std::string& sub = info.subresource;
    if (sub == "log") return reads;
    if (sub == "exec" || sub == "attach" || sub == "portforward") return reads || method == "POST";
  }
  return !info.verb.empty();
}

}  // namespace

Result<void> check_route(const ResourceRef& resource, const RequestInfo& info, std::string_view method) {
  if (resource == nullptr || !path_has_route(*resource, info))
    return Error(Reason::kNotFound, "the server could not find the requested resource");
  if (!method_has_route(*resource, info, method)) return method_not_supported(resource->gvr, method);
  return ok();
}

}  // namespace mk::apiserver
