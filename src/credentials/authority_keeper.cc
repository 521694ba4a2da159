#include "authority_keeper.h"

#include "mk/api/json.h"
#include "mk/api/resource.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "revocation_keeper.h"

namespace mk::credentials {

namespace {

constexpr Log kLog("node");
constexpr SharedSecret::Name kAuthoritiesSecret{"authorities", "mk authorities"};
constexpr std::int64_t kReplaceBefore = std::int64_t{2} * 365 * 86400;
constexpr rt::Duration kAgreeAgain = std::chrono::seconds(10), kLookForEnd = std::chrono::hours(1);

api::Json description_of(const instance::ServerFiles& files) {
  return api::parse_json(instance::describe_authorities(files.ca, files.peer_ca), own_data(8)).value();
}

// A token does not depend on the CAs, so its holder could go on with a copy of the new CA's certificate.
rt::Task<Result<void>> revoke_tokens(client::Client& admin) {
  MK_CO_ASSIGN(const auto secrets,
               co_await admin.list(api::resources::kSecrets, "kube-system", client::ListOptions()));
  for (const api::Object& secret : secrets.items)
    if (holds_credential(secret))
      MK_CO_TRY(client::ignore_not_found(
          co_await admin.remove(api::resources::kSecrets, secret.key(), client::DeleteOptions())));
  co_return ok();
}

}  // namespace

AuthorityKeeper::AuthorityKeeper(instance::Process& process, instance::ServerFiles& files,
                                 std::string data_dir, ListServerVersions servers,
                                 std::function<void()> changed)
    : process_(process),
      files_(files),
      data_dir_(std::move(data_dir)),
      servers_(std::move(servers)),
      changed_(std::move(changed)),
      group_(process.loop.executor()) {}

void AuthorityKeeper::start(client::Client& admin, std::function<bool()> leads) {
  admin_ = &admin;
  secret_ = std::make_unique<SharedSecret>(process_, admin, kAuthoritiesSecret, files_.encryption_key());
  secret_->follow(group_, [this](const api::Json& json) { take(json); });
  if (files_.ca.has_history()) group_.spawn("agree on the CAs", agree());
  group_.spawn("replace CAs in time", replace_in_time(std::move(leads)));
}

// A snapshot that was restored, or somebody who deleted the Secret, has taken the others' knowledge back.
rt::Task<> AuthorityKeeper::agree() {
  for (;; co_await process_.clock->sleep_for(kAgreeAgain)) {
    auto found = co_await secret_->read();
    if (!found.ok()) continue;
    instance::ServerFiles theirs;
    const bool known = instance::read_authorities(api::to_json(found->json), theirs).ok();
    if (known && !files_.ca.follows(theirs.ca)) co_return;
    const auto written = co_await secret_->write(description_of(files_), std::move(found->version));
    if (written.ok()) co_return;
  }
}

void AuthorityKeeper::take(const api::Json& json) {
  instance::ServerFiles theirs;
  if (const auto read = instance::read_authorities(api::to_json(json), theirs); !read.ok()) {
    kLog.error("the cluster's CAs cannot be read", "error", read.error().message());
    return;
  }
  if (!theirs.ca.follows(files_.ca)) return;
  files_.ca = std::move(theirs.ca);
  files_.peer_ca = std::move(theirs.peer_ca);
  // The next start reads the Secret again.
  if (const auto kept = instance::keep_authorities(files_, data_dir_); !kept.ok())
    kLog.error("cannot write the cluster's new CAs to their files", "error", kept.error().message());
  kLog.info("the cluster's CAs were replaced", "earlier ones that still count", files_.ca.older.size());
  changed_();
}

rt::Task<Result<void>> AuthorityKeeper::replace(bool retire) {
  // Nodes of earlier versions would keep to the CA that they joined with, and be shut out.
  MK_CO_TRY(co_await check_cluster_versions(*admin_, servers_, "CAs are replaced"));
  MK_CO_ASSIGN(auto found, co_await secret_->read());
  if (!found.json.is_null()) take(found.json);
  instance::ServerFiles next;
  if (retire) {
    MK_CO_TRY(co_await revoke_tokens(*admin_));
    next.ca = instance::alone(files_.ca);
    next.peer_ca = instance::alone(files_.peer_ca);
  } else {
    MK_CO_ASSIGN(next.ca, instance::make_successor(files_.ca, "ca", process_.now_seconds()));
    MK_CO_ASSIGN(next.peer_ca, instance::make_successor(files_.peer_ca, "peer-ca", process_.now_seconds()));
  }
  const api::Json json = description_of(next);
  MK_CO_TRY(co_await secret_->write(json, std::move(found.version)));
  take(json);
  co_return ok();
}

rt::Task<> AuthorityKeeper::replace_in_time(std::function<bool()> leads) {
  RetriedWork work("node", "CertificateRenewalFailed", "cannot replace the cluster's CA, which expires soon");
  for (;;) {
    co_await process_.clock->sleep_for(kLookForEnd);
    const auto ca = pki::parse_certificate(files_.ca.certificate_pem);
    const bool is_due = leads() && ca.ok() && ca->not_after - process_.now_seconds() <= kReplaceBefore;
    if (is_due)
      work.record(co_await replace(false));
    else
      work.end();
  }
}

rt::Task<Result<api::Json>> AuthorityKeeper::operate(apiserver::OperationCall call, bool has_witness) {
  if (call.method != "POST" || !call.rest.empty())
    co_return Error(Reason::kMethodNotAllowed, "CAs are replaced with POST");
  if (!secret_) co_return Error(Reason::kServiceUnavailable, "this server is starting; try again");
  const bool retire = api::flag(call.body, "retire");
  if (retire && files_.ca.older.empty() && !files_.trusts_imported_cas())
    co_return Error(Reason::kConflict, "there is no earlier CA to retire");
  if (retire && has_witness)
    co_return Error(Reason::kConflict,
                    "a witness cannot renew its certificate; remove it with `mk node remove`, "
                    "retire the earlier CAs, and join it again");
  MK_CO_TRY(co_await replace(retire));
  co_return api::Json(api::JsonObject());
}

}  // namespace mk::credentials
