#include "mk/netlink/netlink.h"

#include <linux/genetlink.h>
#include <sys/socket.h>

#include <cerrno>
#include <climits>

namespace mk::netlink {

NetlinkMessage::NetlinkMessage(int type, int flags) : data_(NLMSG_HDRLEN, '\0') {
  header()->nlmsg_type = static_cast<std::uint16_t>(type);
  header()->nlmsg_flags = static_cast<std::uint16_t>(flags | NLM_F_REQUEST);
}

NetlinkMessage& NetlinkMessage::append(const void* value, std::size_t size) {
  data_.append(static_cast<const char*>(value), size);
  data_.resize(NLMSG_ALIGN(data_.size()));
  return *this;
}

NetlinkMessage& NetlinkMessage::bytes(int type, std::string_view value) {
  const rtattr attribute{static_cast<std::uint16_t>(RTA_LENGTH(value.size())),
                         static_cast<std::uint16_t>(type)};
  return append(&attribute, sizeof attribute).append(value.data(), value.size());
}

std::size_t NetlinkMessage::begin(int type) {
  const std::size_t at = data_.size();
  bytes(type, "");
  return at;
}

void NetlinkMessage::end(std::size_t at) {
  reinterpret_cast<rtattr*>(data_.data() + at)->rta_len = static_cast<std::uint16_t>(data_.size() - at);
}

Result<NetlinkSocket> NetlinkSocket::open(int protocol) {
  UniqueFd fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol));
  if (fd) return NetlinkSocket(std::move(fd));
  return Error(Reason::kInternalError, std::string("open a netlink socket: ") + std::strerror(errno));
}

int NetlinkSocket::transact(NetlinkMessage& message, std::vector<std::string>* answers) {
  nlmsghdr* header = message.header();
  header->nlmsg_len = static_cast<std::uint32_t>(message.data_.size());
  header->nlmsg_seq = ++sequence_;
  const bool dump = (header->nlmsg_flags & NLM_F_DUMP) == NLM_F_DUMP;
  if (!dump) header->nlmsg_flags |= NLM_F_ACK;
  if (::send(fd_.get(), message.data_.data(), message.data_.size(), 0) < 0) return errno;
  alignas(nlmsghdr) char buffer[65536];
  for (;;) {
    auto got = static_cast<int>(::recv(fd_.get(), buffer, sizeof buffer, 0));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return errno;
    if (const auto code = split_netlink_answers({buffer, static_cast<std::size_t>(got)}, sequence_, answers))
      return *code;
  }
}

std::optional<int> split_netlink_answers(std::string_view datagram, std::uint32_t sequence,
                                         std::vector<std::string>* answers) {
  constexpr std::size_t kShortestAnswer = 64;
  for (nlmsghdr header{}; datagram.size() >= sizeof header;) {
    std::memcpy(&header, datagram.data(), sizeof header);
    if (header.nlmsg_len < sizeof header || header.nlmsg_len > datagram.size()) return EBADMSG;
    std::string answer(datagram.substr(0, header.nlmsg_len));
    datagram.remove_prefix(std::min<std::size_t>(NLMSG_ALIGN(header.nlmsg_len), datagram.size()));
    if (header.nlmsg_seq != sequence) continue;
    answer.resize(std::max<std::size_t>(NLMSG_ALIGN(answer.size()), kShortestAnswer));
    // A dump that has failed has the error in its last message.
    if (header.nlmsg_type == NLMSG_ERROR || header.nlmsg_type == NLMSG_DONE) {
      int error = 0;
      std::memcpy(&error, answer.data() + NLMSG_HDRLEN, sizeof error);
      return error == INT_MIN ? EBADMSG : -std::min(error, 0);
    }
    if (answers != nullptr) answers->push_back(std::move(answer));
  }
  return std::nullopt;
}

Result<void> NetlinkSocket::perform(NetlinkMessage& message, const std::string& what, int harmless) {
  const int code = transact(message);
  if (code == 0 || code == harmless) return ok();
  return Error(Reason::kInternalError, what + ": " + std::strerror(code));
}

int NetlinkSocket::generic_family(const std::string& name) {
  NetlinkMessage ask(GENL_ID_CTRL, 0);
  ask.body(genlmsghdr{CTRL_CMD_GETFAMILY, 1, 0}).text(CTRL_ATTR_FAMILY_NAME, name);
  std::vector<std::string> answers;
  int family = 0;
  if (transact(ask, &answers) == 0 && !answers.empty())
    walk_answer<genlmsghdr>(answers[0], [&family](const rtattr* attribute) {
      if (attribute->rta_type == CTRL_ATTR_FAMILY_ID) family = number_of<std::uint16_t>(attribute);
    });
  return family;
}

}  // namespace mk::netlink
