#pragma once

#include <optional>

#include "audit/policy.h"
#include "auth/authorizer.h"
#include "mk/api/json.h"
#include "mk/rt/clock.h"
#include "requests/context.h"

namespace mk::apiserver {

// What is known of a request when it comes.
struct AuditedRequest {
  Attributes asked;                      // its user: who is there, even if it speaks as somebody else
  std::optional<UserInfo> impersonated;  // as whom
  std::string impersonation_constraint;
  std::string audit_id, uri, user_agent;
  api::JsonArray source_addresses;
};

// How it was authorized is among a request's annotations.
void note(const Decision& decision, AuditAnnotations& annotations);

// One request as the audit log tells it: an audit.k8s.io/v1 Event for each of its stages.
class AuditEvent {
 public:
  AuditEvent(const AuditedRequest& request, const AuditRule& rule, rt::WallTime received);

  // Objects are only asked for where something of them is told.
  bool wants_sent() const;
  void set_sent(api::Json object);
  bool wants_answer(int status) const;
  void set_answer(int status, api::Json object);
  void set_status(int status);

  std::string line(std::string_view stage, rt::WallTime now) const;

  AuditAnnotations annotations;

 private:
  const AuditRule& rule_;
  const std::string received_;
  bool about_resource_, nameless_;  // nameless: what is created has its name in it alone
  api::JsonObject head_, tail_;     // fields before and behind the answer's status
  api::Json status_;                // null: not answered yet
};

}  // namespace mk::apiserver
