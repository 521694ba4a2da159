#pragma once

#include <map>
#include <string>

#include "acme/acme_client.h"
#include "acme/order_limit.h"
#include "acme/order_pauses.h"
#include "acme/provider_trial.h"
#include "ingress/translation.h"
#include "mk/client/event_recorder.h"
#include "mk/rt/event.h"
#include "mk/rt/loop.h"

namespace mk::gateway {

inline constexpr const char* kAcmeCertificates =
    "mk.io/acme=certificate";  // a selector of Secrets in kube-system
// This Secret tells every gateway the open challenge. It is also the lock that lets one server order at a
// time.
inline constexpr const char* kChallengeSecret = "mk-acme-challenge";

// Obtains and renews a certificate for each wanted host, and stores it in a Secret.
class AcmeIssuer {
 public:
  // `failures_changed` is called after a change of dns_failures() or provider_problem().
  AcmeIssuer(rt::Loop& loop, rt::Clock& clock, client::Client& client, client::EventRecorder& recorder,
             std::function<void()> failures_changed)
      : loop_(loop),
        clock_(clock),
        client_(client),
        recorder_(recorder),
        failures_changed_(std::move(failures_changed)) {}

  void want(const AcmeSettings& settings, std::map<std::string, AcmeHost> hosts);
  void serves_challenge(std::string host) { served_challenge_ = std::move(host); }  // of the present table
  const std::map<std::string, std::string>& dns_failures() const { return dns_failures_; }  // by host
  // Why this server's lego cannot use the DNS provider; "" if nothing is known against it.
  std::string provider_problem() const;
  rt::Task<> run();
  rt::Task<> release_lock();  // call this after run() was cancelled, so that no server waits for its expiry

 private:
  struct Outcome {
    enum class Kind { kIssued, kFailed, kPostponed, kPaused, kBeyondLimit, kNoProvider, kNameInUse };
    Kind kind;
    rt::Duration pause;  // until this server looks at the host again
    std::string error = {};
  };

  // What all servers share.
  struct Pacing {
    OrderPauses pauses;
    OrderLimit limit;  // renewals are exempt
  };
  struct Advice {
    std::int64_t renew_at = INT64_MAX;
    rt::MonoTime next_query = {};
  };
  struct Trial {
    DnsChallenge settings;
    std::string lego;  // its lego_identity()
    ProviderTrial result;
    rt::MonoTime again = rt::MonoTime::max();
  };
  // What a failed order tells beside its error.
  struct Setback {
    std::chrono::seconds retry_after{0};
    bool is_name_in_use = false;
  };

  rt::Task<> update_trial();
  LegoOrder::Job lego_job(const std::string& host) const;
  std::int64_t renewal_time(const AcmeHost& host) const;
  std::string next_host(rt::Duration& wait) const;
  std::string next_query(rt::Duration& wait) const;
  rt::Task<> ask_for_advice(std::string id);
  std::optional<Outcome> obstacle(const std::string& host, const Pacing& pacing) const;
  void report(const AcmeHost& wanted, const std::string& host, const Outcome& outcome);
  rt::Task<> news();
  rt::Task<Result<Outcome>> issue(std::string host);
  rt::Task<Result<Outcome>> issue_locked(std::string host, api::Object lock);
  rt::Task<Result<void>> order(std::string host, api::Object lock, Setback& setback);
  rt::Task<> keep_lock(api::Object lock);
  rt::Task<Result<Pacing>> read_pacing();
  rt::Task<Result<void>> store(api::Object secret);
  rt::Task<Result<void>> publish(std::string host, api::Object lock, std::string token,
                                 std::string authorization);
  rt::Task<Result<std::string>> account_key();
  rt::Task<bool> unlock(api::Object lock);

  rt::Loop& loop_;
  rt::Clock& clock_;
  client::Client& client_;
  client::EventRecorder& recorder_;
  const std::function<void()> failures_changed_;
  std::map<std::string, std::string> dns_failures_;
  AcmeSettings settings_;
  std::map<std::string, AcmeHost> hosts_;
  std::map<std::string, rt::MonoTime> pauses_;  // their ends; OrderPauses has those of all servers
  std::map<std::string, Advice> advice_;        // by the renewal_id of a host
  Trial trial_;
  std::map<std::string, rt::MonoTime> dns_attempts_;  // the end of the last one, by challenge_domain()
  api::Object held_lock_;
  std::string served_challenge_;
  bool changed_ = false;
  rt::Event wake_;
};

}  // namespace mk::gateway
