#include "pods/runtime_class.h"

#include <fmt/core.h>

#include "mk/api/views/nodev1.h"

namespace mk::kubelet {

rt::Task<Result<std::string>> runtime_handler(Context& context, api::Object pod) {
  static const api::Gvr kRuntimeClasses{"node.k8s.io", "v1", "runtimeclasses"};
  const std::string name(corev1::Pod(pod).spec().runtime_class_name());
  if (name.empty()) co_return std::string();
  const api::Key key("", name);
  auto found = co_await context.client.get(kRuntimeClasses, key);
  if (found.ok()) co_return std::string(api::nodev1::RuntimeClass(*found).handler());
  if (found.error().is(Reason::kNotFound))
    co_return Error(Reason::kNotFound, fmt::format("RuntimeClass \"{}\" not found", name));
  co_return std::move(found).error();
}

}  // namespace mk::kubelet
