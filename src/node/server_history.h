#pragma once

#include <set>
#include <string>

#include "mk/apiserver/server.h"
#include "mk/history/report.h"

namespace mk::node {

// Answers history::kHistoryPath from the records of the nodes. Every user may ask, and gets what the rights
// to list pods, to read their logs and to use the proxy of nodes allow.
class ServerHistory {
 public:
  ServerHistory(rt::Clock& clock, apiserver::ApiServer& api, client::Client& admin)
      : clock_(clock), api_(api), admin_(admin) {}

  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call);

 private:
  rt::Task<Result<bool>> may(const apiserver::OperationCall& call, const char* verb, const char* resource,
                             const char* subresource, std::string ns);
  rt::Task<Result<history::Reader>> reader_of(const apiserver::OperationCall& call);
  rt::Task<Result<history::Entries>> ask_node(api::Object node, const history::Reader& reader);
  rt::Task<> add_node(api::Object node, const history::Reader& reader, std::size_t bytes_max,
                      history::Report& report);

  rt::Clock& clock_;
  apiserver::ApiServer& api_;
  client::Client& admin_;
  std::multiset<std::string> asking_;  // the user of each open request
};

}  // namespace mk::node
