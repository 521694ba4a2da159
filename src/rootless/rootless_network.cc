#include "mk/rootless/rootless.h"

#include "mk/base/log.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/settings.h"
#include "port_publisher.h"
#include "private_mounts.h"

namespace mk::rootless {

void move_bind_address_to_host(instance::Options& options) {
  if (!instance::is_given(options, "bind-address")) return;
  if (instance::binds_one_address(options)) options.tls_san.push_back(options.bind_address);
  options.host_bind_address = std::exchange(options.bind_address, instance::Options().bind_address);
  if (options.host_bind_address != "127.0.0.1")
    Log("node").warn(
        "other machines reach the published ports from the node's own address, so NetworkPolicies and the "
        "address lists of Ingresses cannot tell them apart",
        "bind-address", options.host_bind_address);
}

RootlessNetwork::RootlessNetwork(instance::Process& process, client::Client& client,
                                 const std::string& bind_address)
    : clock_(*process.clock), thread_(process, "host-ports"), tasks_(process.loop.executor()) {
  thread_.thread.call([&] {
    publisher_ = std::make_unique<PortPublisher>(thread_.loop(), clock_, *thread_.random,
                                                 thread_.client(client), bind_address);
  });
}

RootlessNetwork::~RootlessNetwork() = default;

rt::Task<Result<void>> RootlessNetwork::start(int api_port) {
  tasks_.spawn("keep resolv.conf", keep_resolv_conf(clock_));
  return rt::run_on<Result<void>>(thread_.loop(), [this, api_port] { return publisher_->start(api_port); });
}

rt::Task<> RootlessNetwork::stop() {
  co_await tasks_.stop();
  co_await rt::run_on(thread_.loop(), [this] { return publisher_->stop(); });
}

}  // namespace mk::rootless
