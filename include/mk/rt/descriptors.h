#pragma once

#include <optional>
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

bool send_descriptors(int socket, char byte, const std::vector<int>& descriptors);
std::optional<ReceivedDescriptors> receive_descriptors(int socket);           // does not wait
Task<std::optional<ReceivedDescriptors>> await_descriptors(AsyncFd& socket);  // nullopt: the peer has gone

}  // namespace mk::rt
