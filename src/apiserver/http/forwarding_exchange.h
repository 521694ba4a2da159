#pragma once

#include <memory>
#include <string>

#include "mk/net/server.h"

namespace mk::apiserver {

// The base of an exchange that wraps another one. It forwards the request's side; a subclass handles the
// response.
class ForwardingExchange : public net::Exchange {
 public:
  const net::Request& request() const override { return inner_->request(); }
  void forget_request() override { inner_->forget_request(); }
  std::string remote_address() const override { return inner_->remote_address(); }
  const std::optional<pki::CertificateInfo>& client_certificate() const override {
    return inner_->client_certificate();
  }
  std::string client_certificate_error() const override { return inner_->client_certificate_error(); }
  bool wants_websocket() const override { return inner_->wants_websocket(); }
  void on_client_gone(std::function<void()> told) override { inner_->on_client_gone(std::move(told)); }

 protected:
  explicit ForwardingExchange(std::shared_ptr<net::Exchange> inner) : inner_(std::move(inner)) {}
  net::Exchange& inner() const { return *inner_; }

 private:
  const std::shared_ptr<net::Exchange> inner_;
};

}  // namespace mk::apiserver
