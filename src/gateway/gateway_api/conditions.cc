#include "gateway_api/conditions.h"

#include "gateway_api/gateways.h"

namespace mk::gateway {

void Conditions::add(std::string_view type, bool is_true, std::string_view reason, std::string_view message) {
  const std::string_view status = is_true ? "True" : "False";
  std::string_view since = now_;
  for (const api::Json& each : before_)
    if (api::str(each, "type") == type && api::str(each, "status") == status)
      since = api::str(each, "lastTransitionTime", now_);
  all_.push_back(api::JsonObject{{"type", api::text(type)},
                                 {"status", api::text(status)},
                                 {"observedGeneration", generation_},
                                 {"lastTransitionTime", api::text(since)},
                                 {"reason", api::text(reason)},
                                 {"message", api::text(message)}});
}

api::JsonArray said_before(const api::JsonArray& all, std::string_view field, const api::Json& who) {
  for (const api::Json& each : all) {
    const api::Json* found = api::find(each, field);
    if (api::str(each, "controllerName") == kGatewayController && found != nullptr && *found == who)
      return api::list(each, "conditions");
  }
  return {};
}

}  // namespace mk::gateway
