#pragma once

#include <memory>
#include <optional>

#include "aggregation/aggregator.h"
#include "local_client/local_client.h"

namespace mk::apiserver {

// One user's in-process requests to aggregated API servers, with the authorization and the audit log of
// requests over HTTPS.
class AggregatedClient {
 public:
  AggregatedClient(const LocalServer& server, Aggregator& aggregator, rt::Clock& clock, const UserInfo& user);

  // `target` is a path with its query; nullopt: no APIService claims it.
  rt::Task<Result<std::optional<api::Json>>> get(std::string target);
  // Its lists and watches may have only the metadata of objects. A resource that no APIService claims gives
  // kServiceUnavailable, because its objects may still exist.
  client::Client& objects() { return *objects_; }

 private:
  Aggregator& aggregator_;
  const std::unique_ptr<net::HttpClient> whole_, metadata_;
  const std::unique_ptr<client::Client> objects_;
};

}  // namespace mk::apiserver
