#include "kit/conditions.h"

#include "mk/api/editors/corev1.h"

namespace mk::controller {

// A Service's status has the standard conditions, whose fields all others have too.
api::Object with_condition(const api::Object& object, const Condition& condition, rt::WallTime now) {
  return api::edited(api::view_of<api::corev1::Service>(object),
                     [&](auto& draft) { set_condition(draft.status().conditions(), condition, now); });
}

}  // namespace mk::controller
