#include "drbd_netlink.h"

#include <fmt/core.h>
#include <linux/genetlink.h>
#include <netinet/in.h>

#include <map>

#include "mk/base/ids.h"
#include "mk/netlink/netlink.h"

namespace mk::mirror {
namespace {

// These numbers are those of the kernel's drbd.h and drbd_genl.h, which it does not install.
enum Command : std::uint8_t { kGetStatus = 2, kConnect = 10, kChangeNetOptions = 29 };
enum Group { kReply = 1, kContext = 2, kDiskConf = 3, kNetConf = 5, kStateInfo = 8 };
enum ReplyField { kInfoText = 1 };
enum ContextField { kResourceName = 2, kOwnAddress = 3, kPeerAddress = 4 };
enum DiskField { kDataDevice = 1, kMetadataDevice = 2 };
enum NetField {
  kSecret = 1,
  kHmac = 2,
  kVerifyAlg = 4,
  kProtocol = 6,
  kConnectInterval,
  kTimeout,
  kPingInterval,
  kPingTimeout
};
enum StateField {
  kState = 2,
  kCapacity = 3,
  kBitsOutOfSync = 10,
  kBitsToSync = 11,
  kSectorsRead = 17,
  kSectorsWritten
};
constexpr int kStateChanged = 1, kNoError = 101, kMinorInvalid = 127;
constexpr int kTypeMask = 0x3fff;
constexpr std::int64_t kSectorBytes = 512, kBitBytes = 4096;
constexpr char kRevokedPrefix[] = "revoked-";  // The secret of two copies has only hexadecimal digits.

struct Header {
  genlmsghdr generic;
  std::uint32_t minor;
  std::int32_t code;  // of an answer
};

struct Answer {
  int code = kMinorInvalid;
  std::map<std::pair<int, int>, std::string> fields;  // by group and field

  std::string bytes(Group group, int field) const {
    const auto found = fields.find({group, field});
    return found == fields.end() ? "" : found->second;
  }
  std::string text(Group group, int field) const {
    const std::string all = bytes(group, field);
    return all.substr(0, all.find('\0'));
  }
  template <class T>
  T value(Group group, int field) const {
    T out{};
    bytes(group, field).copy(reinterpret_cast<char*>(&out), sizeof out);
    return out;
  }
  Error error(std::string_view what) const {
    return Error(Reason::kInternalError,
                 fmt::format("{}: DRBD error {} {}", what, code, text(kReply, kInfoText)));
  }
};

template <class Fill>
Result<Answer> ask_drbd(Command command, int minor, Fill fill) {
  MK_ASSIGN(auto socket, netlink::NetlinkSocket::open(NETLINK_GENERIC));
  const int family = socket.generic_family("drbd");
  if (family == 0) return Answer();
  netlink::NetlinkMessage message(family, 0);
  message.body(Header{{command, 1, 0}, static_cast<std::uint32_t>(minor), 0});
  fill(message);
  std::vector<std::string> answers;
  if (const int code = socket.transact(message, &answers); code != 0 || answers.empty())
    return Error(Reason::kInternalError, std::string("ask DRBD: ") + std::strerror(code));
  Answer out;
  out.code =
      netlink::walk_answer<Header>(answers[0], [&out](const rtattr* group) {
        netlink::walk_nested(group, [&](const rtattr* field) {
          out.fields[{group->rta_type & kTypeMask, field->rta_type & kTypeMask}] = netlink::payload_of(field);
        });
      })->code;
  return out;
}

void add_socket_address(netlink::NetlinkMessage& message, int field, const IpAddress& address, int port) {
  const auto number = htons(static_cast<std::uint16_t>(port));
  sockaddr_in v4{AF_INET, number, {}, {}};
  sockaddr_in6 v6{AF_INET6, number, 0, {}, 0};
  address.bytes().copy(
      address.is_v4() ? reinterpret_cast<char*>(&v4.sin_addr) : reinterpret_cast<char*>(&v6.sin6_addr),
      address.bytes().size());
  address.is_v4() ? message.number(field, v4) : message.number(field, v6);
}

// DRBD finds an existing connection by its addresses, and then refuses the name of a resource.
void add_link(netlink::NetlinkMessage& message, const Link& link, const std::string& resource = {}) {
  const auto context = message.begin(kContext | NLA_F_NESTED);
  if (!resource.empty()) message.text(kResourceName, resource);
  add_socket_address(message, kOwnAddress, link.own, link.port);
  add_socket_address(message, kPeerAddress, link.peer, link.port);
  message.end(context);
}

IpAddress address_in(const Answer& answer, int field) {
  const std::string bytes = answer.bytes(kContext, field) + std::string(sizeof(sockaddr_in6), '\0');
  const bool is_v4 = answer.value<sockaddr_in>(kContext, field).sin_family == AF_INET;
  return IpAddress::from_bytes(is_v4 ? bytes.substr(offsetof(sockaddr_in, sin_addr), sizeof(in_addr))
                                     : bytes.substr(offsetof(sockaddr_in6, sin6_addr), sizeof(in6_addr)))
      .value_or(IpAddress());
}

DiskState disk_of_state(std::uint32_t number) {
  constexpr std::uint32_t kInconsistent = 4, kOutdated = 5, kConsistent = 7, kUpToDate = 8;
  return number == kUpToDate       ? DiskState::kUpToDate
         : number == kConsistent   ? DiskState::kConsistent
         : number == kOutdated     ? DiskState::kOutdated
         : number == kInconsistent ? DiskState::kInconsistent
                                   : DiskState::kNone;
}

}  // namespace

// From its lowest bit, the word has the role (2 bits), the peer's role (2), the connection (5), the disk (4),
// the peer's disk (4), and six flags, of which the first and the last two suspend I/O.
Device device_of_state(std::uint32_t word) {
  constexpr std::uint32_t kPrimary = 1, kConnected = 10, kSuspended = 0b110001;
  const std::uint32_t connection = word >> 4 & 31;
  Device out;
  out.is_primary = (word & 3) == kPrimary;
  out.is_frozen = (word >> 17 & kSuspended) != 0;
  out.disk = disk_of_state(word >> 9 & 15);
  if (connection != 0)
    out.connection = connection < kConnected ? Connection::kConnecting : Connection::kConnected;
  constexpr std::uint32_t kTimedOut = 3, kTearDown = 7;  // The states between them are failures too.
  out.is_closing = !out.is_primary && connection >= kTimedOut && connection <= kTearDown;
  if (!out.is_connected()) return out;
  out.is_peer_primary = (word >> 2 & 3) == kPrimary;
  out.peer_disk = disk_of_state(word >> 13 & 15);
  return out;
}

Result<std::optional<DeviceStatus>> read_device_status(int minor) {
  constexpr int kPercentStep = 10;  // each step is a write to the store
  MK_ASSIGN(const Answer answer, ask_drbd(kGetStatus, minor, [](netlink::NetlinkMessage&) {}));
  if (answer.code == kMinorInvalid) return std::optional<DeviceStatus>();
  if (answer.code != kNoError) return answer.error("read the device's status");
  const auto left = answer.value<std::int64_t>(kStateInfo, kBitsOutOfSync),
             total = answer.value<std::int64_t>(kStateInfo, kBitsToSync);
  DeviceStatus out{answer.text(kContext, kResourceName),
                   device_of_state(answer.value<std::uint32_t>(kStateInfo, kState)), std::nullopt,
                   answer.value<std::int64_t>(kStateInfo, kCapacity) * kSectorBytes, left * kBitBytes};
  constexpr std::uint32_t kVerifySource = 18, kVerifyTarget = 19, kPeerPaused = 1 << 19,
                          kUserPaused = 1 << 20;
  const auto word = answer.value<std::uint32_t>(kStateInfo, kState), connection = word >> 4 & 31;
  out.bytes_read = answer.value<std::int64_t>(kStateInfo, kSectorsRead) * kSectorBytes;
  out.bytes_written = answer.value<std::int64_t>(kStateInfo, kSectorsWritten) * kSectorBytes;
  out.data_device = answer.text(kDiskConf, kDataDevice);
  out.metadata_device = answer.text(kDiskConf, kMetadataDevice);
  out.can_compare = !answer.text(kNetConf, kVerifyAlg).empty();
  out.is_comparing = connection == kVerifySource || connection == kVerifyTarget;
  out.is_shutting_down = (word & kUserPaused) != 0;
  out.is_peer_shutting_down = (word & kPeerPaused) != 0;
  if (total > 0 && out.device.disk == DiskState::kInconsistent)
    out.device.percent =
        static_cast<int>((total - std::min(left, total)) * kPercentStep / total) * kPercentStep;
  if (!answer.bytes(kContext, kPeerAddress).empty())
    out.link = Link{address_in(answer, kOwnAddress), address_in(answer, kPeerAddress),
                    ntohs(answer.value<sockaddr_in>(kContext, kOwnAddress).sin_port),
                    answer.text(kNetConf, kSecret)};
  if (out.link && out.link->secret.starts_with(kRevokedPrefix)) out.device.note_revoked_secret();
  return std::optional(std::move(out));
}

// A silent peer is given up after six seconds: four until a ping, and two for its answer.
Result<void> connect_resource(const std::string& resource, const Link& link, bool can_compare) {
  MK_ASSIGN(const Answer answer, ask_drbd(kConnect, -1, [&](netlink::NetlinkMessage& message) {
              constexpr std::uint32_t kProtocolC = 3, kSeconds = 4, kTimeoutTenths = 30, kPingTenths = 20;
              add_link(message, link, resource);
              const auto net = message.begin(kNetConf | NLA_F_NESTED);
              message.text(kSecret, link.secret).text(kHmac, "sha256").number(kProtocol, kProtocolC);
              message.number(kConnectInterval, kSeconds).number(kTimeout, kTimeoutTenths);
              message.number(kPingInterval, kSeconds).number(kPingTimeout, kPingTenths);
              if (can_compare) message.text(kVerifyAlg, kVerifyAlgorithm);
              message.end(net);
            }));
  return answer.code == kStateChanged ? ok() : answer.error("connect to " + link.peer.str());
}

Result<void> revoke_secret(const Link& link) {
  MK_ASSIGN(const Answer answer, ask_drbd(kChangeNetOptions, -1, [&](netlink::NetlinkMessage& message) {
              add_link(message, link);
              const auto net = message.begin(kNetConf | NLA_F_NESTED);
              message.text(kSecret, kRevokedPrefix + random_token(48));
              message.end(net);
            }));
  return answer.code == kNoError ? ok() : answer.error("revoke the secret for " + link.peer.str());
}

}  // namespace mk::mirror
