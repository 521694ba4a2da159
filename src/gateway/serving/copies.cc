#include "serving/copies.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kWaitingMax = 1 << 20;

rt::Task<> hear_all(std::shared_ptr<net::Call> call) {
  if (!(co_await call->answered()).ok()) co_return;
  for (;;) {
    const auto more = co_await call->read_some();
    if (!more.ok() || more->empty()) co_return;
  }
}

}  // namespace

void Copy::write(std::string_view data) {
  if (given_up_) return;
  if (waiting_.size() + data.size() > kWaitingMax) return give_up();
  waiting_.append(data);
  news_.notify_all();
}

void Copy::finish() {
  ended_ = true;
  news_.notify_all();
}

void Copy::give_up() {
  given_up_ = true;
  waiting_ = std::string();
  news_.notify_all();
}

rt::Task<> Copy::send(std::shared_ptr<Copy> self, net::Forwarder& forwarder, net::Server server,
                      net::Request request, bool follows) {
  auto call = co_await forwarder.open(std::move(server), std::move(request), follows);
  if (!call.ok()) {
    self->give_up();
    co_return;
  }
  while (follows) {
    while (self->waiting_.empty() && !self->ended_ && !self->given_up_) co_await self->news_.wait();
    if (self->given_up_) co_return;
    std::string data = std::exchange(self->waiting_, std::string());
    follows = !data.empty() || !self->ended_;
    const auto sent = co_await (follows ? (*call)->write(std::move(data)) : (*call)->finish());
    if (!sent.ok()) break;  // who takes no more may have answered
  }
  co_await hear_all(std::move(call).value());
}

Copies::~Copies() {
  for (const auto& each : all_) each->give_up();
}

void Copies::write(std::string_view data) {
  for (const auto& each : all_) each->write(data);
}

void Copies::finish() {
  for (const auto& each : all_) each->finish();
  all_.clear();
}

}  // namespace mk::gateway
