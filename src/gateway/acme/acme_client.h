#pragma once

#include <functional>
#include <string>

#include "acme/lego.h"
#include "cluster/settings.h"
#include "mk/net/client.h"

namespace mk::gateway {

// When the ACME server wants a certificate to be renewed (RFC 9773).
struct RenewalAdvice {
  std::int64_t renew_at = INT64_MAX;  // in Unix seconds; by default there is no advice
  rt::Duration ask_again = std::chrono::hours(6);
};

// Orders certificates from an ACME server (RFC 8555) for one account.
class AcmeClient {
 public:
  // Ends when every gateway answers the challenge.
  using Publish = std::function<rt::Task<Result<void>>(std::string token, std::string key_authorization)>;

  // For order(), `account_key` must be a P-256 private key.
  AcmeClient(rt::Loop& loop, rt::Clock& clock, AcmeSettings settings, std::string account_key)
      : loop_(loop), clock_(clock), settings_(std::move(settings)), key_(std::move(account_key)) {}

  // The caller limits the time, because the server decides how long an order stays pending.
  // `replaces` is the pki::renewal_id() of the host's present certificate, or "".
  rt::Task<Result<pki::KeyPair>> order(std::string host, std::string replaces, Publish publish);
  // The same by the challenge DNS-01, which lego answers. `host` may be a wildcard.
  rt::Task<Result<pki::KeyPair>> order_by_dns(std::string host, LegoOrder::Job job);
  // The time within the suggested window depends only on `id`, so all servers choose the same.
  rt::Task<Result<RenewalAdvice>> advice(std::string id);
  // The Retry-After of the response that failed the order, if it gave seconds.
  std::chrono::seconds retry_after() const { return retry_after_; }
  // Whether order_by_dns() failed only because of LegoReply::Kind::kNameInUse.
  bool found_name_in_use() const { return found_name_in_use_; }

 private:
  rt::Task<Result<void>> read_directory();
  rt::Task<Result<void>> open_account();
  rt::Task<Result<net::Response>> new_order(std::string host, std::string replaces);
  rt::Task<Result<net::Response>> send(std::string method, std::string url, std::string body);
  rt::Task<Result<net::Response>> post(std::string url, std::string payload);
  rt::Task<Result<api::Json>> await_status(std::string url, std::string wanted);
  rt::Task<Result<void>> authorize(std::string url, const Publish& publish);
  std::string signed_request(const std::string& url, const std::string& payload);

  rt::Loop& loop_;
  rt::Clock& clock_;
  const AcmeSettings settings_;
  const std::string key_;
  api::Json directory_;
  std::string nonce_, account_url_;
  int status_ = 0;  // of the last response
  std::chrono::seconds retry_after_{0};
  bool found_name_in_use_ = false;
};

}  // namespace mk::gateway
