#include "mk/rt/descriptors.h"

#include <array>
#include <cerrno>
#include <cstring>

namespace mk::rt {
namespace {

struct DescriptorMessage {
  DescriptorMessage() {
    header.msg_iov = &data;
    header.msg_iovlen = 1;
    header.msg_control = control;
    header.msg_controllen = sizeof control;
  }
  DescriptorMessage(const DescriptorMessage&) = delete;

  char byte = 0;
  iovec data{&byte, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(kPassedMax * sizeof(int))]{};
  msghdr header{};
};

}  // namespace

Result<std::pair<UniqueFd, UniqueFd>> socket_pair(int type) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return Error(Reason::kServiceUnavailable, std::string("cannot create a socket: ") + std::strerror(errno));
  return std::pair(UniqueFd(ends[0]), UniqueFd(ends[1]));
}

bool send_descriptors(int socket, char byte, const std::vector<int>& descriptors) {
  return send_packet(socket, {&byte, 1}, descriptors);
}

bool send_packet(int socket, std::string_view packet, const std::vector<int>& descriptors) {
  MK_ASSERT(descriptors.size() <= kPassedMax);
  DescriptorMessage message;
  message.data = {const_cast<char*>(packet.data()), packet.size()};
  const std::size_t size = descriptors.size() * sizeof(int);
  cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  rights->cmsg_len = CMSG_LEN(size);
  if (size > 0) std::memcpy(CMSG_DATA(rights), descriptors.data(), size);
  message.header.msg_controllen = size > 0 ? CMSG_SPACE(size) : 0;
  return ::sendmsg(socket, &message.header, MSG_NOSIGNAL) == std::ssize(packet);
}

std::optional<ReceivedDescriptors> receive_descriptors(int socket) {
  DescriptorMessage message;
  if (::recvmsg(socket, &message.header, MSG_CMSG_CLOEXEC | MSG_DONTWAIT) != 1) return std::nullopt;
  std::vector<UniqueFd> out;
  cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
  for (std::size_t at = 0; rights != nullptr && CMSG_LEN(at) < rights->cmsg_len; at += sizeof(int)) {
    int descriptor = -1;
    std::memcpy(&descriptor, CMSG_DATA(rights) + at, sizeof descriptor);
    out.emplace_back(descriptor);
  }
  if ((message.header.msg_flags & MSG_CTRUNC) != 0) return std::nullopt;
  return ReceivedDescriptors{message.byte, std::move(out)};
}

Task<std::optional<ReceivedDescriptors>> await_descriptors(AsyncFd& socket) {
  for (char byte = 0; ::recv(socket.native(), &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN;)
    if (!(co_await socket.wait_readable()).ok()) co_return std::nullopt;
  co_return receive_descriptors(socket.native());
}

}  // namespace mk::rt
