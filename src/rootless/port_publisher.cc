#include "port_publisher.h"

#include <fmt/format.h>

#include "launcher_socket.h"
#include "mk/api/resource.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/rt/all.h"

namespace mk::rootless {
namespace {

constexpr std::size_t kReportedFailuresMax = 25;
constexpr auto kPublishRetry = std::chrono::seconds(5);
constexpr auto kPublishBurst = std::chrono::milliseconds(100);  // a pass reads all Services

// A client may end its direction and read on. A failure ends both directions.
rt::Task<> copy_stream(std::shared_ptr<net::RawStream> from, std::shared_ptr<net::RawStream> to) {
  for (;;) {
    auto data = co_await from->read_some(64 << 10);
    if (data.ok() && data->empty()) co_return to->close_write();
    if (!data.ok()) break;
    if (!(co_await to->write_all(std::move(data).value())).ok())
      co_return;  // the other direction reads the rest
  }
  co_await to->flush();
  to->close();
}

}  // namespace

PortPublisher::PortPublisher(rt::Loop& loop, rt::Clock& clock, rt::Random& random, client::Client& client,
                             std::string bind_address)
    : loop_(loop),
      clock_(clock),
      bind_address_(std::move(bind_address)),
      launcher_(loop.executor(), kLauncherSocket),
      forwarder_(loop, clock),
      services_(client, clock, random, api::resources::kServices, "", {}),
      tasks_(loop.executor()),
      events_(client, clock, tasks_, "rootless-ports", "") {
  services_.on_change([this](const api::Object&, const api::Object&) {
    is_dirty_ = true;
    changed_.notify_all();
  });
}

rt::Task<Result<void>> PortPublisher::start(int api_port) {
  for (const std::string& address : host_addresses(bind_address_)) {
    const PublishedPort port{"TCP", api_port, "127.0.0.1", address};
    auto relay = co_await open(port);
    if (!relay.ok())
      co_return Error(Reason::kConflict,
                      relay.error().message() + "; --https-listen-port selects another port");
    api_relays_.push_back(std::move(relay).value());
    if (api_relays_.back().host_port != api_port)
      co_return Error(Failure::kBadSetting, fmt::format("--https-listen-port {} needs root", api_port));
  }
  services_.start(tasks_);
  tasks_.spawn("publish ports", follow_services());
  co_return ok();
}

rt::Task<> PortPublisher::stop() {
  co_await tasks_.stop();
  for (const Relay& relay : api_relays_) co_await relay.stop();
  for (const auto& [port, relay] : relays_) co_await relay.stop();
  co_await forwarder_.stop();
}

rt::Task<Result<PortPublisher::Relay>> PortPublisher::open(PublishedPort port) {
  if (port.protocol == "SCTP") co_return Error(Reason::kInvalid, "only TCP and UDP can be published");
  if (relays_.size() >= kPortsMax)
    co_return Error(Reason::kForbidden, fmt::format("the limit of {} published ports is reached", kPortsMax));
  const bool is_udp = port.protocol == "UDP";
  MK_CO_ASSIGN(HostSocket bound,
               co_await request_host_socket(launcher_, is_udp, port.host_address, port.port));
  const std::string target = endpoint_text(port.target, port.port);
  Relay out;
  out.host_port = bound.port;
  if (is_udp) {
    out.udp = net::relay_udp(loop_, clock_, std::move(bound.socket), [target] {
      return net::UdpTarget{target, std::nullopt};
    });
    co_return out;
  }
  auto pass = [this, target](std::shared_ptr<net::RawStream> client, const net::Peer&) {
    return pass_connection(std::move(client), target);
  };
  MK_CO_ASSIGN(out.tcp, net::adopt_tcp(loop_, std::move(bound.socket), std::move(pass)));
  co_return out;
}

rt::Task<> PortPublisher::pass_connection(std::shared_ptr<net::RawStream> client, std::string target) {
  auto connected = co_await forwarder_.connect(net::Server{std::move(target)});
  if (!connected.ok()) co_return;  // the client sees its connection closed
  const std::shared_ptr<net::RawStream> backend = std::move(connected).value();
  std::vector<rt::Task<>> directions;
  directions.push_back(copy_stream(client, backend));
  directions.push_back(copy_stream(backend, client));
  co_await rt::all(std::move(directions));
}

rt::Task<> PortPublisher::follow_services() {
  co_await services_.wait_synced();
  for (;;) {
    is_dirty_ = false;
    co_await reconcile();
    co_await clock_.sleep_for(kPublishBurst);
    if (is_dirty_) continue;
    if (failures_.empty())
      co_await changed_.wait();
    else
      co_await rt::race(changed_.wait(), clock_.sleep_for(kPublishRetry));
  }
}

rt::Task<> PortPublisher::reconcile() {
  std::map<PublishedPort, api::Object> wanted;
  for (const api::Object& service : services_.all())
    for (PublishedPort& port : published_ports(service, bind_address_))
      wanted.emplace(std::move(port), service);
  for (auto each = relays_.begin(); each != relays_.end();) {
    if (wanted.contains(each->first)) {
      ++each;
      continue;
    }
    co_await each->second.stop();
    each = relays_.erase(each);
  }
  auto reported = std::exchange(failures_, {});
  std::string first_failure;
  for (const auto& [port, service] : wanted) {
    if (relays_.contains(port)) continue;
    auto relay = co_await open(port);
    const std::string name =
        fmt::format("port {}/{} of Service {}", port.port, port.protocol, service.key().str());
    if (relay.ok()) {
      const std::string host = endpoint_text(port.host_address, relay->host_port);
      relays_.emplace(port, std::move(relay).value());
      Log("node").info("published a port on the host", "service", service.key().str(), "port", port.port,
                       "protocol", port.protocol, "host", host);
      events_.normal(service, "PortPublished", fmt::format("{} is published on the host at {}", name, host));
      continue;
    }
    const std::string& text = failures_[port] =
        name + " is not published on the host: " + relay.error().message();
    if (first_failure.empty()) first_failure = text;
    if (text == reported[port] || failures_.size() > kReportedFailuresMax) continue;
    Log("node").warn("cannot publish a port, will retry", "why", text);
    events_.warning(service, "PortNotPublished", text);
  }
  if (first_failure.empty())
    problems_.resolve("");
  else
    problems_.report("", {"", "PortNotPublished", first_failure,
                          Advice::next_step(AdviceStep::on_cluster(
                              "mk kubectl get events -A --field-selector reason=PortNotPublished"))});
}

}  // namespace mk::rootless
