#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/net/server.h"
#include "mk/rt/task.h"

// What administrators ask of the process behind the API, below /mk/v1/NAME (authorized as nonResourceURLs).
namespace mk::apiserver {

struct OperationCall {
  std::string method, rest;  // "POST"; what follows NAME/ in the path
  api::Json body;            // null: none, or application/octet-stream
  std::string user = {};
  std::vector<std::string> groups = {};
  std::shared_ptr<net::Exchange> exchange = {};  // An operation that answers through it returns null.
  std::map<std::string, std::vector<std::string>> extra =
      {};  // of the user, by which a webhook may restrict it
};
using Operation = std::function<rt::Task<Result<api::Json>>(OperationCall call)>;
using Operations = std::map<std::string, Operation>;  // by NAME

}  // namespace mk::apiserver
