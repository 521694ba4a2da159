#include "kit/claims.h"

#include "mk/api/any_object.h"
#include "mk/api/volume_matching.h"

namespace mk::controller {

rt::Task<Result<void>> return_to_scheduler(client::Client& client, api::Object claim) {
  if (claim.annotation(api::volume::kSelectedNode).empty()) co_return ok();
  const auto without = api::edited(api::corev1::PersistentVolumeClaim(claim), [](auto& draft) {
    draft.metadata().annotations()[api::volume::kSelectedNode].erase();
  });
  auto done = co_await client.update(api::volume::kClaims, without, "", client::WriteOptions());
  if (!done.ok() && !done.error().is(Reason::kNotFound)) co_return std::move(done).error();
  co_return ok();
}

}  // namespace mk::controller
