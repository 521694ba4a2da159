#pragma once

#include "aggregation/aggregator.h"
#include "audit/auditor.h"
#include "auth/authenticator.h"
#include "auth/authorizer.h"
#include "front/join.h"
#include "front/node_proxy.h"
#include "front/paths.h"
#include "front/resource_handlers.h"
#include "front/server_paths.h"
#include "http/metrics.h"
#include "login/delegated_access.h"
#include "mk/base/metrics.h"
#include "resources/resource_table.h"

namespace mk::apiserver {

// Life of an HTTP request: who is it (authenticate, impersonate), what does it want (parse, negotiate), is
// it its turn (priority and fairness), may it (authorize), then the handler of the resource or path.
class Front {
 public:
  struct Parts {
    Authenticator& authenticator;
    Authorizer& authorizer;
    const ResourceTable& table;
    ResourceHandlers& resources;
    Paths& paths;
    Join& join;
    NodeProxy& nodes;
    ServerPaths& servers;
    Aggregator& aggregator;
    Metrics& metrics;
    Fairness& fairness;
    rt::Clock& clock;
    Auditor* auditor;  // nullptr: there is no audit log
    const DelegatedAccess& delegated;
    rt::Duration request_timeout{0};  // 0: none
    rt::BlockingPool* encoders = nullptr;
    std::string static_dir = {};
    const Servers* members = nullptr;  // nullptr: this server always serves
  };
  explicit Front(Parts parts) : parts_(std::move(parts)) {}

  rt::Task<> handle(std::shared_ptr<net::Exchange> exchange);
  // What comes to a component's own port: /metrics for who may read this server's, health for everybody.
  rt::Task<> handle_component(std::shared_ptr<net::Exchange> exchange, const MetricSet& component);

 private:
  struct Answered {
    Answered(std::shared_ptr<Metrics::Series> series_, rt::Task<> afterwards_, Metrics::Lasting lasting_)
        : series(std::move(series_)), afterwards(std::move(afterwards_)), lasting(std::move(lasting_)) {}
    std::shared_ptr<Metrics::Series> series;
    rt::Task<> afterwards;
    Metrics::Lasting lasting;
  };
  rt::Task<Answered> answer_whole(std::shared_ptr<net::Exchange> exchange);
  rt::Task<> answer(Call& call);
  rt::Task<> answer_in_turn(Call& call, Result<Accepted> accepted);
  rt::Task<Result<void>> identify(Call& call);
  Result<void> authorize(Call& call);
  rt::Task<Result<void>> appeal(Call& call);

  Parts parts_;
};

}  // namespace mk::apiserver
