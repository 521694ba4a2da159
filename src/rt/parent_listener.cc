#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "mk/rt/descriptors.h"
#include "mk/rt/server_process.h"
#include "process_records.h"

namespace mk::rt {
namespace {

bool is_peer_root(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == 0;
}

void redirect_output(const UniqueFd& to) {
  for (const int output : {STDOUT_FILENO, STDERR_FILENO}) ::dup3(to.get(), output, 0);
}

}  // namespace

ParentListener::ParentListener(const Executor& executor, std::vector<UniqueFd>& inherited) {
  int family = AF_UNSPEC;
  socklen_t size = sizeof family;
  if (!inherited.empty()) ::getsockopt(inherited.back().get(), SOL_SOCKET, SO_DOMAIN, &family, &size);
  if (family != AF_UNIX) return;
  listener_.emplace(executor, inherited.back().release());
  inherited.pop_back();
}

Task<std::optional<AsyncFd>> ParentListener::next_parent(Clock& clock, std::vector<int> sockets) {
  if (!listener_) co_return std::nullopt;
  // A reader of mk's output waits for the end of the pipe. The sandbox has no /dev/null, and writes to an
  // epoll descriptor fail harmlessly.
  redirect_output(UniqueFd(::epoll_create1(0)));
  sockets.resize(std::min(sockets.size(), kPassedMax));
  const Executor executor = co_await this_executor();
  for (;;) {
    const int accepted = ::accept4(listener_->native(), nullptr, nullptr, SOCK_CLOEXEC);
    if (accepted < 0) {
      if (errno != EAGAIN || !(co_await listener_->wait_readable()).ok())
        co_await clock.sleep_for(std::chrono::milliseconds(100));
      continue;
    }
    AsyncFd channel(executor, accepted);
    if (!is_peer_root(accepted) || !send_descriptors(accepted, kHandoverVersion, sockets)) continue;
    const auto command = co_await await_descriptors(channel);
    if (command && command->byte == kDrainCommand) break;
    if (!command || command->byte != kAdoptCommand) continue;
    for (const UniqueFd& log : command->descriptors) redirect_output(log);
    co_return std::optional<AsyncFd>(std::move(channel));
  }
  listener_.reset();
  co_return std::nullopt;
}

}  // namespace mk::rt
