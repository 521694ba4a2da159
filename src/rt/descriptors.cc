#include "mk/rt/descriptors.h"

#include <sys/socket.h>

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

bool send_descriptors(int socket, char byte, const std::vector<int>& descriptors) {
  MK_ASSERT(descriptors.size() <= kPassedMax);
  DescriptorMessage message;
  message.byte = byte;
  const std::size_t size = descriptors.size() * sizeof(int);
  cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  rights->cmsg_len = CMSG_LEN(size);
  if (size > 0) std::memcpy(CMSG_DATA(rights), descriptors.data(), size);
  message.header.msg_controllen = size > 0 ? CMSG_SPACE(size) : 0;
  return ::sendmsg(socket, &message.header, MSG_NOSIGNAL) == 1;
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
