#pragma once

#include <algorithm>

#include "requests/request_info.h"

namespace mk::apiserver {

// A WebSocket starts with a GET, so "get" alone would let readers run programs: what starts with a POST over
// SPDY takes "create" over both.
inline bool creates_stream(const RequestInfo& info) {
  if (info.group.empty() && info.resource == "nodes" && info.subresource == "proxy" &&
      info.verb != "create") {
    // The kubelet sees the API server's certificate here, so it cannot check the user's verb itself.
    const std::string path = info.rest.substr(std::min(info.rest.find_first_not_of('/'), info.rest.size()));
    return path.starts_with("exec/") || path.starts_with("attach/") || path.starts_with("portForward/");
  }
  return info.group.empty() && info.resource == "pods" && info.verb != "create" &&
         (info.subresource == "exec" || info.subresource == "attach" || info.subresource == "portforward");
}

}  // namespace mk::apiserver
