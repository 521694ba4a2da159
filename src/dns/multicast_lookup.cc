#include <poll.h>

#include <algorithm>
#include <chrono>

#include "message.h"
#include "mk/dns/dns.h"
#include "multicast_links.h"

// One-shot queries (RFC 6762, section 5.1), which responders answer by unicast.
namespace mk::dns {
namespace {

struct LinkQuery {
  MulticastLink link;
  IpFamily family;
  UniqueFd socket;
};

void send_link_queries(const LinkQuery& query, const Name& name, std::uint16_t id) {
  const SocketAddress group = SocketAddress::of_group(query.family, query.link.index);
  for (const std::uint16_t type : {kA, kAaaa}) {
    Message message;
    message.id = id;
    message.questions = {{name, type, kClassIn}};
    const std::string packet = encode(message, kMulticastPacketMax);
    ::sendto(query.socket.get(), packet.data(), packet.size(), 0, group.raw(), group.size);
  }
}

// A link-local address is left out, because a URL cannot name its link.
void read_link_answer(const LinkQuery& query, const Name& name, std::uint16_t id,
                      std::vector<IpAddress>& out) {
  constexpr std::size_t kAddressesMax = 16;
  std::string packet(kMulticastPacketMax, '\0');
  SocketAddress from;
  const ssize_t size =
      ::recvfrom(query.socket.get(), packet.data(), packet.size(), 0, from.raw(), &from.size);
  if (size < 0 || from.port() != kMulticastDnsPort ||
      !query.link.reaches(from.address().value_or(IpAddress())))
    return;
  const auto message = decode(std::string_view(packet).substr(0, static_cast<std::size_t>(size)));
  if (!message.ok() || !message->response || message->id != id) return;
  for (const Record& each : message->answers) {
    const auto address =
        each.type == kA || each.type == kAaaa ? IpAddress::from_bytes(each.rdata) : std::nullopt;
    if (address && address->names_one_machine() && name_to_text(each.name) == name_to_text(name) &&
        std::ranges::count(out, *address) == 0 && out.size() < kAddressesMax)
      out.push_back(*address);
  }
}

}  // namespace

std::vector<IpAddress> look_up_on_links(const std::string& host) {
  using Clock = std::chrono::steady_clock;
  using std::chrono::milliseconds;
  constexpr int kAttempts = 3;
  const auto name = name_from_text(host);
  std::vector<LinkQuery> queries;
  std::vector<pollfd> polled;
  for (const MulticastLink& link : multicast_links(netlink::network_devices(), {}))
    for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6})
      if (auto socket = open_query_socket(link, family); socket.ok() && link.has(family)) {
        polled.push_back({socket->get(), POLLIN, 0});
        queries.push_back({link, family, std::move(*socket)});
      }
  const auto id = static_cast<std::uint16_t>(rt::make_random()->next());
  std::vector<IpAddress> out;
  for (int attempt = 0; name && !queries.empty() && out.empty() && attempt < kAttempts; ++attempt) {
    for (const LinkQuery& each : queries) send_link_queries(each, *name, id);
    for (Clock::time_point end = Clock::now() + milliseconds(1000); Clock::now() < end;) {
      const auto left = std::chrono::ceil<milliseconds>(end - Clock::now());
      ::poll(polled.data(), polled.size(), static_cast<int>(std::max(left, milliseconds(0)).count()));
      for (std::size_t i = 0; i < queries.size(); ++i)
        if (polled[i].revents != 0) read_link_answer(queries[i], *name, id, out);
      // The answer for the other family follows at once, if there is one.
      if (!out.empty()) end = std::min(end, Clock::now() + milliseconds(100));
    }
  }
  std::ranges::stable_partition(out, &IpAddress::is_v4);
  return out;
}

}  // namespace mk::dns
