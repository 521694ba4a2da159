#pragma once

#include "accounted_exchange.h"
#include "connection.h"

namespace mk::net {

// The Exchange of one request on a Connection.
class HttpExchange : public AccountedExchange,
                     public TlsPeer,
                     public std::enable_shared_from_this<HttpExchange> {
 public:
  // `version`: 11, or 10 for HTTP/1.0.
  HttpExchange(std::shared_ptr<Connection> connection, Request request, int version);

  const Request& request() const override { return request_; }
  bool body_follows() const override { return rest_ != nullptr; }
  rt::Task<Result<std::string>> read_body() override;
  void forget_request() override;
  std::string remote_address() const override { return connection_->stream().remote_address(); }
  const std::optional<pki::CertificateInfo>& client_certificate() const override {
    return connection_->client_certificate();
  }
  std::string client_certificate_error() const override { return connection_->client_certificate_error(); }
  std::string certificate_chain() const override { return peer_certificates(connection_->stream().ssl()); }
  std::string asked_host() const override { return host_asked_for(connection_->stream().ssl()); }

  using Exchange::respond;
  rt::Task<Result<void>> respond(int status, Headers headers, std::vector<SharedBytes> body) override;
  rt::Task<Result<std::unique_ptr<BodyWriter>>> start(int status, Headers headers) override;
  bool wants_websocket() const override;
  rt::Task<Result<std::unique_ptr<WebSocket>>> accept_websocket(
      std::vector<std::string> subprotocols) override;
  rt::Task<Result<std::unique_ptr<RawStream>>> upgrade(std::string protocol, Headers headers) override;
  void on_client_gone(std::function<void()> told) override;

  bool started() const { return started_; }
  bool complete() const { return complete_; }
  bool upgraded() const { return upgraded_; }
  // The answer went out whole and the next request may follow.
  bool reusable() const { return started_ && complete_ && keep_alive_ && !awaits_body(); }
  void refuse_keep_alive() { keep_alive_ = false; }
  // The handler reads what is still to come.
  void await_body(std::unique_ptr<RequestParser> parser) { rest_ = std::move(parser); }
  // The handler is done: whatever it left behind may not touch the connection any more.
  void end() { ended_ = true; }

 private:
  class Writer;
  enum class Framing { kNone, kLength, kChunked, kUntilClose };

  Result<void> begin();
  std::string head(int status, const Headers& headers, std::optional<std::size_t> length);
  // What is small goes in one piece, and mostly the socket takes it as it is: true. Else what is left to
  // write stays in `head` and `body`.
  bool send_now(std::string& head, std::vector<SharedBytes>& body);
  rt::Task<Result<void>> switch_protocols(Headers headers);
  bool is_head() const { return request_.method == "HEAD"; }
  bool awaits_body() const { return rest_ && !rest_->is_done(); }

  std::shared_ptr<Connection> connection_;
  Request request_;
  std::unique_ptr<RequestParser> rest_;  // where the body has not come with the header
  const int version_;
  Unanswered unanswered_;
  bool started_ = false, complete_ = false, keep_alive_ = true, upgraded_ = false, ended_ = false;
  bool continued_ = false;
};

}  // namespace mk::net
