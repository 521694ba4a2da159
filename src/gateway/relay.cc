#include <algorithm>

#include "mk/api/resource.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/gateway/gateway.h"
#include "mk/rt/backoff.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "serving/front_process.h"
#include "table/table.h"

namespace mk::gateway {
namespace {

constexpr Log kLog("gateway");
constexpr rt::Duration kFirstRelayRetry = std::chrono::seconds(1), kLastRelayRetry = std::chrono::minutes(1);

void add_relayed_port(const api::GatewayPort& port, const std::vector<const api::GatewayEndpoint*>& gateways,
                      Table& table) {
  const int door = port.name == "web" ? kHttpPort
                   : port.name == "websecure"
                       ? kHttpsPort
                       : port_in(port.is_udp ? kUdpEntryPoints : kTcpEntryPoints, port.wanted);
  std::vector<std::string> endpoints;
  for (const auto* gateway : gateways)
    for (const api::GatewayPort& each : gateway->ports)
      if (const auto& bridge = gateway->bridge;
          bridge && each.name == port.name && each.is_udp == port.is_udp)
        endpoints.push_back(endpoint_text(bridge->str(), each.port));
  table.bindings.push_back({{door, door == kHttpsPort}, "", port.wanted});
  if (port.is_closed) table.bindings.back().only_for.emplace();
  Route& tunnel = table.tunnels.emplace_back();
  tunnel.ports = {door};
  Backend& backend = tunnel.backends.emplace_back();
  backend.endpoints = std::move(endpoints);
  backend.proxy_protocol = 1;
}

// The table has no bindings if the relay has no gateway to pass connections to.
Table relay_table(const api::GatewayView& view, const GatewayOptions& options) {
  std::vector<const api::GatewayEndpoint*> ready, others;
  for (const auto& each : view.endpoints)
    if (each.node != options.node_name && each.bridge && !view.listeners.empty() &&
        each.bridge->family() == view.listeners.front().family())
      (each.ready ? ready : others).push_back(&each);
  const auto& gateways = ready.empty() ? others : ready;  // a gateway's process outlives its kubelet
  Table table;
  if (gateways.empty()) return table;
  table.sources = sources_in(options.cluster_ranges, view.listeners);
  table.options.read_proxy_protocol(gateways.front()->proxy_protocol);
  std::set<std::string> names;  // a gateway of an earlier release has no entry points
  for (const auto* gateway : gateways)
    for (const api::GatewayPort& each : gateway->ports)
      if (names.insert(each.name).second) add_relayed_port(each, gateways, table);
  return table;
}

class Relay final : public Gateway {
 public:
  Relay(rt::Loop& loop, rt::Clock& clock, client::Client& client, GatewayOptions options)
      : clock_(clock),
        client_(client),
        options_(std::move(options)),
        front_(loop, clock, options_),
        group_(loop.executor()) {}

  void start() override { group_.spawn("gateway relay", run()); }
  rt::Task<> stop() override { return group_.stop(); }
  void bind_again() override {
    if (table_.bindings.empty()) return;  // before the first view, a survivor must keep serving
    changed_ = true;
    news_.notify_all();
  }
  bool serves_web() const override {
    return front_.is_running() && !(missing_.contains(kHttpPort) && missing_.contains(kHttpsPort));
  }
  void see(const api::GatewayView& view) override {
    for (const auto& each : view.endpoints)
      if (each.node == options_.node_name) group_.spawn("withdraw the gateway", withdraw(each.slice));
    table_ = relay_table(view, options_);
    changed_ = true;
    news_.notify_all();
  }

 private:
  rt::Task<> withdraw(std::string slice) {
    const auto removed = co_await client_.remove(
        api::resources::kEndpointSlices, api::Key(api::kGatewayNamespace, slice), client::DeleteOptions());
    if (!removed.ok() && !removed.error().is(Reason::kNotFound))
      kLog.warn("this node runs no gateway, but cannot delete its EndpointSlice in kube-system; delete it",
                "name", slice, "error", removed.error().message());
  }

  rt::Task<> wait_for_change() {
    while (!changed_) co_await news_.wait();
  }

  rt::Task<> wait_for_change_or_ports() {
    if (missing_.empty()) co_return co_await wait_for_change();
    co_await rt::race(wait_for_change(), clock_.sleep_for(kLastRelayRetry));
  }

  void bind(std::vector<Binding>& bindings) {
    front_.bind(bindings);
    const std::set<int> before = std::exchange(missing_, {});
    for (const Binding& each : bindings) {
      if (each.port != 0) continue;
      missing_.insert(each.door.port);
      if (!before.contains(each.door.port))
        kLog.error(
            "this node cannot relay connections to the gateways, will retry; --gateway off disables the "
            "relay",
            "port", each.wanted, "why", each.error);
    }
  }

  rt::Task<Result<void>> serve_until_change() {
    changed_ = false;
    Table table = table_;
    if (table.bindings.empty()) {
      relaying_.end();
      co_await front_.stop();
      co_await wait_for_change();
      co_return ok();
    }
    if (!front_.is_running()) MK_CO_TRY(co_await front_.start());
    bind(table.bindings);
    MK_CO_TRY(co_await front_.tell(FrontMessage::kTable, write_table(table)));
    retry_.reset();
    relaying_.end();
    if (!std::exchange(has_sent_table_, true))
      group_.spawn("relay predecessors", front_.retire_predecessors());
    if (co_await rt::race(wait_for_change_or_ports(), front_.wait()) == 0) co_return ok();
    co_return Error(Reason::kInternalError, "the relay's process exited");
  }

  rt::Task<> run() {
    co_await front_.take_over();
    co_await wait_for_change();
    for (;;) {
      const auto served = co_await serve_until_change();
      co_await rt::yield();  // throws if mk is stopping, which must not kill the process
      if (served.ok()) continue;
      relaying_.record(served);
      front_.kill();
      co_await clock_.sleep_for(retry_.next());
    }
  }

  rt::Clock& clock_;
  client::Client& client_;
  const GatewayOptions options_;
  FrontProcess front_;
  Table table_;
  std::set<int> missing_;  // the ports that could not be bound
  bool changed_ = false, has_sent_table_ = false;
  rt::Backoff retry_{kFirstRelayRetry, kLastRelayRetry};
  rt::Event news_;
  RetriedWork relaying_{"gateway", "GatewayFailed",
                        "cannot relay connections to the gateways (--gateway off disables the relay)"};
  rt::Group group_;
};

}  // namespace

std::unique_ptr<Gateway> make_relay(rt::Loop& loop, rt::Clock& clock, client::Client& client,
                                    GatewayOptions options) {
  return std::make_unique<Relay>(loop, clock, client, std::move(options));
}

}  // namespace mk::gateway
