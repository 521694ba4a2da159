#pragma once

#include <functional>
#include <string>

#include "cluster/settings.h"
#include "mk/client/client.h"
#include "mk/rt/clock.h"
#include "mk/rt/group.h"

namespace mk::gateway {

// Stores which namespace has reserved each host. The age of objects does not tell that, because an old
// Ingress can be given a new host. The store is a Secret, which every gateway may write.
class ReservationStore {
 public:
  static api::Key key() { return {kSystemNamespace, "mk-gateway-hosts"}; }
  static std::string text_in(const api::Object& secret);

  // `changed` asks for a new table, and so for another call of save().
  ReservationStore(rt::Clock& clock, client::Client& client, rt::Group& group, std::function<void()> changed)
      : clock_(clock), client_(client), group_(group), changed_(std::move(changed)) {}

  // `text` was derived from `secret`, which is empty if it does not exist.
  void save(const api::Object& secret, const std::string& text);

 private:
  rt::Task<> write(api::Object secret, bool exists);

  rt::Clock& clock_;
  client::Client& client_;
  rt::Group& group_;
  const std::function<void()> changed_;
  bool is_writing_ = false;
};

}  // namespace mk::gateway
