#include "front/deadline.h"

#include "http/forwarding_exchange.h"
#include "mk/rt/event.h"

namespace mk::apiserver {
namespace {

template <class T>
rt::Task<Result<T>> discard_response() {
  co_return request_timed_out();
}

// Passes the handler's response on, unless the deadline came first.
class DeadlineExchange final : public ForwardingExchange {
 public:
  explicit DeadlineExchange(std::shared_ptr<net::Exchange> wrapped)
      : ForwardingExchange(std::move(wrapped)) {}

  // Returns false if the response has begun.
  bool expire() {
    expired_ = !responding_;
    return expired_;
  }
  bool expired() const { return expired_; }

  rt::Task<Result<void>> respond(int status, net::Headers headers, std::vector<SharedBytes> body) override {
    return may_respond() ? inner().respond(status, std::move(headers), std::move(body))
                         : discard_response<void>();
  }
  rt::Task<Result<std::unique_ptr<net::BodyWriter>>> start(int status, net::Headers headers) override {
    return may_respond() ? inner().start(status, std::move(headers))
                         : discard_response<std::unique_ptr<net::BodyWriter>>();
  }
  rt::Task<Result<std::unique_ptr<net::WebSocket>>> accept_websocket(
      std::vector<std::string> protocols) override {
    return may_respond() ? inner().accept_websocket(std::move(protocols))
                         : discard_response<std::unique_ptr<net::WebSocket>>();
  }
  rt::Task<Result<std::unique_ptr<net::RawStream>>> upgrade(std::string protocol,
                                                            net::Headers headers) override {
    return may_respond() ? inner().upgrade(std::move(protocol), std::move(headers))
                         : discard_response<std::unique_ptr<net::RawStream>>();
  }

 private:
  bool may_respond() {
    responding_ = !expired_;
    return responding_;
  }

  bool responding_ = false, expired_ = false;
};

// Never ends by itself, so that race() does not cancel the handler.
rt::Task<> answer_at_deadline(rt::Clock& clock, rt::Duration limit, Call& late, DeadlineExchange& guarded) {
  co_await clock.sleep_for(limit);
  if (guarded.expire()) co_await answer_error(late, request_timed_out());
  rt::Event never;
  co_await never.wait();
}

}  // namespace

rt::Task<> answer_within(rt::Clock& clock, rt::Duration limit, Call& call, rt::Task<> handler) {
  call.deadline = Deadline(clock, limit);
  Call late(call.exchange, call.info);
  late.audit_id = call.audit_id;
  const auto guarded = std::make_shared<DeadlineExchange>(call.exchange);
  call.exchange = guarded;
  co_await rt::race(std::move(handler), answer_at_deadline(clock, limit, late, *guarded));
  if (guarded->expired()) call.status = http_code(Reason::kTimeout);
}

}  // namespace mk::apiserver
