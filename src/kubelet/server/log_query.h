#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/net/http.h"

namespace mk::kubelet {

// What /logs/?query= asks for: one file, or the logs of services.
struct LogQuery {
  std::string file;  // below the machine's log directory
  std::vector<std::string> services;
  std::vector<std::string> filters;  // arguments of journalctl

  // kBadRequest: a parameter is malformed. kNotAcceptable: it is out of range, or excludes another.
  static Result<LogQuery> parse(const net::Query& query);
};

}  // namespace mk::kubelet
