#include "requests/context.h"

namespace mk::apiserver {

WriteContext context_of(const RequestInfo& info, ResourceRef resource, UserInfo user) {
  WriteContext context;
  context.resource = std::move(resource);
  context.user = std::move(user);
  context.ns = info.storage_namespace();
  context.name = info.name;
  context.subresource = info.subresource;
  return context;
}

WriteContext own_write(ResourceRef resource, const api::Key& key, rt::Clock& clock) {
  WriteContext out;
  out.resource = std::move(resource);
  out.user = own_user();
  out.ns = key.ns;
  out.name = key.name;
  out.field_manager = "kube-apiserver";
  out.now = rt::format_time(clock.now());
  return out;
}

}  // namespace mk::apiserver
