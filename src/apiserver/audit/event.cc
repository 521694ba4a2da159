#include "audit/event.h"

#include "auth/reviews.h"

namespace mk::apiserver {

using api::Json;
using api::JsonObject;

namespace {

JsonObject object_reference(const Attributes& asked) {
  JsonObject out;
  const auto add = [&out](std::string_view field, const std::string& value) {
    if (!value.empty()) out[field] = api::text(value);
  };
  add("resource", asked.resource);
  add("namespace", asked.ns);
  add("name", asked.name);
  add("apiGroup", asked.group);
  add("apiVersion", asked.version);
  add("subresource", asked.subresource);
  return out;
}

void drop_managed_fields(Json& object) {
  api::erase(object, "metadata.managedFields");
  if (auto* fields = object.if_object();
      fields && fields->contains("items") && (*fields)["items"].is_array()) {
    for (auto& item : (*fields)["items"].get_array()) api::erase(item, "metadata.managedFields");
  }
}

}  // namespace

void note(const Decision& decision, AuditAnnotations& annotations) {
  annotations["authorization.k8s.io/decision"] = decision.allowed ? "allow" : "forbid";
  annotations["authorization.k8s.io/reason"] = decision.reason;
}

AuditEvent::AuditEvent(const AuditedRequest& request, const AuditRule& rule, rt::WallTime received)
    : rule_(rule),
      received_(rt::format_micro_time(received)),
      about_resource_(request.asked.resource_request),
      nameless_(request.asked.verb == "create" && request.asked.name.empty()) {
  head_["kind"] = "Event";
  head_["apiVersion"] = "audit.k8s.io/v1";
  head_["level"] = api::text(to_string(rule.level));
  head_["auditID"] = api::text(request.audit_id);
  head_["stage"] = "";
  head_["requestURI"] = api::text(request.uri);
  head_["verb"] = api::text(request.asked.verb);
  head_["user"] = user_json(request.asked.user);
  if (request.impersonated) head_["impersonatedUser"] = user_json(*request.impersonated);
  if (!request.impersonation_constraint.empty())
    head_["authenticationMetadata"] =
        api::JsonObject{{"impersonationConstraint", api::text(request.impersonation_constraint)}};
  head_["sourceIPs"] = request.source_addresses;
  if (!request.user_agent.empty()) head_["userAgent"] = api::text(request.user_agent);
  if (about_resource_) head_["objectRef"] = object_reference(request.asked);
}

bool AuditEvent::wants_sent() const {
  return about_resource_ && (nameless_ || rule_.level >= AuditLevel::kRequest);
}

void AuditEvent::set_sent(Json object) {
  if (const auto name = api::str(object, "metadata.name"); nameless_ && !name.empty())
    head_["objectRef"].as_object()["name"] = api::text(name);
  for (const std::string field : {"uid", "resourceVersion"})
    if (const auto value = api::str(object, "metadata." + field); !value.empty() && head_["verb"] != "patch")
      head_["objectRef"].as_object()[field] = api::text(value);
  if (rule_.level < AuditLevel::kRequest) return;
  if (rule_.omit_managed_fields) drop_managed_fields(object);
  tail_["requestObject"] = std::move(object);
}

void AuditEvent::set_status(int status) {
  JsonObject out;
  out["metadata"] = JsonObject();
  out["code"] = status;
  status_ = std::move(out);
}

bool AuditEvent::wants_answer(int status) const {
  return about_resource_ &&
         (rule_.level == AuditLevel::kRequestResponse || status >= 400 || head_.at("verb") == "delete");
}

void AuditEvent::set_answer(int status, Json object) {
  set_status(status);
  if (api::str(object, "kind") == "Status") {
    status_ = object;
    for (const auto* field : {"kind", "apiVersion"}) api::erase(status_, field);
    status_.as_object()["code"] = status;
  }
  if (rule_.level != AuditLevel::kRequestResponse) return;
  if (rule_.omit_managed_fields) drop_managed_fields(object);
  tail_["responseObject"] = std::move(object);
}

std::string AuditEvent::line(std::string_view stage, rt::WallTime now) const {
  JsonObject out = head_;
  out["stage"] = api::text(stage);
  if (!status_.is_null()) out["responseStatus"] = status_;
  for (const auto& field : tail_) out[field.key()] = field.value();
  out["requestReceivedTimestamp"] = api::text(received_);
  out["stageTimestamp"] = api::text(rt::format_micro_time(now));
  JsonObject notes;
  for (const auto& [key, value] : annotations) notes[key] = api::text(value);
  if (!notes.empty()) out["annotations"] = std::move(notes);
  return api::to_json(out) + "\n";
}

}  // namespace mk::apiserver
