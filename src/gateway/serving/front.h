#pragma once

#include <map>
#include <memory>
#include <string>

#include "mk/base/metrics.h"
#include "mk/net/forward.h"
#include "mk/net/udp_relay.h"
#include "mk/rt/group.h"
#include "serving/copies.h"
#include "steps/step.h"
#include "table/table.h"

namespace mk::gateway {

// Where a request goes.
struct Way {
  std::shared_ptr<const Table> table;  // which has the others
  const Route* route = nullptr;
  const Backend* backend = nullptr;
  Door door;
  std::shared_ptr<const net::Request> normalized = nullptr;  // without a body; nullptr: as it was sent
  bool has_flow = false;                            // the exchange's request is ready for the backend
  std::optional<std::size_t> first = std::nullopt;  // the endpoint of a session
  std::size_t attempts = 0;                         // 0: the default
};

class FilteredExchange;

rt::Task<> respond(std::shared_ptr<net::Exchange> exchange, net::Response response);

// Answers requests by the table: passes them on to a pod, and its answer back, both as they come.
class Front {
 public:
  Front(rt::Loop& loop, rt::Clock& clock)
      : clock_(clock), forwarder_(loop, clock), copying_(loop.executor()) {}

  void use(Table table);
  // Changes the table in place, so a request that waits may find its backend without endpoints.
  void set_endpoints(const std::vector<Backend>& updates);
  rt::Task<> answer(std::shared_ptr<net::Exchange> exchange, Door door);
  // For a connection that speaks no HTTP here, or is no one's; nullopt: it does.
  std::optional<net::Passage> choose_tunnel(const std::string& host, int port);
  std::optional<net::UdpTarget> choose_udp_target(int port);
  Problems& problems() { return context_.problems; }
  rt::Task<> stop();

 private:
  using ExchangePtr = std::shared_ptr<net::Exchange>;
  using CallPtr = std::shared_ptr<net::Call>;

  static Verdict refusal(const Way& way);
  const Backend* choose_backend(const Route& route);
  void note_failure(const Way& way, std::string_view cause);
  void note_success(const Way& way) { context_.problems.resolve(way.route->name, Problem::Kind::kBackend); }
  // Answers with 502 or 504, and notes the problem unless the client has gone.
  rt::Task<> fail(ExchangePtr exchange, const Way& way, const Error& error);
  rt::Task<> dispatch(ExchangePtr exchange, Way way);
  // These four are in front_steps.cc.
  void compile_steps(Table& table);
  rt::Task<> answer_with_flow(ExchangePtr exchange, Way way);
  void record(FilteredExchange& exchange, const Options& options, rt::Duration took);
  net::Response metrics_for(const net::Exchange& exchange) const;

  rt::Task<> pass(ExchangePtr exchange, Way way);
  rt::Task<> pass_in_time(ExchangePtr exchange, Way way);
  // These four are no coroutines, and are done with their arguments when they return.
  CallPtr open_now(const net::Exchange& exchange, const Way& way, std::size_t turn);
  rt::Task<Result<CallPtr>> open(const net::Exchange& exchange, const Way& way, std::size_t turn);
  static rt::Task<Result<void>> hear(const ExchangePtr& exchange, const CallPtr& call);
  rt::Task<std::size_t> pass_with_body(const ExchangePtr& exchange, const CallPtr& call, const Way& way,
                                       Copies copies);
  rt::Task<> answer_beside_body(ExchangePtr exchange, CallPtr call, Way way);
  rt::Task<> send_body(ExchangePtr exchange, CallPtr call, Copies copies);
  // This and the two functions that choose a tunnel and a UDP target are in front_tunnels.cc.
  rt::Task<> pass_whole(std::unique_ptr<net::RawStream> client, Way way);
  Copies copy(const net::Exchange& exchange, const Way& way);

  rt::Clock& clock_;
  net::Forwarder forwarder_;
  StepContext context_{clock_, forwarder_};
  std::map<std::string, std::shared_ptr<const Step>> steps_;  // by a digest of the description
  MetricSet metrics_;
  std::shared_ptr<Table> table_ = std::make_shared<Table>();
  std::map<EndpointSource, std::vector<Backend*>> backends_;  // in `table_`
  std::uint32_t turn_ = 0, copy_turn_ = 0;
  rt::Group copying_;
};

}  // namespace mk::gateway
