#include "serving/port_binder.h"

#include <sys/socket.h>

#include "mk/api/gateway_service.h"
#include "mk/base/hash.h"
#include "mk/net/handover.h"
#include "mk/net/udp_relay.h"
#include "serving/address_filter.h"

namespace mk::gateway {

// A predecessor serves until the first table is ready, which takes a server.
void PortBinder::inherit(std::vector<UniqueFd> sockets) {
  inherited_ = std::move(sockets);
  for (const UniqueFd& socket : inherited_)
    if (!limit_addresses(socket, options_.published(), options_.cluster_ranges).ok()) evict_();
}

Result<UniqueFd> PortBinder::open(Key key) {
  const int type = key.second ? SOCK_DGRAM : SOCK_STREAM;
  if (const auto held = sockets_.find(key); held != sockets_.end())
    return std::move(sockets_.extract(held).mapped());
  if (UniqueFd passed = net::take_socket(inherited_, type, options_.bind_address, key.first)) return passed;
  // A socket on 0.0.0.0 excludes one on ::, and the other way round.
  while (net::take_socket(inherited_, type, options_.bind_address == "::" ? "0.0.0.0" : "::", key.first))
    evict_();
  auto bound = key.second ? net::bind_relay_socket(options_.bind_address, key.first)
                          : net::bind_tcp(loop_, options_.bind_address, key.first);
  if (bound.ok() || !bound.error().is(Reason::kConflict)) return bound;
  const std::string program = options_.program_with({key.first, key.second});
  return Error(Reason::kConflict, "another program has it" + (program.empty() ? "" : " (" + program + ")"));
}

Result<void> PortBinder::claim(int port, const Binding& binding, Sockets& claimed) {
  const Key key(port, binding.is_udp());
  if (claimed.contains(key)) return Error(Reason::kConflict, "the gateway uses it for something else");
  if (const std::string pod = options_.pod_with({key.first, key.second}); !pod.empty())
    return Error(Reason::kConflict, "the pod " + pod + " has it");
  MK_ASSIGN(UniqueFd socket, open(key));
  // The kernel limits the size of a filter. Without it, the process still refuses the clients of a closed
  // port.
  if (binding.only_for &&
      limit_addresses(socket, options_.published(), options_.cluster_ranges, binding.only_for).ok())
    closed_.insert(key);
  else
    MK_TRY(limit_addresses(socket, options_.published(), options_.cluster_ranges));
  claimed.emplace(key, std::move(socket));
  return ok();
}

// A spare port stays with its door, because clients of the Service would otherwise reach another one.
int PortBinder::claim_spare(const Binding& binding, Sockets& claimed) {
  constexpr int kAttempts = 64;
  const int door = binding.door.port;
  if (const auto before = spares_.find(door);
      before != spares_.end() && claim(before->second, binding, claimed).ok())
    return before->second;
  const auto first =
      is_web_port(door) ? door : static_cast<int>(hash64(std::to_string(door), 0) % api::kGatewaySparePorts);
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const Key key(api::kFirstGatewaySparePort + (first + attempt) % api::kGatewaySparePorts,
                  binding.is_udp());
    if (!sockets_.contains(key) && claim(key.first, binding, claimed).ok()) return key.first;
  }
  return 0;
}

void PortBinder::bind(std::vector<Binding>& bindings) {
  Sockets claimed;
  std::map<int, int> spares;
  closed_.clear();
  for (Binding& each : bindings) {
    if (each.wanted != 0) {
      const auto bound = claim(each.wanted, each, claimed);
      each.port = bound.ok() ? each.wanted : 0;
      each.error = bound.ok() ? "" : bound.error().message();
    }
    if (each.port != 0 || each.name.empty()) continue;
    each.port = claim_spare(each, claimed);
    if (each.port != 0) spares[each.door.port] = each.port;
    if (each.port == 0 && each.wanted == 0) each.error = "no spare port is free";
  }
  sockets_ = std::move(claimed);
  spares_ = std::move(spares);
  inherited_.clear();
  std::vector<SocketPort> ports;
  for (const Binding& each : bindings)
    if (each.port != 0)
      ports.push_back({each.port, each.is_udp(), closed_.contains({each.port, each.is_udp()})});
  options_.see_ports(std::move(ports));
}

void PortBinder::close() {
  sockets_.clear();
  inherited_.clear();
  options_.see_ports({});
}

std::vector<int> PortBinder::descriptors() const {
  std::vector<int> out;
  out.reserve(sockets_.size());
  for (const auto& [key, socket] : sockets_) out.push_back(socket.get());
  return out;
}

}  // namespace mk::gateway
