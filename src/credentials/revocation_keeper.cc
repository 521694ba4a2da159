#include "revocation_keeper.h"

#include <algorithm>

#include "mk/api/resource.h"
#include "mk/apiserver/node_names.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"
#include "mk/rt/backoff.h"
#include "token_keeper.h"

namespace mk::credentials {
namespace {

constexpr Log kLog("node");
constexpr std::size_t kDeletedTokensMax = 1024;

// The token of `mk kubeconfig` is bound to its Secret, so the deletion of either kind revokes a token.
bool holds_bootstrap_token(const api::Object& secret) {
  return secret.name().starts_with("bootstrap-token-") || secret.name().starts_with("mk-kubeconfig-");
}

Result<void> unless_gone(Result<api::Object> deleted) {
  return deleted.ok() || deleted.error().is(Reason::kNotFound) ? ok()
                                                               : Result<void>(std::move(deleted).error());
}

}  // namespace

rt::Task<> RevocationKeeper::start(client::Client& admin) {
  admin_ = &admin;
  known_ = instance::read_revocations(paths_).value_or(instance::Revocations());
  (void)co_await rt::with_timeout(*process_.clock, std::chrono::seconds(10), reapply());
  group_.spawn("record revocations", follow());
}

rt::Task<Result<void>> RevocationKeeper::reapply() {
  if (!file_exists(paths_.restored_mark())) co_return ok();
  for (const auto& [node, removal] : known_.nodes) MK_CO_TRY(co_await reapply_removal(node, removal));
  MK_CO_ASSIGN(const auto secrets,
               co_await admin_->list(api::resources::kSecrets, "kube-system", client::ListOptions()));
  for (const api::Object& secret : secrets.items)
    if (std::ranges::count(known_.deleted_bootstrap_tokens, secret.uid()) > 0)
      MK_CO_TRY(unless_gone(
          co_await admin_->remove(api::resources::kSecrets, secret.key(), client::DeleteOptions())));
  // A webhook may refuse to annotate a volume, so the successors come after all that shuts a machine out.
  apiserver::NodeNames names(*admin_, *process_.clock);
  for (const auto& [node, removal] : known_.nodes) {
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
  co_return remove_tree(paths_.restored_mark());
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
    MK_CO_TRY(unless_gone(co_await admin_->remove(api::resources::kSecrets, claim, client::DeleteOptions())));
  if (removal.successor.empty())
    MK_CO_TRY(unless_gone(
        co_await admin_->remove(api::resources::kNodes, api::Key("", node), client::DeleteOptions())));
  co_return co_await put_secret(removed, std::move(removal.removed));
}

rt::Task<Result<void>> RevocationKeeper::put_secret(api::Key key, api::JsonObject data) {
  apiserver::NodeNames names(*admin_, *process_.clock);
  co_return co_await names.keep(key.name, std::move(data), true);
}

rt::Task<> RevocationKeeper::follow() {
  RetriedWork work("node", "RevocationFailed", "cannot repeat the removals from before the restore");

  for (rt::Backoff retry(std::chrono::seconds(1), std::chrono::seconds(30));;) {
    const auto done = co_await reapply();
    work.record(done);
    if (done.ok()) break;
    co_await process_.clock->sleep_for(retry.next());
  }
  secrets_ =
      std::make_unique<client::Informer>(*admin_, *process_.clock, *process_.random, api::resources::kSecrets,
                                         "kube-system", client::ListOptions());
  secrets_->start(group_);
  co_await secrets_->wait_synced();
  record();
  secrets_->on_change([this](const api::Object& before, const api::Object& after) {
    const api::Object& secret = after ? after : before;
    if (holds_bootstrap_token(secret) || secret.name() == kJoinTokensSecret ||
        !apiserver::removed_node_of(secret).empty() ||
        known_.nodes.contains(apiserver::read_node_claim(secret).name))
      record();
  });
}

void RevocationKeeper::record() {
  instance::Revocations now;
  for (const api::Object secret : secrets_->all()) {
    if (holds_bootstrap_token(secret)) now.bootstrap_tokens.emplace_back(secret.uid());
    if (secret.name() == kJoinTokensSecret)
      now.tokens_revision = parse_int(secret.resource_version()).value_or(0);
    const std::string node = apiserver::removed_node_of(secret);
    if (node.empty()) continue;
    const api::Object successor = secrets_->get(apiserver::node_claim_key(node));
    now.nodes[node] = {api::object(secret.json(), "data"),
                       successor ? api::object(successor.json(), "data") : api::JsonObject()};
  }
  std::ranges::sort(now.bootstrap_tokens);
  auto& deleted = now.deleted_bootstrap_tokens = std::move(known_.deleted_bootstrap_tokens);
  std::ranges::set_difference(known_.bootstrap_tokens, now.bootstrap_tokens, std::back_inserter(deleted));
  if (deleted.size() > kDeletedTokensMax) deleted.erase(deleted.begin(), deleted.end() - kDeletedTokensMax);
  known_ = std::move(now);
  if (const auto written = instance::write_revocations(paths_, known_); !written.ok())
    kLog.warn("cannot record the revoked credentials, so a restore may undo them", "error",
              written.error().message());
}

}  // namespace mk::credentials
