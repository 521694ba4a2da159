#include "acme/acme_issuer.h"

#include "acme/acme_client.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/resource.h"
#include "mk/api/secrets.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/pki/acme.h"
#include "mk/pki/jwt.h"

namespace mk::gateway {
namespace {

constexpr Log kLog("gateway");
constexpr const char* kAccountSecret = "mk-acme-account";
constexpr const char* kPausesSecret = "mk-acme-pauses";  // only the holder of the lock writes it
constexpr auto kOrderTime = std::chrono::minutes(3), kLockLife = std::chrono::minutes(4);
constexpr auto kSpreadTime = std::chrono::seconds(2);  // for the gateways of all servers to learn of a change
constexpr auto kLockedPause = std::chrono::seconds(10);
// After a success, in case the new certificate is due at once, and after a failure of the API. A longer pause
// is checked this often, so that deleting its Secret ends it.
constexpr rt::Duration kUsualPause = std::chrono::minutes(5);

api::Object secret_with(const std::string& name, const std::map<std::string, std::string>& data) {
  api::Draft<api::corev1::Secret> secret;
  secret.set_kind();
  secret.metadata().ns().set(kSystemNamespace);
  secret.metadata().name().set(name);
  for (const auto& [key, value] : data) secret.data()[key].set(base64_encode(value));
  return secret.finish();
}

api::Object certificate_secret(const std::string& host, const pki::KeyPair& pair, const std::string& server) {
  const std::string name = "mk-acme-" + (host.size() > 240 ? pki::sha256_hex(host) : host);
  const api::Object plain = secret_with(name, {{"tls.crt", pair.certificate_pem}, {"tls.key", pair.key_pem}});
  api::Draft<api::corev1::Secret> out(plain);
  out.type().set(api::corev1::SecretType::kTls);
  out.metadata().labels()["mk.io/acme"].set("certificate");
  out.metadata().annotations()[kAcmeServerAnnotation].set(server);
  return out.finish();
}

}  // namespace

void AcmeIssuer::want(const AcmeSettings& settings, std::map<std::string, AcmeHost> hosts) {
  if (settings != settings_) pauses_.clear();
  settings_ = settings;
  // A host whose certificate has changed starts without a pause.
  std::erase_if(pauses_, [&](const auto& each) {
    const auto before = hosts_.find(each.first), now = hosts.find(each.first);
    return before == hosts_.end() || now == hosts.end() ||
           (before->second.renew_at != now->second.renew_at &&
            (now->second.renew_at == 0 || now->second.renew_at > rt::unix_seconds(clock_.now())));
  });
  hosts_ = std::move(hosts);
  changed_ = true;
  wake_.notify_all();
}

// Returns "" if no host is due, and shortens `wait` to the time until one may be.
std::string AcmeIssuer::next_host(rt::Duration& wait) const {
  const std::int64_t now = rt::unix_seconds(clock_.now());
  for (const auto& [host, wanted] : hosts_) {
    rt::Duration left = std::chrono::seconds(std::clamp<std::int64_t>(wanted.renew_at - now, 0, 86400));
    if (const auto pause = pauses_.find(host); pause != pauses_.end())
      left = std::max<rt::Duration>(left, pause->second - clock_.mono());
    if (wanted.renew_at == 0)
      left = std::max(left, limit_.wait(std::string(wanted.about.ns()), clock_.mono()));
    if (left <= rt::Duration(0)) return host;
    wait = std::min(wait, left);
  }
  return "";
}

void AcmeIssuer::count_order(const api::Object& about) {
  const std::string ns(about.ns());
  limit_.count(ns, clock_.mono());
  if (limit_.wait(ns, clock_.mono()) > rt::Duration(0))
    recorder_.warning(about, "CertificatesDelayed",
                      "This namespace has ordered " + std::to_string(OrderLimit::kOrdersMax) +
                          " new certificates within an hour, so further orders wait");
}

rt::Task<> AcmeIssuer::news() {
  while (!changed_) co_await wake_.wait();
}

rt::Task<> AcmeIssuer::run() {
  for (;;) {
    changed_ = false;
    rt::Duration wait = std::chrono::hours(1);  // the wall clock may jump
    const std::string host = next_host(wait);
    if (host.empty()) {
      co_await rt::race(news(), clock_.sleep_for(wait));
      continue;
    }
    const api::Object about = hosts_.at(host).about;
    const bool is_new = hosts_.at(host).renew_at == 0;
    const AcmeSettings used = settings_;
    const auto issued = co_await issue(host);
    if (used != settings_) continue;
    const Outcome outcome =
        issued.ok() ? *issued : Outcome{Outcome::Kind::kFailed, kUsualPause, issued.error().message()};
    pauses_[host] = clock_.mono() + std::min(outcome.pause, kUsualPause);
    if (outcome.kind == Outcome::Kind::kPostponed) continue;
    if (is_new) count_order(about);
    if (outcome.kind == Outcome::Kind::kIssued) {
      recorder_.normal(about, "CertificateIssued", "The ACME server has issued a certificate for " + host);
    } else {
      kLog.warn("cannot obtain a certificate", "host", host, "error", outcome.error);
      recorder_.warning(about, "CertificateFailed",
                        "No certificate for " + host + ": " + outcome.error + ". The next attempt is in " +
                            std::to_string(outcome.pause / std::chrono::minutes(1)) + " minutes");
    }
  }
}

rt::Task<Result<AcmeIssuer::Outcome>> AcmeIssuer::issue(std::string host) {
  // A paused host must not keep the lock from the others.
  MK_CO_ASSIGN(const OrderPauses pauses, co_await read_pauses());
  if (const auto left = pauses.left(host, rt::unix_seconds(clock_.now())); left.count() > 0)
    co_return Outcome{Outcome::Kind::kPostponed, left};
  const auto lock = co_await client_.create(api::resources::kSecrets, kSystemNamespace,
                                            secret_with(kChallengeSecret, {}), client::WriteOptions());
  if (!lock.ok() && lock.error().is(Reason::kAlreadyExists)) {
    const auto held =
        co_await client_.get(api::resources::kSecrets, api::Key(kSystemNamespace, kChallengeSecret));
    const auto since =
        held.ok() ? rt::parse_time(api::metadata_of(*held).creation_timestamp()) : std::nullopt;
    if (since && std::chrono::abs(clock_.now() - *since) > kLockLife) co_await unlock(*held);
    co_return Outcome{Outcome::Kind::kPostponed, kLockedPause};
  }
  MK_CO_TRY(lock);
  auto outcome = co_await issue_locked(host, *lock);
  co_await unlock(*lock);
  co_return outcome;
}

rt::Task<Result<AcmeIssuer::Outcome>> AcmeIssuer::issue_locked(std::string host, api::Object lock) {
  // The previous holder of the lock may have obtained this certificate, or failed to.
  co_await clock_.sleep_for(kSpreadTime);
  MK_CO_ASSIGN(OrderPauses pauses, co_await read_pauses());
  const std::int64_t began = rt::unix_seconds(clock_.now());
  if (!hosts_.contains(host) || hosts_.at(host).renew_at > began || pauses.left(host, began).count() > 0)
    co_return Outcome{Outcome::Kind::kPostponed, kLockedPause};
  const std::string before = pauses.text(began);
  std::chrono::seconds retry_after{0};
  const auto ordered =
      co_await rt::with_timeout(clock_, kOrderTime, order(host, std::move(lock), retry_after));
  const std::int64_t now = rt::unix_seconds(clock_.now());
  Outcome out{Outcome::Kind::kIssued, kUsualPause};
  if (ordered && ordered->ok()) {
    pauses.succeed(host);
  } else {
    out = {Outcome::Kind::kFailed, pauses.fail(host, now, retry_after),
           ordered ? ordered->error().message() : "the order took longer than 3 minutes"};
  }
  if (pauses.text(now) == before) co_return out;
  api::Object secret = secret_with(kPausesSecret, {{"pauses", pauses.text(now)}});
  if (const auto stored = co_await store(std::move(secret)); !stored.ok())
    kLog.warn("cannot store the pauses of ACME orders", "error", stored.error().message());
  co_return out;
}

rt::Task<Result<OrderPauses>> AcmeIssuer::read_pauses() {
  const auto found =
      co_await client_.get(api::resources::kSecrets, api::Key(kSystemNamespace, kPausesSecret));
  if (!found.ok() && !found.error().is(Reason::kNotFound)) co_return found.error();
  co_return OrderPauses(found.ok() ? api::secret_value(*found, "pauses") : "", settings_);
}

rt::Task<> AcmeIssuer::unlock(api::Object lock) {
  client::DeleteOptions options;
  options.uid = lock.uid();
  (void)co_await client_.remove(api::resources::kSecrets, lock.key(), std::move(options));  // or it expires
}

rt::Task<Result<std::string>> AcmeIssuer::account_key() {
  auto found = co_await client_.get(api::resources::kSecrets, api::Key(kSystemNamespace, kAccountSecret));
  if (!found.ok() && found.error().is(Reason::kNotFound)) {
    api::Object made(secret_with(kAccountSecret, {{"key", pki::make_private_key()}}));
    found = co_await client_.create(api::resources::kSecrets, kSystemNamespace, std::move(made),
                                    client::WriteOptions());
  }
  MK_CO_TRY(found);
  std::string key = api::secret_value(*found, "key");
  if (!pki::is_signing_key(key))
    co_return invalid("the Secret kube-system/mk-acme-account has no P-256 key; delete it");
  co_return key;
}

rt::Task<Result<void>> AcmeIssuer::publish(std::string host, api::Object lock, std::string token,
                                           std::string authorization) {
  std::map<std::string, std::string> data;
  data["host"] = host;
  if (settings_.challenge == "http-01") {
    data["token"] = std::move(token);
    data["authorization"] = std::move(authorization);
  } else {
    MK_CO_ASSIGN(const pki::KeyPair pair, pki::make_alpn_challenge(host, authorization));
    data["tls.crt"] = pair.certificate_pem;
    data["tls.key"] = pair.key_pem;
  }
  const api::Object challenge = secret_with(kChallengeSecret, data);
  api::Draft<api::corev1::Secret> changed(challenge);
  changed.metadata().uid().set(lock.uid());
  MK_CO_TRY(co_await client_.update(api::resources::kSecrets, changed.finish(), "", client::WriteOptions()));

  const auto deadline = clock_.mono() + std::chrono::seconds(30);
  while (served_challenge_ != host && clock_.mono() < deadline)
    co_await clock_.sleep_for(std::chrono::milliseconds(100));
  co_await clock_.sleep_for(kSpreadTime);
  co_return ok();
}

rt::Task<Result<void>> AcmeIssuer::order(std::string host, api::Object lock,
                                         std::chrono::seconds& retry_after) {
  MK_CO_ASSIGN(std::string key, co_await account_key());
  const std::string server = settings_.server;
  AcmeClient acme(loop_, clock_, settings_, std::move(key));
  AcmeClient::Publish tell = [this, host, lock](std::string token, std::string authorization) {
    return publish(host, lock, std::move(token), std::move(authorization));
  };
  const auto pair = co_await acme.order(host, std::move(tell));
  retry_after = acme.retry_after();
  MK_CO_TRY(pair);
  co_return co_await store(certificate_secret(host, *pair, server));
}

rt::Task<Result<void>> AcmeIssuer::store(api::Object secret) {
  auto stored =
      co_await client_.create(api::resources::kSecrets, kSystemNamespace, secret, client::WriteOptions());
  if (!stored.ok() && stored.error().is(Reason::kAlreadyExists))
    stored = co_await client_.update(api::resources::kSecrets, secret, "", client::WriteOptions());
  MK_CO_TRY(stored);
  co_return ok();
}

}  // namespace mk::gateway
