#include "annotation_events.h"

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/gateway/annotations.h"

namespace mk::gateway {
namespace {

constexpr const char* kNotServed = "ProtectionNotEnforced";

std::string not_served_message(const std::vector<std::string>& names) {
  return "This Ingress is not served (403), because mk's gateway cannot enforce " + join(names, ", ") +
         ". Use an Ingress controller that can, or serve the Ingress without this protection: list each name "
         "in the annotation " +
         kIgnoreAnnotations + ", separated by commas";
}

std::string ignored_message(const std::vector<std::string>& names) {
  return "mk's gateway ignores " + join(names, ", ") +
         ". Use an HTTPRoute or another Ingress controller for these features, or list each name in the "
         "annotation " +
         kIgnoreAnnotations + " to end this warning";
}

}  // namespace

void AnnotationEvents::report(const std::vector<api::Object>& ingresses) {
  std::set<std::string> current;
  for (const api::Object& ingress : ingresses) {
    const ForeignAnnotations found = foreign_annotations(ingress.json());
    const bool is_served = found.protective.empty();
    if (is_served && found.other.empty()) continue;
    const std::string message =
        is_served ? ignored_message(found.other) : not_served_message(found.protective);
    const auto entry = current.insert(std::string(ingress.text_at("metadata.uid")) + message).first;
    if (reported_.contains(*entry)) continue;
    recorder_.warning(ingress, is_served ? "AnnotationIgnored" : kNotServed, message);
    if (!is_served)
      Log("gateway").warn("an Ingress is not served", "ingress", ingress.key().str(), "why", message);
  }
  reported_ = std::move(current);
}

void AnnotationEvents::repeat(const std::vector<api::Object>& ingresses) {
  for (const api::Object& ingress : ingresses) {
    const auto names = foreign_annotations(ingress.json()).protective;
    if (!names.empty()) recorder_.warning(ingress, kNotServed, not_served_message(names));
  }
}

}  // namespace mk::gateway
