#pragma once

#include <sys/socket.h>

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "mk/base/unique_fd.h"
#include "mk/rt/fd.h"

// Messages of one byte with descriptors attached (unix(7), SCM_RIGHTS).
namespace mk::rt {

inline constexpr std::size_t kPassedMax = 253;  // the kernel's SCM_MAX_FD

struct ReceivedDescriptors {
  char byte = 0;
  std::vector<UniqueFd> descriptors;
};

Result<std::pair<UniqueFd, UniqueFd>> socket_pair(int type = SOCK_STREAM);

bool send_descriptors(int socket, char byte, const std::vector<int>& descriptors);
bool send_packet(int socket, std::string_view packet, const std::vector<int>& descriptors);  // of any length
std::optional<ReceivedDescriptors> receive_descriptors(int socket);                          // does not wait
Task<std::optional<ReceivedDescriptors>> await_descriptors(AsyncFd& socket);  // nullopt: the peer has gone

}  // namespace mk::rt
