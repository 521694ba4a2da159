#include "acme/acme_issuer.h"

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
// Some DNS providers publish a record only every quarter of an hour, so such an order renews its lock.
constexpr auto kDnsOrderTime = std::chrono::minutes(30), kLockRenewal = std::chrono::minutes(1);
constexpr auto kSpreadTime = std::chrono::seconds(2);  // for the gateways of all servers to learn of a change
constexpr auto kReleaseTime = std::chrono::seconds(2), kQueryTime = std::chrono::seconds(30);
constexpr auto kQueryRetry = std::chrono::hours(1);
constexpr auto kLockedPause = std::chrono::seconds(10), kLegoPoll = std::chrono::seconds(10);
constexpr auto kTrialRetry = std::chrono::hours(1), kAttemptMemory = std::chrono::hours(1);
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
  // The dot keeps the name of a wildcard apart from that of every host.
  const std::string suffix = host.starts_with('*') ? ".wildcard" + host.substr(1) : "-" + host;
  const std::string name = "mk-acme" + (suffix.size() > 241 ? "-" + pki::sha256_hex(host) : suffix);
  const api::Object plain = secret_with(name, {{"tls.crt", pair.certificate_pem}, {"tls.key", pair.key_pem}});
  api::Draft<api::corev1::Secret> out(plain);
  out.type().set(api::corev1::SecretType::kTls);
  out.metadata().labels()["mk.io/acme"].set("certificate");
  out.metadata().annotations()[kAcmeServerAnnotation].set(server);
  return out.finish();
}

}  // namespace

void AcmeIssuer::want(const AcmeSettings& settings, std::map<std::string, AcmeHost> hosts) {
  if (settings != settings_) {
    pauses_.clear();
    advice_.clear();
  }
  settings_ = settings;
  // A host whose certificate has changed starts without a pause.
  std::erase_if(pauses_, [&](const auto& each) {
    const auto before = hosts_.find(each.first), now = hosts.find(each.first);
    return before == hosts_.end() || now == hosts.end() ||
           (before->second.renew_at != now->second.renew_at &&
            (now->second.renew_at == 0 || now->second.renew_at > rt::unix_seconds(clock_.now())));
  });
  hosts_ = std::move(hosts);
  if (std::erase_if(dns_failures_, [this](const auto& each) { return !pauses_.contains(each.first); }) > 0)
    failures_changed_();
  std::map<std::string, Advice> kept;
  for (const auto& [host, wanted] : hosts_)
    if (!wanted.renewal_id.empty()) kept[wanted.renewal_id] = advice_[wanted.renewal_id];
  advice_ = std::move(kept);
  changed_ = true;
  wake_.notify_all();
}

// The ACME server can only bring a renewal forward.
std::int64_t AcmeIssuer::renewal_time(const AcmeHost& host) const {
  const auto found = advice_.find(host.renewal_id);
  return found == advice_.end() ? host.renew_at : std::min(host.renew_at, found->second.renew_at);
}

// Returns "" if no host is due, and shortens `wait` to the time until one may be.
std::string AcmeIssuer::next_host(rt::Duration& wait) const {
  const std::int64_t now = rt::unix_seconds(clock_.now());
  // An order can take minutes, so renewals come first, and then the administrator's names.
  std::optional<std::tuple<bool, bool, std::string>> first;
  for (const auto& [host, wanted] : hosts_) {
    rt::Duration left = std::chrono::seconds(std::clamp<std::int64_t>(renewal_time(wanted) - now, 0, 86400));
    if (const auto pause = pauses_.find(host); pause != pauses_.end())
      left = std::max<rt::Duration>(left, pause->second - clock_.mono());
    if (left > rt::Duration(0))
      wait = std::min(wait, left);
    else if (std::tuple rank(wanted.renew_at == 0, !wanted.is_trusted, host); !first || rank < *first)
      first = std::move(rank);
  }
  return first ? std::get<std::string>(*first) : "";
}

// The same for the certificates whose renewal information is due.
std::string AcmeIssuer::next_query(rt::Duration& wait) const {
  for (const auto& [host, wanted] : hosts_) {
    const auto found = advice_.find(wanted.renewal_id);
    if (found == advice_.end() || wanted.renew_at <= rt::unix_seconds(clock_.now())) continue;
    if (found->second.next_query <= clock_.mono()) return found->first;
    wait = std::min<rt::Duration>(wait, found->second.next_query - clock_.mono());
  }
  return "";
}

rt::Task<> AcmeIssuer::ask_for_advice(std::string id) {
  AcmeClient acme(loop_, clock_, settings_, "");
  const auto told = co_await rt::with_timeout(clock_, kQueryTime, acme.advice(id));
  const auto known = advice_.find(id);
  if (known == advice_.end()) co_return;
  if (told && told->ok()) {
    known->second = {(*told)->renew_at, clock_.mono() + (*told)->ask_again};
  } else {
    known->second.next_query = clock_.mono() + kQueryRetry;
    kLog.warn("cannot ask the ACME server when to renew a certificate", "error",
              told ? told->error().message() : "it did not answer in time");
  }
}

rt::Task<> AcmeIssuer::news() {
  while (!changed_) co_await wake_.wait();
}

std::string AcmeIssuer::provider_problem() const {
  using Verdict = ProviderTrial::Verdict;
  const Verdict verdict = trial_.result.verdict;
  return verdict == Verdict::kUsable || verdict == Verdict::kUndecided ? "" : trial_.result.message;
}

// The trial does not wait for an order, because the first one may be due only months after a migration.
rt::Task<> AcmeIssuer::update_trial() {
  const bool is_wanted = settings_.dns.is_on() && settings_.dns.is_usable;
  Trial next{settings_.dns, is_wanted ? lego_identity() : "", {}};
  if (next.settings == trial_.settings && next.lego == trial_.lego && clock_.mono() < trial_.again) co_return;
  if (is_wanted) next.result = co_await try_provider(loop_, clock_, next.settings);
  if (next.result.verdict != ProviderTrial::Verdict::kUsable) next.again = clock_.mono() + kTrialRetry;
  if (next.lego != trial_.lego) pauses_.clear();
  const std::string before = provider_problem();
  trial_ = std::move(next);
  if (provider_problem() != before) failures_changed_();
}

// An answer at the challenge's name may be that of another ACME client, so the first attempt leaves it alone.
// An answer that a later attempt finds is this server's own, or has outlasted its validation.
LegoOrder::Job AcmeIssuer::lego_job(const std::string& host) const {
  const auto last = dns_attempts_.find(std::string(challenge_domain(host)));
  const bool follows_attempt = last != dns_attempts_.end() && clock_.mono() - last->second < kAttemptMemory;
  return follows_attempt ? LegoOrder::Job::kOrderReplacingAnswers : LegoOrder::Job::kOrder;
}

rt::Task<> AcmeIssuer::run() {
  for (;;) {
    changed_ = false;
    co_await update_trial();
    if (changed_) continue;
    rt::Duration wait = std::chrono::hours(1);  // the wall clock may jump
    if (!provider_problem().empty()) wait = kLegoPoll;
    const std::string host = next_host(wait);
    if (host.empty()) {
      if (std::string id = next_query(wait); !id.empty()) {
        co_await ask_for_advice(std::move(id));
      } else {
        co_await rt::race(news(), clock_.sleep_for(wait));
      }
      continue;
    }
    const AcmeHost wanted = hosts_.at(host);
    const AcmeSettings used = settings_;
    const auto issued = co_await issue(host);
    co_await rt::yield();  // throws if the attempt ended because mk is stopping
    if (used != settings_) continue;
    const Outcome outcome =
        issued.ok() ? *issued : Outcome{Outcome::Kind::kFailed, kUsualPause, issued.error().message()};
    pauses_[host] = clock_.mono() + std::min(outcome.pause, kUsualPause);
    report(wanted, host, outcome);
  }
}

void AcmeIssuer::report(const AcmeHost& wanted, const std::string& host, const Outcome& outcome) {
  const api::Object& about = wanted.about;
  if (outcome.kind == Outcome::Kind::kIssued) {
    recorder_.normal(about, "CertificateIssued", "The ACME server has issued a certificate for " + host);
  } else if (outcome.kind == Outcome::Kind::kBeyondLimit) {
    recorder_.warning(about, "CertificatesDelayed",
                      "This namespace has ordered " + std::to_string(OrderLimit::kOrdersMax) +
                          " new certificates within an hour, so further orders wait");
  } else if (outcome.kind == Outcome::Kind::kNameInUse) {
    recorder_.normal(about, "CertificatesDelayed",
                     "The order for " + host +
                         " waits for five minutes, because another ACME client may be "
                         "answering a challenge for that name");
  } else if (outcome.kind == Outcome::Kind::kNoProvider) {
    kLog.warn("cannot obtain a certificate", "host", host, "error", outcome.error);
  } else if (outcome.kind == Outcome::Kind::kFailed) {
    kLog.warn("cannot obtain a certificate", "host", host, "error", outcome.error);
    std::string message = "No certificate for " + host + ": " + outcome.error + ". The next attempt is in " +
                          std::to_string(outcome.pause / std::chrono::minutes(1)) + " minutes";
    if (!wanted.uses_dns) return recorder_.warning(about, kCertificateFailed, message);
    dns_failures_[host] = std::move(message);
    failures_changed_();
  } else if (outcome.kind == Outcome::Kind::kPaused && wanted.uses_dns && !dns_failures_.contains(host)) {
    dns_failures_[host] =
        "No certificate for " + host + ": the last order has failed, and the next one waits";
    failures_changed_();
  }
}

// nullopt: the host may be ordered now.
std::optional<AcmeIssuer::Outcome> AcmeIssuer::obstacle(const std::string& host, const Pacing& pacing) const {
  const std::int64_t now = rt::unix_seconds(clock_.now());
  const auto wanted = hosts_.find(host);
  if (wanted == hosts_.end() || renewal_time(wanted->second) > now)
    return Outcome{Outcome::Kind::kPostponed, kLockedPause};
  // These have a finding, and pause no other server, which may have a better lego.
  if (wanted->second.uses_dns) {
    if (!settings_.dns.is_usable) return Outcome{Outcome::Kind::kPostponed, kUsualPause};
    const auto verdict = trial_.result.verdict;
    if (verdict == ProviderTrial::Verdict::kNoLego || verdict == ProviderTrial::Verdict::kNoProvider)
      return Outcome{Outcome::Kind::kNoProvider, kUsualPause, trial_.result.message};
  }
  if (const auto left = pacing.pauses.left(host, now); left.count() > 0)
    return Outcome{Outcome::Kind::kPaused, left};
  const auto left = pacing.limit.left(std::string(wanted->second.about.ns()));
  if (wanted->second.renew_at == 0 && left.count() > 0) return Outcome{Outcome::Kind::kBeyondLimit, left};
  return std::nullopt;
}

rt::Task<Result<AcmeIssuer::Outcome>> AcmeIssuer::issue(std::string host) {
  // A paused host must not keep the lock from the others.
  MK_CO_ASSIGN(const Pacing pacing, co_await read_pacing());
  if (auto postponed = obstacle(host, pacing)) co_return std::move(*postponed);
  const auto lock = co_await client_.create(api::resources::kSecrets, kSystemNamespace,
                                            secret_with(kChallengeSecret, {}), client::WriteOptions());
  if (!lock.ok() && lock.error().is(Reason::kAlreadyExists)) {
    const auto held =
        co_await client_.get(api::resources::kSecrets, api::Key(kSystemNamespace, kChallengeSecret));
    auto since = held.ok() ? rt::parse_time(api::secret_value(*held, "renewed")) : std::nullopt;
    if (held.ok() && !since) since = rt::parse_time(api::metadata_of(*held).creation_timestamp());
    if (since && std::chrono::abs(clock_.now() - *since) > kLockLife) co_await unlock(*held);
    co_return Outcome{Outcome::Kind::kPostponed, kLockedPause};
  }
  MK_CO_TRY(lock);
  held_lock_ = *lock;
  auto outcome = co_await issue_locked(host, *lock);
  if (co_await unlock(*lock)) held_lock_ = {};
  co_return outcome;
}

rt::Task<Result<AcmeIssuer::Outcome>> AcmeIssuer::issue_locked(std::string host, api::Object lock) {
  // The previous holder of the lock may have obtained this certificate, or failed to.
  co_await clock_.sleep_for(kSpreadTime);
  MK_CO_ASSIGN(Pacing pacing, co_await read_pacing());
  if (auto postponed = obstacle(host, pacing)) co_return std::move(*postponed);
  if (hosts_.at(host).renew_at == 0) pacing.limit.count(std::string(hosts_.at(host).about.ns()));
  Setback setback;
  const bool uses_dns = hosts_.at(host).uses_dns;
  const auto limit = uses_dns ? kDnsOrderTime : kOrderTime;
  const auto ordered = co_await rt::with_timeout(clock_, limit, order(host, std::move(lock), setback));
  std::erase_if(dns_attempts_,
                [this](const auto& each) { return clock_.mono() - each.second > kAttemptMemory; });
  if (uses_dns) dns_attempts_[std::string(challenge_domain(host))] = clock_.mono();
  if (setback.is_name_in_use) {
    // The name's other host, a wildcard or its domain, must wait as well.
    const std::string domain(challenge_domain(host));
    for (const std::string& each : {domain, "*." + domain}) pauses_[each] = clock_.mono() + kUsualPause;
    co_return Outcome{Outcome::Kind::kNameInUse, kUsualPause};
  }
  const std::int64_t now = rt::unix_seconds(clock_.now());
  Outcome out{Outcome::Kind::kIssued, kUsualPause};
  if (ordered && ordered->ok()) {
    pacing.pauses.succeed(host);
  } else {
    out = {Outcome::Kind::kFailed, pacing.pauses.fail(host, now, setback.retry_after),
           ordered ? ordered->error().message()
                   : "the order took longer than " + std::to_string(limit.count()) + " minutes"};
  }
  api::Object secret =
      secret_with(kPausesSecret, {{"pauses", pacing.pauses.text(now)}, {"orders", pacing.limit.text()}});
  if (const auto stored = co_await store(std::move(secret)); !stored.ok())
    kLog.warn("cannot store the pauses of ACME orders", "error", stored.error().message());
  co_return out;
}

rt::Task<Result<AcmeIssuer::Pacing>> AcmeIssuer::read_pacing() {
  const auto found =
      co_await client_.get(api::resources::kSecrets, api::Key(kSystemNamespace, kPausesSecret));
  if (!found.ok() && !found.error().is(Reason::kNotFound)) co_return found.error();
  const auto text = [&found](const char* key) { return found.ok() ? api::secret_value(*found, key) : ""; };
  co_return Pacing{OrderPauses(text("pauses"), settings_),
                   OrderLimit(text("orders"), rt::unix_seconds(clock_.now()))};
}

// A lock that is not released expires.
rt::Task<bool> AcmeIssuer::unlock(api::Object lock) {
  client::DeleteOptions options;
  options.uid = lock.uid();
  const auto removed = co_await client_.remove(api::resources::kSecrets, lock.key(), std::move(options));
  co_return removed.ok();
}

// Ends when another server has taken the lock, or when the settings change: they may correct this order.
rt::Task<> AcmeIssuer::keep_lock(api::Object lock) {
  const AcmeSettings used = settings_;
  for (auto due = clock_.mono() + kLockRenewal; used == settings_; co_await clock_.wait_until(wake_, due)) {
    if (clock_.mono() < due) continue;
    due = clock_.mono() + kLockRenewal;
    const api::Object renewed = secret_with(kChallengeSecret, {{"renewed", rt::format_time(clock_.now())}});
    api::Draft<api::corev1::Secret> changed(renewed);
    changed.metadata().uid().set(lock.uid());
    const auto kept =
        co_await client_.update(api::resources::kSecrets, changed.finish(), "", client::WriteOptions());
    if (!kept.ok() && (kept.error().is(Reason::kNotFound) || kept.error().is(Reason::kConflict))) co_return;
  }
}

rt::Task<> AcmeIssuer::release_lock() {
  if (held_lock_)
    (void)co_await rt::with_timeout(clock_, kReleaseTime, unlock(std::exchange(held_lock_, {})));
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
  if (pki::signing_algorithm(key) != pki::JwtAlgorithm::kEs256)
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

rt::Task<Result<void>> AcmeIssuer::order(std::string host, api::Object lock, Setback& setback) {
  MK_CO_ASSIGN(std::string key, co_await account_key());
  const std::string server = settings_.server;
  std::string replaces = hosts_.contains(host) ? hosts_.at(host).renewal_id : "";
  AcmeClient acme(loop_, clock_, settings_, std::move(key));
  AcmeClient::Publish tell = [this, host, lock](std::string token, std::string authorization) {
    return publish(host, lock, std::move(token), std::move(authorization));
  };
  Result<pki::KeyPair> pair = invalid("the order has lost its lock");
  if (hosts_.contains(host) && hosts_.at(host).uses_dns) {
    co_await rt::race(rt::store_into(acme.order_by_dns(host, lego_job(host)), pair), keep_lock(lock));
  } else {
    pair = co_await acme.order(host, std::move(replaces), std::move(tell));
  }
  setback = {acme.retry_after(), acme.found_name_in_use()};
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
