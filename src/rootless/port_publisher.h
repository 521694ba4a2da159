#pragma once

#include <map>
#include <memory>
#include <string>

#include "mk/base/problems.h"
#include "mk/client/event_recorder.h"
#include "mk/client/informer.h"
#include "mk/net/datagram.h"
#include "mk/net/forward.h"
#include "mk/net/udp_relay.h"
#include "mk/rt/fd.h"
#include "published_ports.h"

namespace mk::rootless {

// Relays ports of the host to the API and the Services of a rootless node. Each Service gets an event for
// each port, with the host's address or the reason why it has none.
class PortPublisher {
 public:
  static constexpr std::size_t kPortsMax = 1000;

  PortPublisher(rt::Loop& loop, rt::Clock& clock, rt::Random& random, client::Client& client,
                std::string bind_address);

  rt::Task<Result<void>> start(int api_port);  // fails if the host's port for the API is taken
  rt::Task<> stop();

 private:
  struct Relay {
    int host_port = 0;
    std::unique_ptr<net::TcpListener> tcp;
    std::unique_ptr<net::UdpRelay> udp;
    rt::Task<> stop() const { return tcp ? tcp->stop() : udp->stop(); }
  };

  rt::Task<Result<Relay>> open(PublishedPort port);
  rt::Task<> pass_connection(std::shared_ptr<net::RawStream> client, std::string target);
  rt::Task<> follow_services();
  rt::Task<> reconcile();

  rt::Loop& loop_;
  rt::Clock& clock_;
  const std::string bind_address_;
  rt::AsyncFd launcher_;
  net::Forwarder forwarder_;
  client::Informer services_;
  std::vector<Relay> api_relays_;
  std::map<PublishedPort, Relay> relays_;
  std::map<PublishedPort, std::string> failures_;  // of the last pass, which has reported them
  bool is_dirty_ = false;
  rt::Event changed_;
  ProblemReporter problems_;
  rt::Group tasks_;
  client::EventRecorder events_;
};

}  // namespace mk::rootless
