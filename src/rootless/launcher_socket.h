#pragma once

#include <string>
#include <string_view>

#include "mk/base/result.h"
#include "mk/base/unique_fd.h"
#include "mk/rt/fd.h"

// The SOCK_SEQPACKET socket between the launcher and its namespaces.
namespace mk::rootless {

inline constexpr int kLauncherSocket = 3;  // its descriptor in the namespaces

// The steps of the set-up report their outcome. Both block.
void send_outcome(int socket, const Result<void>& outcome);
Result<void> receive_outcome(int socket);

struct HostSocket {
  UniqueFd socket;  // listens, or is bound for net::relay_udp()
  int port = 0;     // 10000 above the one that was asked for, if that is privileged
};

// In the namespaces: asks for a socket of the host. Only one request may be under way.
rt::Task<Result<HostSocket>> request_host_socket(rt::AsyncFd& launcher, bool is_udp, std::string address,
                                                 int port);
// In the launcher: answers one request. False: the other side has closed the socket.
bool answer_host_socket(int socket);

}  // namespace mk::rootless
