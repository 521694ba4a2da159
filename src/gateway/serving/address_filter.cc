#include "serving/address_filter.h"

#include <linux/filter.h>
#include <sys/socket.h>

#include "mk/base/sys_error.h"

namespace mk::gateway {
namespace {

using FilterProgram = std::vector<sock_filter>;
enum class PacketEnd : std::uint8_t { kSource, kDestination };

// A value that a packet must have. A negative offset is one of the kernel's SKF_ constants.
struct FilterTest {
  int offset = 0;
  std::uint32_t mask = 0, value = 0;
};

void accept_if(const std::vector<FilterTest>& tests, FilterProgram& out) {
  std::size_t left = tests.size();
  for (const FilterTest& each : tests) {
    out.push_back({BPF_LD | BPF_W | BPF_ABS, 0, 0, static_cast<std::uint32_t>(each.offset)});
    out.push_back({BPF_ALU | BPF_AND | BPF_K, 0, 0, each.mask});
    out.push_back({BPF_JMP | BPF_JEQ | BPF_K, 0, static_cast<std::uint8_t>(3 * --left + 1), each.value});
  }
  out.push_back({BPF_RET | BPF_K, 0, 0, UINT32_MAX});
}

void accept_range(const IpRange& range, PacketEnd end, FilterProgram& out) {
  const std::string_view bytes = range.address.bytes();
  const bool is_v4 = range.address.is_v4();
  const int start = (is_v4 ? 12 : 8) + (end == PacketEnd::kSource ? 0 : static_cast<int>(bytes.size()));
  std::vector<FilterTest> tests{{SKF_NET_OFF, 0xf0000000, is_v4 ? 0x40000000U : 0x60000000U}};
  for (int bit = 0; bit < range.prefix; bit += 32) {
    std::uint32_t word = 0;
    for (const char byte : bytes.substr(static_cast<std::size_t>(bit / 8), 4))
      word = word << 8U | static_cast<std::uint8_t>(byte);
    const std::uint32_t mask = UINT32_MAX << static_cast<unsigned>(std::max(bit + 32 - range.prefix, 0));
    tests.push_back({SKF_NET_OFF + start + bit / 8, mask, word & mask});
  }
  accept_if(tests, out);
}

constexpr sock_filter kDropPacket{BPF_RET | BPF_K, 0, 0, 0};

void accept_cluster(const std::vector<IpRange>& cluster, FilterProgram& out) {
  constexpr std::uint32_t kLoopbackIndex = 1;
  accept_if({{SKF_AD_OFF + SKF_AD_IFINDEX, UINT32_MAX, kLoopbackIndex}}, out);
  for (const IpRange& each : cluster) accept_range(each, PacketEnd::kSource, out);
}

// What the program has accepted so far must also pass the instructions that follow.
void require_also(FilterProgram& out) {
  out.push_back(kDropPacket);
  for (std::size_t i = 0; i < out.size(); ++i)
    if (out[i].code == kDropPacket.code && out[i].k != 0)
      out[i] = {BPF_JMP | BPF_JA, 0, 0, static_cast<std::uint32_t>(out.size() - i - 1)};
}

}  // namespace

Result<void> limit_addresses(const UniqueFd& socket, const IpSet& published,
                             const std::vector<IpRange>& cluster,
                             const std::optional<std::vector<IpRange>>& only_for) {
  if (published == IpSet::all() && !only_for) {
    const int unused = 0;
    ::setsockopt(socket.get(), SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused);  // it may have none
    return ok();
  }
  FilterProgram program;
  if (only_for) {
    accept_cluster(cluster, program);
    for (const IpRange& each : *only_for) accept_range(each, PacketEnd::kSource, program);
    require_also(program);
  }
  accept_cluster(cluster, program);
  for (const auto* ranges : {&published.ranges(), &cluster})
    for (const IpRange& each : *ranges) accept_range(each, PacketEnd::kDestination, program);
  program.push_back(kDropPacket);
  if (program.size() > BPF_MAXINSNS)
    return Error(Reason::kInvalid, "its socket would need too long a filter");
  const sock_fprog filter{static_cast<std::uint16_t>(program.size()), program.data()};
  if (::setsockopt(socket.get(), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) != 0)
    return sys_error("limit", "the socket to --publish-addresses");
  return ok();
}

}  // namespace mk::gateway
