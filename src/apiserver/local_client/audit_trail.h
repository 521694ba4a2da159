#pragma once

#include "audit/auditor.h"
#include "verbs/request.h"

// What the audit log tells of requests that did not come over HTTP.
namespace mk::apiserver {

// `query`: "?dryRun=All", as it would have been in a URL.
AuditedRequest local_request(const RequestInfo& info, const UserInfo& user, const std::string& query);

void tell_answer(AuditRecord& record, const ResourceRequest& request, const Result<ResourceReply>& reply);
void tell_error(AuditRecord& record, const Error& error);

}  // namespace mk::apiserver
