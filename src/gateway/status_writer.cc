#include "status_writer.h"

#include "mk/api/any_object.h"
#include "mk/base/log.h"

namespace mk::gateway {

rt::Task<> StatusWriter::write(std::vector<Status> statuses) {
  bool written = true;
  for (const Status& each : statuses) written &= co_await write_one(each);
  if (written) {
    delays_.reset();
  } else if (!std::exchange(is_waiting_, true)) {
    group_.spawn("retry the gateway's statuses", retry_later());
  }
}

// This waits apart from the owner's loop, so that changes of endpoints need no new table in the meantime.
rt::Task<> StatusWriter::retry_later() {
  co_await clock_.sleep_for(delays_.next());
  is_waiting_ = false;
  retry_();
}

// Returns false if the write must be repeated. Another server may write too: what it wrote brings us back
// here.
rt::Task<bool> StatusWriter::write_one(Status status) {
  const api::Object before = status.informer->get(status.wanted.key());
  if (!before || api::same_content(before, status.wanted)) co_return true;
  const api::Gvr& resource = status.informer->resource();
  auto written =
      co_await client_.update(resource, std::move(status.wanted), "status", client::WriteOptions());
  if (written.ok() || written.error().is(Reason::kConflict) || written.error().is(Reason::kNotFound))
    co_return true;
  Log("gateway").warn("cannot write a status, will retry", "resource", resource.resource, "error",
                      written.error().message());
  co_return false;
}

}  // namespace mk::gateway
