#pragma once

#include <concepts>

#include "kit/objects.h"
#include "mk/api/conditions.h"

// For tests, which describe objects as trees.
namespace mk::controller {

using api::find_condition;

// Converts to any view, which is valid until the end of the expression.
class Viewed {
 public:
  explicit Viewed(api::Json json) : object_(std::move(json)) {}
  template <std::derived_from<api::Container> T>
  operator T() const {
    return api::view_of<T>(object_);
  }

 private:
  api::Object object_;
};

inline void set_condition(api::Json& object, const Condition& condition, rt::WallTime now) {
  object = with_condition(api::Object(object), condition, now).json();
}

}  // namespace mk::controller
