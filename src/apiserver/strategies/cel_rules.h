#pragma once

#include <memory>
#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/base/result.h"

namespace mk::cel {
struct Budget;
}

namespace mk::apiserver {

// Rules over whole objects that a schema carries beside its types (x-kubernetes-validations).
class ObjectRules {
 public:
  virtual ~ObjectRules() = default;
  // `old` is null for creates. Any thread may call this.
  virtual void check(const api::Json& object, const api::Json* old, cel::Budget& budget,
                     std::vector<Cause>& causes) const = 0;
};

// What x-kubernetes-validations of a schema say; nullptr where there are none. `causes` gets what does not
// compile; `path` is the schema's field path.
std::unique_ptr<const ObjectRules> make_object_rules(const api::Json& open_api_v3, const std::string& path,
                                                     std::vector<Cause>& causes);

}  // namespace mk::apiserver
