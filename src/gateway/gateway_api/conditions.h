#pragma once

#include <string>

#include "mk/api/object.h"

namespace mk::gateway {

// Why something is not as it should be; an empty reason: it is.
struct Fault {
  std::string reason, message;
  explicit operator bool() const { return !reason.empty(); }
};

// The conditions of one thing, as metav1 has them. One that says what it said before keeps its time.
class Conditions {
 public:
  // `before`: those that there are; `generation`: of the object that they are about.
  Conditions(const api::JsonArray& before, std::int64_t generation, std::string now)
      : before_(before), generation_(generation), now_(std::move(now)) {}

  void add(std::string_view type, bool is_true, std::string_view reason, std::string_view message = {});
  // True, with the type for a reason, unless there is a fault.
  void add(std::string_view type, const Fault& fault) {
    add(type, !fault, fault ? std::string_view(fault.reason) : type, fault.message);
  }
  const api::JsonArray& all() const { return all_; }

 private:
  const api::JsonArray before_;
  const std::int64_t generation_;
  const std::string now_;
  api::JsonArray all_;
};

// What this gateway has said before of `who`, which `field` names, in a list of what all controllers say.
api::JsonArray said_before(const api::JsonArray& all, std::string_view field, const api::Json& who);

}  // namespace mk::gateway
