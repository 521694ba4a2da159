#pragma once

#include "view/owned.h"

namespace mk::kubelet {

// Passes a test's tree where a view is wanted. The view is valid as long as this object.
class Viewed {
 public:
  explicit Viewed(api::Json tree) : object_(std::move(tree)) {}

  template <std::derived_from<api::Container> T>
  operator T() const {
    return api::view_of<T>(object_);
  }

 private:
  api::Object object_;
};

template <class T>
api::Json tree_of(const Owned<T>& value) {
  return value.view().as_value().parse();
}

}  // namespace mk::kubelet
