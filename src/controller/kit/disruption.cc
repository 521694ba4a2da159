#include "kit/disruption.h"

namespace mk::controller {

rt::Task<Result<void>> delete_disrupted(client::Client& client, api::Object pod, std::string reason,
                                        std::string message, rt::WallTime now) {
  const api::Gvr pods = api::resources::kPods;
  auto marked =
      with_condition(pod, Condition("DisruptionTarget", "True", std::move(reason), std::move(message)), now);
  auto noted = co_await client.update(pods, std::move(marked), "status", client::WriteOptions());
  if (!noted.ok() && !noted.error().is(Reason::kNotFound)) co_return std::move(noted).error();
  client::DeleteOptions options;
  options.uid = pod.uid();
  co_return client::ignore_not_found(co_await client.remove(pods, pod.key(), std::move(options)));
}

}  // namespace mk::controller
