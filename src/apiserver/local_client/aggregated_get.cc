#include "local_client/aggregated_get.h"

#include "front/routes.h"
#include "local_client/audit_trail.h"

namespace mk::apiserver {

rt::Task<Result<std::optional<api::Json>>> aggregated_get(LocalServer server, Aggregator& aggregator,
                                                          UserInfo user, std::string target) {
  const RequestInfo info = parse_request("GET", target);
  if (!aggregator.handles(info)) co_return std::optional<api::Json>();
  MK_CO_TRY(check_forwarded_route(info));
  std::unique_ptr<AuditRecord> record;
  if (server.auditor != nullptr) {
    AuditedRequest request = local_request(info, user, info.query.empty() ? "" : "?" + info.query,
                                           user.name.substr(user.name.rfind(':') + 1));
    record = co_await server.auditor->begin(std::move(request));
  }
  const Attributes asked = attributes_of(info, user);
  const Decision decision = server.authorizer.authorize(asked);
  if (record) note(decision, record->event.annotations);
  Result<api::Json> answer = api::Json();
  if (decision.allowed) {
    answer = co_await aggregator.get(info, user);
  } else {
    answer = forbidden_error(asked, decision);
  }
  if (!answer.ok()) {
    if (record) tell_error(*record, answer.error());
    co_return std::move(answer).error();
  }
  if (record) record->event.set_status(200);
  co_return std::optional<api::Json>(std::move(answer).value());
}

}  // namespace mk::apiserver
