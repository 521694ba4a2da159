#pragma once

#include <memory>

#include "audit/auditor.h"
#include "auth/authorizer.h"
#include "mk/client/client.h"
#include "resources/resource_table.h"
#include "verbs/verbs.h"

namespace mk::apiserver {

// What a client in this process speaks to.
struct LocalServer {
  const ResourceTable& table;
  Verbs& verbs;
  Authorizer& authorizer;
  Auditor* auditor;  // nullptr: there is no audit log
};

// The in-process transport: the same authorization, admission, validation and audit log as over HTTPS,
// without a socket and without JSON text; objects are the cache's own.
std::unique_ptr<client::Client> make_local_client(const LocalServer& server, UserInfo user);

// The name of an in-process user in managedFields. All controllers share one, which tools such as Argo CD
// know.
std::string field_manager_of(const UserInfo& user);

}  // namespace mk::apiserver
