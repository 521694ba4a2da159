#include "watched_socket.h"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/asio/error.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <unordered_set>
#include <utility>

namespace mk::net {

// One for each loop.
class WatchedSocket::Poller final : public boost::asio::execution_context::service {
 public:
  static inline boost::asio::execution_context::id id;

  explicit Poller(boost::asio::execution_context& context) : service(context) {}

  // Has the kernel tell what is so now, and from then on what changes. False: errno says why not.
  bool ask(WatchedSocket& socket, bool writable) {
    if (!epoll_ && !open(socket.executor_)) return false;
    epoll_event event{EPOLLET | EPOLLIN | EPOLLPRI | EPOLLRDHUP | (writable ? EPOLLOUT : 0U), {&socket}};
    const int operation = socket.registered_ ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
    if (::epoll_ctl(epoll_->native_handle(), operation, socket.fd_, &event) != 0) return false;
    if (!std::exchange(socket.registered_, true)) sockets_.insert(&socket);
    return true;
  }

  // Closing alone would leave it in while a new child process has a copy.
  void forget(WatchedSocket& socket) {
    if (sockets_.erase(&socket) > 0) ::epoll_ctl(epoll_->native_handle(), EPOLL_CTL_DEL, socket.fd_, nullptr);
  }

  void one_more_waits() {
    ++waiting_;
    listen();
  }

  // A loop in which nobody waits must run dry.
  void fewer_wait(std::size_t count) {
    waiting_ -= count;
    boost::system::error_code ignored;
    if (count > 0 && waiting_ == 0) epoll_->cancel(ignored);
  }

 private:
  using Descriptor = boost::asio::posix::stream_descriptor;
  static constexpr int kBatch = 128;  // then timers and other work have their turn

  bool open(const rt::Executor& executor) {
    const int fd = ::epoll_create1(EPOLL_CLOEXEC);
    if (fd < 0) return false;
    auto made = std::make_unique<Descriptor>(executor);
    boost::system::error_code code;
    made->assign(fd, code);
    if (code) {
      ::close(fd);
      errno = code.value();
      return false;
    }
    epoll_ = std::move(made);
    return true;
  }

  void listen() {
    if (waiting_ == 0 || std::exchange(listening_, true)) return;
    epoll_->async_wait(Descriptor::wait_read, [this](boost::system::error_code) { wake_those_ready(); });
  }

  // All events are taken before anybody runs, who might close any of the sockets.
  void wake_those_ready() {
    std::array<epoll_event, kBatch> events;
    const int count = ::epoll_wait(epoll_->native_handle(), events.data(), kBatch, 0);
    Waiters woken;
    woken.reserve(std::max(count, 0));
    for (int each = 0; each < count; ++each)
      static_cast<WatchedSocket*>(events[each].data.ptr)->take_events(events[each].events, woken);
    waiting_ -= woken.size();
    listening_ = false;
    listen();
    for (auto& waiter : woken) std::exchange(waiter, nullptr)->wake({});
  }

  // The loop ends. Waiters own sockets, which are gone from `sockets_` with them.
  void shutdown() override {
    Waiters left;
    for (WatchedSocket* socket : std::exchange(sockets_, {}))
      for (auto& waiter : std::exchange(socket->waiters_, {})) left.push_back(std::move(waiter));
    epoll_.reset();
  }

  std::unique_ptr<Descriptor> epoll_;  // from the first wait on
  std::unordered_set<WatchedSocket*> sockets_;
  std::size_t waiting_ = 0;
  bool listening_ = false;
};

WatchedSocket::WatchedSocket(const rt::Executor& executor, int fd)
    : executor_(executor),
      poller_(
          boost::asio::use_service<Poller>(boost::asio::query(executor, boost::asio::execution::context))),
      fd_(fd) {}

std::ptrdiff_t WatchedSocket::receive(char* data, std::size_t size) {
  const ssize_t got = ::recv(fd_, data, size, 0);
  drained_ = got < 0 ? errno == EAGAIN : got > 0 && static_cast<std::size_t>(got) < size && !ending_;
  return got;
}

void WatchedSocket::close() {
  if (fd_ < 0) return;
  poller_.forget(*this);
  ::close(std::exchange(fd_, -1));
  poller_.fewer_wait(waiters_.size());
  for (auto& waiter : std::exchange(waiters_, {}))
    fail(std::move(waiter), boost::asio::error::operation_aborted);
}

void WatchedSocket::add(std::unique_ptr<Waiter> waiter) {
  if (fd_ < 0) return fail(std::move(waiter), boost::asio::error::bad_descriptor);
  if (waiter->until != Until::kReadable || !drained_ || !registered_) {
    const auto writes = [](const auto& each) { return each->until == Until::kWritable; };
    if (!poller_.ask(*this, writes(waiter) || std::any_of(waiters_.begin(), waiters_.end(), writes)))
      return fail(std::move(waiter), {errno, boost::system::system_category()});
  }
  waiters_.push_back(std::move(waiter));
  poller_.one_more_waits();
}

void WatchedSocket::cancel(const Waiter* which) {
  const auto is_it = [which](const auto& each) { return each.get() == which; };
  const auto found = std::find_if(waiters_.begin(), waiters_.end(), is_it);
  if (found == waiters_.end()) return;  // it is woken already
  fail(std::move(*found), boost::asio::error::operation_aborted);
  waiters_.erase(found);
  poller_.fewer_wait(1);
}

void WatchedSocket::fail(std::unique_ptr<Waiter> waiter, boost::system::error_code code) {
  boost::asio::post(executor_, [waiter = std::move(waiter), code] { waiter->wake(code); });
}

void WatchedSocket::take_events(std::uint32_t events, Waiters& woken) {
  const bool broken = (events & (EPOLLERR | EPOLLHUP)) != 0;
  const bool readable = broken || (events & (EPOLLIN | EPOLLRDHUP)) != 0;
  const bool writable = broken || (events & EPOLLOUT) != 0;
  if (broken || (events & (EPOLLRDHUP | EPOLLPRI)) != 0) ending_ = true;
  if (readable) drained_ = false;
  for (auto& waiter : waiters_) {
    const Until until = waiter->until;
    if (until == Until::kReadable ? readable : until == Until::kWritable ? writable : broken)
      woken.push_back(std::move(waiter));
  }
  std::erase(waiters_, nullptr);
}

}  // namespace mk::net
