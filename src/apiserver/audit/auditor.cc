#include "audit/auditor.h"

#include "audit/audited_exchange.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::apiserver {
namespace {

// As far as proxies in front tell them, the client first.
api::JsonArray source_addresses(const net::Exchange& exchange) {
  api::JsonArray out;
  const auto& headers = exchange.request().headers;
  for (const auto part : split(headers.get("X-Forwarded-For"), ',')) {
    if (const auto address = trim(part); !address.empty()) out.push_back(api::text(address));
  }
  const api::Json remote = api::text(exchange.remote_address());
  if (out.empty() || out.back() != remote) out.push_back(remote);
  return out;
}

}  // namespace

Result<std::unique_ptr<Auditor>> Auditor::open(const AuditOptions& options, rt::Executor executor,
                                               rt::Clock& clock) {
  if (options.log_path.empty() || (options.policy_file.empty() && options.default_policy.empty()))
    return Error(Reason::kInvalid, "--audit-log-path and --audit-policy-file must be set together");
  std::string text = options.default_policy;
  if (!options.policy_file.empty()) {
    MK_ASSIGN(text, read_file(options.policy_file));
  }
  auto policy = AuditPolicy::parse(text);
  if (!policy.ok()) return std::move(policy).error().wrap("--audit-policy-file " + options.policy_file);
  auto file = std::make_shared<AuditLogFile>(options);
  MK_TRY(file->open());
  return std::unique_ptr<Auditor>(
      new Auditor(std::move(policy).value(), std::move(file), std::move(executor), clock));
}

rt::Task<std::unique_ptr<AuditRecord>> Auditor::begin(AuditedRequest request) {
  const AuditRule* rule = policy_.rule_for(request.asked);
  if (rule == nullptr) co_return nullptr;
  co_await log_.room();
  co_return std::make_unique<AuditRecord>(request, *rule, log_, clock_);
}

rt::Task<> Auditor::follow(Call& call) {
  const net::Request& sent = call.exchange->request();
  AuditedRequest request;
  request.asked = attributes_of(call.info, call.user);
  if (call.impersonator) request.impersonated = std::exchange(request.asked.user, *call.impersonator);
  request.impersonation_constraint = call.impersonation_constraint;
  request.audit_id = call.audit_id;
  request.uri = sent.target;
  request.user_agent = sent.headers.get("User-Agent");
  request.source_addresses = source_addresses(*call.exchange);
  auto record = co_await begin(std::move(request));
  if (!record) co_return;
  call.annotations = &record->event.annotations;
  call.audits_response = record->whole_answer();
  call.exchange = make_audited_exchange(std::move(call.exchange), std::move(record), call.info.verb,
                                        Fairness::is_long_running(call.info));
}

}  // namespace mk::apiserver
