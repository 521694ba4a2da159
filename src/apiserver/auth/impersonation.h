#pragma once

#include <optional>

#include "auth/authorizer.h"
#include "mk/net/http.h"
#include "requests/request_info.h"

namespace mk::apiserver {

struct Impersonation {
  UserInfo user;
  std::string constraint;  // the verb that allowed it, such as "impersonate:user-info"; "" for "impersonate"
};

// The user that Impersonate-User, -Group, -Uid and -Extra-<key> ask to be, if they are there. `requester`
// needs a right for each part: the verb "impersonate", or "impersonate:MODE" together with
// "impersonate-on:MODE:VERB" for the request. kForbidden names a missing right. kBadRequest: parts without a
// user.
Result<std::optional<Impersonation>> impersonate(const UserInfo& requester, const RequestInfo& request,
                                                 const net::Headers& headers, Authorizer& authorizer);

}  // namespace mk::apiserver
