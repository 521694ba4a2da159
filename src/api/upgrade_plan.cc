#include "mk/api/upgrade_plan.h"

namespace mk::api {

std::string upgrade_plan_id(const Object& plan) {
  return std::string(plan.uid()) + "/" + std::to_string(num(plan.json(), "metadata.generation"));
}

std::string upgrade_plan_refusal(const Object& plan) {
  if (plan.text_at("spec.url").starts_with("https://") || !plan.text_at("spec.publicKey").empty()) return "";
  return "spec.url is not https:// and there is no spec.publicKey, so anyone on the network path could "
         "replace "
         "the release; use https://, or sign the release and set spec.publicKey";
}

}  // namespace mk::api
