#include "front/routes.h"

#include "errors/errors.h"
#include "mk/base/strings.h"

namespace mk::apiserver {
namespace {

Error no_route() {
  return Error(Reason::kNotFound, "the server could not find the requested resource");
}

bool path_has_route(const api::ResourceInfo& resource, const RequestInfo& info) {
  if (!info.subresource.empty() && resource.subresource(info.subresource) == nullptr) return false;
  if (!info.rest.empty() && info.subresource != "proxy") return false;
  if (!info.subresource.empty() && (info.name.empty() || info.verb == "watch")) return false;
  // Generated clients list all namespaces with an empty one, and the request is authorized as such a list.
  if (info.below_namespace)
    return resource.namespaced && (!info.ns.empty() || (info.name.empty() && info.reads()));
  return !resource.namespaced || info.name.empty();
}

bool method_has_route(const api::ResourceInfo& resource, const RequestInfo& info) {
  if (info.subresource == "proxy") return true;
  const bool reads = info.reads();
  // The collection of all namespaces can only be read.
  if (info.verb == "watch" || (resource.namespaced && !info.below_namespace)) return reads;
  if (resource.gvr == api::resources::kPods) {
    const std::string& sub = info.subresource;
    if (sub == "log") return reads;
    if (sub == "exec" || sub == "attach" || sub == "portforward") return reads || info.method == "POST";
  }
  return !info.verb.empty();
}

}  // namespace

Result<void> check_route(const ResourceRef& resource, const RequestInfo& info) {
  if (resource == nullptr || !path_has_route(*resource, info)) return no_route();
  if (!method_has_route(*resource, info)) return method_not_supported(resource->gvr, info.method);
  return ok();
}

Result<void> check_forwarded_route(const RequestInfo& info) {
  for (const auto segment : split(std::string_view(info.path), '/'))
    if (segment == "." || segment == "..") return no_route();
  if (!info.resource_request) return ok();
  // A server that merges slashes would move the later segments into the place of the empty one.
  if ((info.below_namespace && info.ns.empty()) || (info.name.empty() && !info.subresource.empty()) ||
      (info.subresource.empty() && !info.rest.empty()))
    return no_route();
  // A subresource may be a proxy, which takes any method.
  const bool routed = info.verb == "watch" ? info.reads() : !info.verb.empty() || !info.subresource.empty();
  if (!routed) return method_not_supported({info.group, info.version, info.resource}, info.method);
  return ok();
}

}  // namespace mk::apiserver
