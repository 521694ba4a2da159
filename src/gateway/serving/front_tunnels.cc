// The part of Front for connections and datagrams that are passed on whole.
#include <algorithm>

#include "serving/front.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kTunnelTries = 3;

// A header of the PROXY protocol. Of the client only the address is known, and of the gateway only the port.
std::string proxy_header(int version, const std::string& client, int port) {
  const auto source = IpAddress::parse(client.substr(0, client.find('%'))).value();
  if (version == 1)
    return (source.is_v4() ? "PROXY TCP4 " + source.str() + " 0.0.0.0 0 "
                           : "PROXY TCP6 " + source.str() + " :: 0 ") +
           std::to_string(port) + "\r\n";
  const std::size_t size = source.bytes().size();
  std::string out("\r\n\r\n\0\r\nQUIT\n\x21", 13);
  out += {source.is_v4() ? '\x11' : '\x21', '\0', static_cast<char>(2 * size + 4)};
  out.append(source.bytes()).append(size + 2, '\0');
  return out += {static_cast<char>(port >> 8), static_cast<char>(port & 0xff)};
}

}  // namespace

std::optional<net::Passage> Front::choose_tunnel(const std::string& host, int port) {
  Way way{table_, table_->find_tunnel(host, port), nullptr, {port, true}};
  if (way.route == nullptr && table_->speaks_http(host, port)) return std::nullopt;
  if (way.route != nullptr) way.backend = choose_backend(*way.route);
  const bool decrypted = way.route != nullptr && way.route->decrypted;
  auto serve = [this, way = std::move(way)](std::unique_ptr<net::RawStream> client) {
    return pass_whole(std::move(client), way);
  };
  return net::Passage{decrypted, std::move(serve)};
}

// It is closed where it leads to nobody.
rt::Task<> Front::pass_whole(std::unique_ptr<net::RawStream> client, Way way) {
  const auto* peer = dynamic_cast<const net::RemotePeer*>(client.get());
  const std::string address = peer == nullptr ? "" : peer->remote_address();
  if (!way.table->options.admits(way.door.port, address)) co_return;
  const auto admits = [&address](const std::vector<IpRange>& list) {
    return net::is_in_ranges(address, list);
  };
  if (way.backend == nullptr || way.backend->broken || way.route->forbidden ||
      !std::ranges::all_of(way.route->allowed_clients, admits))
    co_return;
  const auto& endpoints = way.backend->endpoints;
  const std::size_t first = turn_;
  std::string failure = "it has no ready endpoint";
  for (std::size_t i = 0; i < std::min(endpoints.size(), kTunnelTries); ++i) {
    net::Server server{endpoints[(first + i) % endpoints.size()]};
    if (way.route->decrypted) server.proof = way.backend->proof;
    auto pod = co_await forwarder_.connect(std::move(server));
    if (!pod.ok()) {
      failure = pod.error().message();
      continue;
    }
    if (const int version = way.backend->proxy_protocol; version != 0) {
      const auto sent = co_await (*pod)->write_all(proxy_header(version, address, number_of(way.door.port)));
      if (!sent.ok()) continue;
    }
    note_success(way);
    co_await net::join_streams(std::move(client), std::move(*pod));
    co_return;
  }
  note_failure(way, failure);
}

std::optional<net::UdpTarget> Front::choose_udp_target(int port) {
  // The client of a datagram is unknown here, so a limit refuses all.
  if (!table_->options.admits(port, "")) return std::nullopt;
  Way way{table_, table_->find_tunnel("", port), nullptr, {port, false}};
  if (way.route == nullptr || way.route->forbidden) return std::nullopt;
  way.backend = choose_backend(*way.route);
  if (way.backend == nullptr || way.backend->endpoints.empty()) {
    note_failure(way, "it has no ready endpoint");
    return std::nullopt;
  }
  note_success(way);
  const std::string& endpoint = way.backend->endpoints[turn_ % way.backend->endpoints.size()];
  const std::size_t brackets = endpoint.starts_with('[') ? 1 : 0;
  const std::string address = endpoint.substr(brackets, endpoint.rfind(':') - 2 * brackets);
  net::UdpTarget out{endpoint, std::nullopt};
  for (const IpRange& each : table_->sources)
    if (net::is_in_ranges(address, {each})) out.source = each.address;
  return out;
}

}  // namespace mk::gateway
