#include "strategies/simple.h"

namespace mk::apiserver {

using api::Json;

void SimpleStrategy::set_defaults(Json& object) const {
  if (rules_.defaults) rules_.defaults(object);
}

void SimpleStrategy::prepare_for_update(const WriteContext& context, Json& object, const Json& old) const {
  Strategy::prepare_for_update(context, object, old);
  if (context.subresource != "status" || rules_.status_changes_metadata) return;
  for (const auto field : {"metadata.labels", "metadata.annotations", "metadata.finalizers"})
    copy_field(object, old, field);
}

void SimpleStrategy::validate(const WriteContext& context, const Json& object, Causes& causes) const {
  Report report(causes);
  if (rules_.validate) rules_.validate(object, report);
  if (rules_.validate_create && context.operation == "CREATE") rules_.validate_create(object, report);
}

void SimpleStrategy::validate_update(const WriteContext&, const Json& object, const Json& old,
                                     Causes& causes) const {
  Report report(causes);
  for (const auto field : rules_.immutable) check_immutable(object, old, field, report);
  if (rules_.validate_update) rules_.validate_update(object, old, report);
}

void SimpleStrategy::validate_status_update(const Json& object, const Json& old, Causes& causes) const {
  Report report(causes);
  if (rules_.validate_status) rules_.validate_status(object, old, report);
}

std::vector<std::string> SimpleStrategy::reset_fields(const WriteContext& context) const {
  auto fields = Strategy::reset_fields(context);
  if (context.subresource == "status" && !rules_.status_changes_metadata) fields.emplace_back("metadata");
  return fields;
}

std::unique_ptr<Strategy> make_simple(Rules rules) {
  return std::make_unique<SimpleStrategy>(std::move(rules));
}

}  // namespace mk::apiserver
