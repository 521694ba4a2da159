#pragma once

#include "mk/net/server.h"
#include "steps/step.h"

namespace mk::gateway {

// An exchange as the steps of its route have changed it: it has their request, enforces their limit on the
// body, and changes and compresses the response.
class FilteredExchange final : public net::Exchange {
 public:
  // `route` must be one of `table`.
  FilteredExchange(std::shared_ptr<net::Exchange> inner, std::shared_ptr<const Table> table,
                   const Route& route, StepContext& context)
      : inner_(std::move(inner)), table_(std::move(table)), flow_{context, *inner_, route} {}

  Flow& flow() { return flow_; }
  int status() const { return status_; }  // 0 until the response begins
  // Ends when the backend has been silent for the flow's timeout before its response; otherwise never.
  rt::Task<> timed_out();

  const net::Request& request() const override { return flow_.request; }
  bool body_follows() const override { return inner_->body_follows(); }
  rt::Task<Result<std::string>> read_body() override;
  void forget_request() override { inner_->forget_request(); }
  std::string remote_address() const override { return flow_.peer; }
  const std::optional<pki::CertificateInfo>& client_certificate() const override {
    return inner_->client_certificate();
  }
  using net::Exchange::respond;
  rt::Task<Result<void>> respond(int status, net::Headers headers, std::vector<SharedBytes> body) override;
  rt::Task<Result<std::unique_ptr<net::BodyWriter>>> start(int status, net::Headers headers) override;
  bool wants_websocket() const override { return inner_->wants_websocket(); }
  rt::Task<Result<std::unique_ptr<net::WebSocket>>> accept_websocket(
      std::vector<std::string> subprotocols) override {
    return inner_->accept_websocket(std::move(subprotocols));
  }
  rt::Task<Result<std::unique_ptr<net::RawStream>>> upgrade(std::string protocol,
                                                            net::Headers headers) override;
  void on_client_gone(std::function<void()> told) override { inner_->on_client_gone(std::move(told)); }

 private:
  bool has_error_page(int status) const;
  rt::Task<Result<void>> respond_with_error_page(int status);
  void begin_response(int status, net::Headers& headers);
  // Decides, and changes the headers accordingly.
  bool compresses(net::Headers& headers, std::optional<std::int64_t> size) const;

  const std::shared_ptr<net::Exchange> inner_;
  const std::shared_ptr<const Table> table_;
  Flow flow_;
  int status_ = 0;
  std::size_t body_read_ = 0;
  std::optional<rt::MonoTime> silent_since_;  // nullopt while the client is awaited
};

}  // namespace mk::gateway
