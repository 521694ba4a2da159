#include "mk/net/unread.h"

namespace mk::net {

namespace {
constexpr std::size_t kUnreadMax = 1 << 20;
constexpr std::size_t kUnreadPieceMax = 32 << 10;  // what a reader holds without a charge
constexpr std::size_t kUnreadPieceOverhead = 32;
}  // namespace

rt::Task<Result<std::string>> Unread::read() {
  while (queue_.empty() && !ended_) co_await changed_.wait();
  if (queue_.empty()) co_return std::string();
  std::string data = std::move(queue_.front());
  queue_.pop_front();
  bytes_ -= data.size();
  charge_.force(bytes_ + queue_.size() * kUnreadPieceOverhead);
  changed_.notify_all();
  co_return data;
}

rt::Task<> Unread::take(std::string data) {
  for (std::size_t at = 0; at < data.size() && !ended_; at += kUnreadPieceMax) {
    bytes_ += queue_.emplace_back(data, at, kUnreadPieceMax).size();
    const bool has_room = charge_.resize(bytes_ + queue_.size() * kUnreadPieceOverhead).ok();
    changed_.notify_all();
    while (bytes_ > (has_room ? kUnreadMax : 0) && !ended_) co_await changed_.wait();
  }
}

void Unread::end() {
  ended_ = true;
  changed_.notify_all();
}

}  // namespace mk::net
