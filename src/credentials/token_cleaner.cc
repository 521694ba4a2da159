#include "token_cleaner.h"

#include "mk/api/resource.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"

namespace mk::credentials {
namespace {

client::ListOptions bootstrap_tokens() {
  client::ListOptions out;
  out.field_selector = "type=bootstrap.kubernetes.io/token";
  return out;
}

}  // namespace

TokenCleaner::TokenCleaner(client::Client& client, rt::Clock& clock, rt::Random& random)
    : client_(client),
      clock_(clock),
      tokens_(client, clock, random, api::resources::kSecrets, "kube-system", bootstrap_tokens()) {
  tokens_.on_change([this](const api::Object&, const api::Object&) {
    dirty_ = true;
    changed_.notify_all();
  });
}

void TokenCleaner::start(rt::Group& group) {
  tokens_.start(group);
  group.spawn("delete expired bootstrap tokens", run());
}

rt::Task<> TokenCleaner::until_changed() {
  while (!dirty_) co_await changed_.wait();
}

rt::Task<> TokenCleaner::run() {
  for (;;) {
    dirty_ = false;
    const auto pause = co_await remove_expired();
    if (pause) {
      co_await rt::race(until_changed(), clock_.sleep_for(*pause));
    } else {
      co_await until_changed();
    }
  }
}

rt::Task<std::optional<rt::Duration>> TokenCleaner::remove_expired() {
  constexpr rt::Duration kPauseMax =
      std::chrono::minutes(1);  // for retries, and because the clock may be set
  std::optional<rt::Duration> pause;
  std::vector<api::Object> expired;
  for (const api::Object& token : tokens_.all()) {
    const std::string expiration = base64_decode(api::str(token.json(), "data.expiration")).value_or("");
    if (expiration.empty() || token.deleting()) continue;
    // Authentication refuses a token whose expiration is no time, too.
    const rt::WallTime now = clock_.now(), ends = rt::parse_time(expiration).value_or(now);
    if (ends <= now) expired.push_back(token);
    pause = std::min(pause.value_or(kPauseMax), ends <= now ? kPauseMax : ends - now);
  }
  for (const api::Object& token : expired) {
    client::DeleteOptions unchanged;
    unchanged.resource_version = token.resource_version();
    const auto removed = co_await client_.remove(api::resources::kSecrets, token.key(), std::move(unchanged));
    if (!removed.ok() && !removed.error().is(Reason::kNotFound) && !removed.error().is(Reason::kConflict))
      Log("node").warn("cannot delete an expired token, will retry", "error", removed.error().message());
  }
  co_return pause;
}

}  // namespace mk::credentials
