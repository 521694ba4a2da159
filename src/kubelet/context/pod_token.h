#pragma once

#include <string>

#include "context/context.h"

namespace mk::kubelet {

struct PodToken {
  PodToken(std::string_view value_, std::string_view expires_, std::int64_t seconds_)
      : value(value_), expires(expires_), seconds(seconds_) {}
  std::string value, expires;  // the latter as the API writes times
  std::int64_t seconds;        // the lifetime that the API has granted
};

// A token of the pod's service account, good only as long as the pod is there. `audience` "": the API
// server's.
rt::Task<Result<PodToken>> request_pod_token(Context& context, api::Object pod, std::string audience,
                                             std::int64_t seconds);

}  // namespace mk::kubelet
