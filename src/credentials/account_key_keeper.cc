#include "account_key_keeper.h"

#include "mk/api/resource.h"
#include "mk/api/secrets.h"
#include "mk/base/log.h"
#include "mk/pki/jwt.h"

namespace mk::credentials {
namespace {

constexpr Log kLog("node");
constexpr SharedSecret::Name kAccountKeysSecret{"service-account-keys", "mk service account keys"};

}  // namespace

AccountKeyKeeper::AccountKeyKeeper(instance::Process& process, instance::AccountKeys& keys,
                                   std::string data_dir, ListServerVersions servers)
    : process_(process),
      keys_(keys),
      data_dir_(std::move(data_dir)),
      servers_(std::move(servers)),
      group_(process.loop.executor()) {}

rt::Task<> AccountKeyKeeper::start(apiserver::ApiServer& api, client::Client& admin,
                                   std::string sealing_key) {
  api_ = &api;
  admin_ = &admin;
  secret_ = std::make_unique<SharedSecret>(process_, admin, kAccountKeysSecret, std::move(sealing_key));
  const auto agreed = co_await agree();
  if (!agreed.ok()) group_.spawn("agree on the service account keys", keep_trying());
  secret_->follow(group_, [this](const api::Json& json) { take(json); });
}

// The Secret is older than this server's keys after a restore, and missing if it was deleted.
rt::Task<Result<void>> AccountKeyKeeper::agree() {
  MK_CO_ASSIGN(auto found, co_await secret_->read());
  if (!found.json.is_null()) take(found.json);
  const auto published = instance::parse_account_keys(found.json);
  if (!keys_.changed || (published.ok() && !keys_.follows(*published))) co_return ok();
  co_return co_await secret_->write(instance::to_json(keys_), std::move(found.version));
}

rt::Task<> AccountKeyKeeper::keep_trying() {
  for (;;) {
    co_await process_.clock->sleep_for(std::chrono::seconds(1));
    const auto agreed = co_await agree();
    if (agreed.ok()) co_return;
  }
}

void AccountKeyKeeper::take(const api::Json& json) {
  auto published = instance::parse_account_keys(json);
  if (!published.ok()) {
    kLog.error("cannot read the cluster's service account keys", "error", published.error().message());
    return;
  }
  if (!published->follows(keys_)) return;
  keys_ = std::move(published).value();
  api_->set_service_account_keys(keys_.all());
  // The next start reads the Secret again.
  if (const auto kept = instance::keep_account_keys(keys_, data_dir_); !kept.ok())
    kLog.error("cannot write the service account keys to their files", "error", kept.error().message());
  kLog.info("the service account keys were changed", "earlier keys that still verify", keys_.older.size());
}

rt::Task<Result<std::vector<std::string>>> AccountKeyKeeper::find_stale_secrets(instance::AccountKeys keys) {
  client::ListOptions tokens;
  tokens.field_selector = "type=kubernetes.io/service-account-token";
  MK_CO_ASSIGN(const auto secrets, co_await admin_->list(api::resources::kSecrets, "", std::move(tokens)));
  std::vector<std::string> out;
  for (const api::Object& secret : secrets.items) {
    const std::string token = api::secret_value(secret, "token");
    if (!token.empty() && !pki::verify_jwt(keys.all(), token).ok()) out.push_back(secret.key().str());
    co_await rt::yield();
  }
  co_return out;
}

rt::Task<Result<api::Json>> AccountKeyKeeper::operate(apiserver::OperationCall call) {
  if (call.method != "POST" || !call.rest.empty())
    co_return Error(Reason::kMethodNotAllowed, "service account keys are changed with POST");
  if (!secret_) co_return Error(Reason::kServiceUnavailable, "this server is starting; try again");
  MK_CO_TRY(co_await check_cluster_versions(*admin_, servers_, "service account keys are changed"));
  const bool retire = api::flag(call.body, "retire");
  const auto name = api::str(call.body, "algorithm");
  const auto present = pki::signing_algorithm(keys_.signing);
  const auto algorithm = name.empty() ? present : pki::parse_jwt_algorithm(name);
  if (!algorithm) co_return Error(Reason::kBadRequest, "the algorithm must be RS256 or ES256");
  std::string key;
  if (!retire) key = co_await process_.pool.run([made = *algorithm] { return pki::make_signing_key(made); });
  MK_CO_ASSIGN(auto found, co_await secret_->read());
  if (!found.json.is_null()) take(found.json);
  if (retire && keys_.older.empty())
    co_return Error(Reason::kConflict, "there is no earlier service account key to retire");
  const instance::AccountKeys next =
      retire ? instance::without_older_keys(keys_) : instance::with_new_key(keys_, key);
  api::JsonObject out{{"algorithm", api::text(pki::to_string(*algorithm))}};
  if (retire) {
    MK_CO_ASSIGN(const auto stale, co_await find_stale_secrets(next));
    out["staleSecrets"] = api::texts(stale);
  }
  const api::Json json = instance::to_json(next);
  MK_CO_TRY(co_await secret_->write(json, std::move(found.version)));
  take(json);
  co_return api::Json(std::move(out));
}

}  // namespace mk::credentials
