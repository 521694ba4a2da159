#include "token_keeper.h"

#include "mk/api/json.h"
#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/rt/backoff.h"

namespace mk::credentials {

using api::JsonObject;

namespace {

constexpr Log kLog("node");
constexpr SharedSecret::Name kName{kJoinTokensSecret, "mk join tokens"};
constexpr rt::Duration kFirstPause = std::chrono::milliseconds(200), kLongestPause = std::chrono::seconds(30);
constexpr std::size_t kTokenLength = 32;

}  // namespace

TokenKeeper::TokenKeeper(instance::Process& process, instance::ServerFiles& files, std::string data_dir)
    : process_(process), files_(files), data_dir_(std::move(data_dir)), group_(process.loop.executor()) {
  tokens_.known = false;
}

rt::Task<> TokenKeeper::start(client::Client& admin) {
  secret_ = std::make_unique<SharedSecret>(process_, admin, kName, files_.encryption_key());
  const bool agreed = co_await try_to_agree();
  if (!agreed) group_.spawn("agree on the join tokens", keep_trying());
  secret_->follow(group_, [this](const api::Json& tokens) { (void)take(tokens); });
  cleaner_ = std::make_unique<TokenCleaner>(admin, *process_.clock, *process_.random);
  cleaner_->start(group_);
}

rt::Task<bool> TokenKeeper::try_to_agree() {
  const auto agreed = co_await agree();
  // Another server that starts may have been first.
  if (agreed.ok() || !(agreed.error().is(Reason::kConflict) || agreed.error().is(Reason::kAlreadyExists)))
    agreement_.record(agreed);
  co_return agreed.ok();
}

rt::Task<> TokenKeeper::keep_trying() {
  for (rt::Backoff retry(kFirstPause, kLongestPause);;) {
    co_await process_.clock->sleep_for(retry.next());
    const bool agreed = co_await try_to_agree();
    if (agreed) co_return;
  }
}

// Takes the cluster's tokens, or tells the cluster those that this server was given.
rt::Task<Result<void>> TokenKeeper::agree() {
  MK_CO_ASSIGN(const auto found, co_await secret_->read());
  if (take(found.json) && !files_.new_agent_token && !files_.new_token) co_return ok();
  std::string agent = files_.new_agent_token ? files_.agent_token_flag : files_.agent_token;
  std::string server = files_.new_token ? files_.token_flag : files_.token;
  co_return co_await publish(std::move(agent), std::move(server), found.version);
}

rt::Task<Result<void>> TokenKeeper::publish(std::string agent, std::string server, std::string version) {
  JsonObject values;
  values["agent"] = api::text(agent);
  values["server"] = api::text(server);
  const api::Json tokens(std::move(values));
  MK_CO_TRY(co_await secret_->write(tokens, std::move(version)));
  files_.new_token = files_.new_agent_token = false;
  MK_CO_TRY(remove_tree(instance::DataDirectory(data_dir_).newer_tokens_mark()));
  (void)take(tokens);
  co_return ok();
}

// A restore has brought back tokens that were rotated since.
bool TokenKeeper::has_newer_tokens() const {
  return file_exists(instance::DataDirectory(data_dir_).newer_tokens_mark());
}

// False: there are none, or they are outdated.
bool TokenKeeper::take(const api::Json& tokens) {
  if (has_newer_tokens()) return false;
  const std::string agent(api::str(tokens, "agent")), server(api::str(tokens, "server"));
  if (agent.empty() || server.empty()) return false;
  if (tokens_.known && (agent != tokens_.agent || server != tokens_.server))
    kLog.info("the join tokens were changed");
  files_.agent_token = agent;
  files_.token = server;
  tokens_ = {true, agent, server};
  if (const auto kept = instance::keep_tokens(files_, data_dir_); !kept.ok())
    kLog.warn("cannot write the join tokens to their files", "error", kept.error().message());
  return true;
}

rt::Task<Result<api::Json>> TokenKeeper::operate(apiserver::OperationCall call) {
  if (call.method != "POST" || !call.rest.empty())
    co_return Error(Reason::kMethodNotAllowed, "join tokens are rotated with POST");
  const std::string wanted(api::str(call.body, "token"));
  const bool agent = api::flag(call.body, "agent"), server = api::flag(call.body, "server");
  if (!wanted.empty()) MK_CO_TRY(instance::check_new_token("the new token", wanted));
  MK_CO_ASSIGN(const auto found, co_await secret_->read());
  (void)take(found.json);  // or it is written anew
  std::string next_agent = agent ? random_token(kTokenLength) : files_.agent_token;
  std::string next_server = files_.token;
  if (server) next_server = wanted.empty() ? random_token(kTokenLength) : wanted;
  MK_CO_TRY(co_await publish(std::move(next_agent), std::move(next_server), found.version));
  JsonObject out;
  out["agent"] = agent;
  out["server"] = server;
  co_return api::Json(std::move(out));
}

}  // namespace mk::credentials
