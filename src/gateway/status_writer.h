#pragma once

#include <functional>

#include "mk/client/informer.h"
#include "mk/rt/backoff.h"
#include "mk/rt/group.h"

namespace mk::gateway {

// Writes the statuses that differ from the informers', and asks for another pass after a failure.
class StatusWriter {
 public:
  struct Status {
    const client::Informer* informer;
    api::Object wanted;
  };

  // The references outlive the object, and `group` is stopped before it is destroyed.
  StatusWriter(rt::Clock& clock, client::Client& client, rt::Group& group, std::function<void()> retry)
      : clock_(clock), client_(client), group_(group), retry_(std::move(retry)) {}

  rt::Task<> write(std::vector<Status> statuses);

 private:
  rt::Task<bool> write_one(Status status);
  rt::Task<> retry_later();

  rt::Clock& clock_;
  client::Client& client_;
  rt::Group& group_;
  const std::function<void()> retry_;
  rt::Backoff delays_{std::chrono::seconds(1), std::chrono::minutes(1)};
  bool is_waiting_ = false;
};

}  // namespace mk::gateway
