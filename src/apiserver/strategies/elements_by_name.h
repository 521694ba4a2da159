#pragma once

#include <map>
#include <string_view>

#include "mk/api/json.h"

namespace mk::apiserver {

// The first element of each name in a list. The object must outlive it.
class ElementsByName {
 public:
  ElementsByName(const api::Json& object, std::string_view list) {
    for (const auto& element : api::list(object, list))
      elements_.emplace(api::str(element, "name"), &element);
  }

  const api::Json* find(std::string_view name) const {
    const auto found = elements_.find(name);
    return found == elements_.end() ? nullptr : found->second;
  }

 private:
  std::map<std::string_view, const api::Json*> elements_;
};

}  // namespace mk::apiserver
