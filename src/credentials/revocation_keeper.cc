#include "revocation_keeper.h"

#include <algorithm>

#include "mk/api/resource.h"
#include "mk/apiserver/node_names.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/rt/backoff.h"
#include "token_keeper.h"

namespace mk::credentials {
namespace {

constexpr Log kLog("node");
constexpr std::size_t kDeletedTokensMax = 1024;
constexpr std::string_view kBootstrapTokenPrefix = "bootstrap-token-";

bool is_valid_token(const api::Object& secret) {
  return holds_credential(secret) && !secret.deleting();
}

std::string user_of_token(const api::Object& secret) {
  const std::string name(secret.name());
  return name.starts_with(kBootstrapTokenPrefix)
             ? "system:bootstrap:" + name.substr(kBootstrapTokenPrefix.size())
             : "system:serviceaccount:kube-system:" + name;
}

// Returns the part of the record that the Secrets of kube-system determine.
instance::Revocations revocations_in(const api::Objects& secrets) {
  instance::Revocations out;
  for (const api::Object secret : secrets) {
    if (is_valid_token(secret)) out.bootstrap_tokens.emplace_back(secret.uid());
    if (secret.name() == kJoinTokensSecret)
      out.tokens_revision = parse_int(secret.resource_version()).value_or(0);
    if (const std::string node = apiserver::removed_node_of(secret); !node.empty())
      out.nodes[node].removed = api::object(secret.json(), "data");
  }
  for (const api::Object secret : secrets)
    if (const auto found = out.nodes.find(apiserver::read_node_claim(secret).name); found != out.nodes.end())
      found->second.successor = api::object(secret.json(), "data");
  std::ranges::sort(out.bootstrap_tokens);
  return out;
}

}  // namespace

// The token of `mk kubeconfig` is bound to its Secret. The servers replace the front proxy's deleted key.
bool holds_credential(const api::Object& secret) {
  return secret.name().starts_with(kBootstrapTokenPrefix) || secret.name().starts_with("mk-kubeconfig-") ||
         secret.name() == "mk-front-proxy";
}

rt::Task<Result<void>> RevocationKeeper::start(apiserver::ApiServer& api, client::Client& admin) {
  api_ = &api;
  admin_ = &admin;
  is_reapplying_ = file_exists(paths_.restored_mark());
  auto known = instance::read_revocations(paths_);
  if (known.ok()) {
    known_ = std::move(known).value();
  } else if (is_reapplying_) {
    co_return std::move(known).error().wrap(
        "cannot repeat the revocations from before the restore; to start without them, delete " +
        paths_.restored_mark());
  }
  record();
  // An informer would be too late: the removal of a node ends all watches, and the informer then pauses.
  api.on_system_secret([this](const api::Object& secret) {
    if (holds_credential(secret) || secret.name() == kJoinTokensSecret ||
        !apiserver::removed_node_of(secret).empty() ||
        known_.nodes.contains(apiserver::read_node_claim(secret).name))
      record();
  });
  if (is_reapplying_) (void)co_await rt::with_timeout(*process_.clock, std::chrono::seconds(10), reapply());
  group_.spawn("record revocations", keep_trying());
  co_return ok();
}

rt::Task<Result<void>> RevocationKeeper::reapply() {
  const instance::Revocations known = known_;  // each write below replaces known_
  for (const auto& [node, removal] : known.nodes) MK_CO_TRY(co_await reapply_removal(node, removal));
  MK_CO_ASSIGN(const auto secrets,
               co_await admin_->list(api::resources::kSecrets, "kube-system", client::ListOptions()));
  for (const api::Object& secret : secrets.items)
    if (std::ranges::count(known.deleted_bootstrap_tokens, secret.uid()) > 0)
      MK_CO_TRY(client::ignore_not_found(
          co_await admin_->remove(api::resources::kSecrets, secret.key(), client::DeleteOptions())));
  // A webhook may refuse to annotate a volume, so the successors come after all that shuts a machine out.
  apiserver::NodeNames names(*admin_, *process_.clock);
  for (const auto& [node, removal] : known.nodes) {
    const api::Key claim = apiserver::node_claim_key(node);
    const auto stored = [&secrets](const api::Key& key) {
      const auto found = std::ranges::find(secrets.items, key, &api::Object::key);
      return found == secrets.items.end() ? api::Object() : *found;
    };
    const api::Object removed = stored(apiserver::node_removal_key(node));
    const bool is_outdated = removed && apiserver::refuses_until(api::object(removed.json(), "data")) >
                                            apiserver::refuses_until(removal.removed);
    if (removal.successor.empty() || stored(claim) || is_outdated) continue;
    MK_CO_TRY(co_await names.withhold_volumes(node));
    MK_CO_TRY(co_await put_secret(claim, removal.successor));
  }
  MK_CO_TRY(remove_tree(paths_.restored_mark()));
  is_reapplying_ = false;
  record();
  co_return ok();
}

// The record of the removal comes last, because it tells a repetition that the rest is done.
rt::Task<Result<void>> RevocationKeeper::reapply_removal(std::string node,
                                                         instance::Revocations::Removal removal) {
  const api::Key claim = apiserver::node_claim_key(node), removed = apiserver::node_removal_key(node);
  const auto stored = co_await admin_->get(api::resources::kSecrets, removed);
  if (!stored.ok() && !stored.error().is(Reason::kNotFound)) co_return stored.error();
  if (stored.ok() && apiserver::refuses_until(api::object(stored->json(), "data")) >=
                         apiserver::refuses_until(removal.removed))
    co_return ok();
  kLog.info("the node was removed after the snapshot was saved, and stays removed", "node", node);
  const auto former = co_await admin_->get(api::resources::kSecrets, claim);
  if (!former.ok() && !former.error().is(Reason::kNotFound)) co_return former.error();
  // Any other successor gets the name only after reapply() has withheld the volumes.
  if (former.ok() && apiserver::read_node_claim(*former).server != 0 && removal.successor.contains("server"))
    MK_CO_TRY(co_await put_secret(claim, removal.successor));
  else
    MK_CO_TRY(client::ignore_not_found(
        co_await admin_->remove(api::resources::kSecrets, claim, client::DeleteOptions())));
  if (removal.successor.empty())
    MK_CO_TRY(client::ignore_not_found(
        co_await admin_->remove(api::resources::kNodes, api::Key("", node), client::DeleteOptions())));
  co_return co_await put_secret(removed, std::move(removal.removed));
}

rt::Task<Result<void>> RevocationKeeper::put_secret(api::Key key, api::JsonObject data) {
  apiserver::NodeNames names(*admin_, *process_.clock);
  co_return co_await names.keep(key.name, std::move(data), true);
}

rt::Task<> RevocationKeeper::keep_trying() {
  RetriedWork work("node", "RevocationFailed",
                   "cannot repeat the revocations from before the restore, so no machine can join");
  for (rt::Backoff retry(std::chrono::seconds(1), std::chrono::seconds(30)); is_reapplying_;) {
    work.record(co_await reapply());
    if (is_reapplying_) co_await process_.clock->sleep_for(retry.next());
  }
  for (;;) {
    while (!recording_.is_failing()) co_await recording_failed_.wait();
    co_await process_.clock->sleep_for(std::chrono::seconds(5));
    record();
  }
}

void RevocationKeeper::record() {
  const api::Objects secrets = api_->system_secrets();
  instance::Revocations now = revocations_in(secrets);
  suspended_users_.clear();
  if (is_reapplying_) {
    now.tokens_revision = std::max(now.tokens_revision, known_.tokens_revision);
    for (auto& [node, removal] : known_.nodes) {
      const auto stored = now.nodes.find(node);
      const std::int64_t until = apiserver::refuses_until(removal.removed);
      const std::int64_t stored_until =
          stored == now.nodes.end() ? 0 : apiserver::refuses_until(stored->second.removed);
      if (stored_until < until) suspended_users_.insert("system:node:" + node);
      if (stored_until <= until) now.nodes[node] = std::move(removal);
    }
  }
  auto& deleted = now.deleted_bootstrap_tokens = std::move(known_.deleted_bootstrap_tokens);
  for (const api::Object secret : secrets) {
    if (!is_reapplying_ || !is_valid_token(secret)) continue;
    if (std::ranges::count(deleted, secret.uid()) == 0) continue;
    suspended_users_.insert(user_of_token(secret));
    std::erase(now.bootstrap_tokens, secret.uid());
  }
  std::ranges::set_difference(known_.bootstrap_tokens, now.bootstrap_tokens, std::back_inserter(deleted));
  if (deleted.size() > kDeletedTokensMax) deleted.erase(deleted.begin(), deleted.end() - kDeletedTokensMax);
  known_ = std::move(now);
  recording_.record(instance::write_revocations(paths_, known_));
  if (recording_.is_failing()) recording_failed_.notify_all();
}

}  // namespace mk::credentials
