#include "serviceaccount/token_secrets.h"

#include "kit/objects.h"
#include "mk/api/editors/authenticationv1.h"
#include "mk/base/strings.h"

namespace mk::controller {

namespace authenticationv1 = api::authenticationv1;

using api::Object;
using api::resources::kSecrets;
using api::resources::kServiceAccounts;

namespace {

constexpr std::string_view kAccountName = "kubernetes.io/service-account.name",
                           kAccountUid = "kubernetes.io/service-account.uid";
const std::string kByAccount = "service-account";
// The longest that a token may be asked for; it ends with its Secret or its account.
constexpr std::int64_t kForEver = std::int64_t{1} << 32;

std::vector<std::string> account_index(const Object& secret) {
  return {std::string(secret.ns()) + "/" + std::string(secret.annotation(kAccountName))};
}

std::string data_of(const Object& secret, const char* key) {
  return base64_decode(corev1::Secret(secret).data()[key]).value_or("");
}

}  // namespace

TokenSecrets::TokenSecrets(Context& context_)
    : Controller(context_, kSharedInformers, 1),
      secrets_(watch_selected(kSecrets, "type=kubernetes.io/service-account-token", self)),
      accounts_(watch(kServiceAccounts, [this](const Object& before, const Object& after) {
        Keys keys;
        for (const auto& secret : secrets_.by_index(kByAccount, (after ? after : before).key().str()))
          keys.push_back(secret.key());
        return keys;
      })) {
  secrets_.add_index(kByAccount, account_index);
}

// Empty: there is no such account (any more).
rt::Task<Result<Object>> TokenSecrets::account_of(Object secret) {
  const api::Key key(std::string(secret.ns()), std::string(secret.annotation(kAccountName)));
  const auto right = [uid = std::string(secret.annotation(kAccountUid))](const Object& account) {
    return account && (uid.empty() || uid == account.uid());
  };
  auto account = accounts_.get(key);
  if (right(account)) co_return account;
  // The cache may be behind; what is deleted for it does not come back.
  auto live = co_await client().get(kServiceAccounts, key);
  if (live.ok() && right(*live)) co_return *live;
  if (live.ok() || live.error().is(Reason::kNotFound)) co_return Object();
  co_return std::move(live).error();
}

rt::Task<Result<std::string>> TokenSecrets::make_token(Object secret, Object account) {
  api::Draft<authenticationv1::TokenRequest> request;
  request.set_kind();
  request.spec().expiration_seconds().set(kForEver);
  const auto bound = request.spec().bound_object_ref();
  bound.api_version().set(corev1::Secret::kApiVersion);
  bound.kind().set(corev1::Secret::kKind);
  bound.name().set(secret.name());
  bound.uid().set(secret.uid());
  MK_CO_ASSIGN(const Object answer, co_await client().create_subresource(kServiceAccounts, account.key(),
                                                                         "token", request.finish()));
  co_return std::string(authenticationv1::TokenRequest(answer).status().token());
}

rt::Task<Result<void>> TokenSecrets::reconcile(api::Key key) {
  const auto secret = secrets_.get(key);
  if (!secret || secret.deleting()) co_return ok();
  MK_CO_ASSIGN(const Object account, co_await account_of(secret));
  if (!account) {
    client::DeleteOptions options;
    options.uid = secret.uid();
    co_return client::ignore_not_found(co_await client().remove(kSecrets, key, std::move(options)));
  }
  std::map<std::string, std::string> wanted{{"ca.crt", context().options.ca_pem}, {"namespace", key.ns}};
  wanted["token"] = data_of(secret, "token");
  const bool complete = !wanted["token"].empty() && data_of(secret, "ca.crt") == wanted["ca.crt"] &&
                        data_of(secret, "namespace") == key.ns &&
                        secret.annotation(kAccountUid) == account.uid();
  if (complete) co_return ok();
  if (wanted["token"].empty()) {
    MK_CO_ASSIGN(wanted["token"], co_await make_token(secret, account));
  }
  api::Draft<corev1::Secret> filled(secret);
  for (const auto& [name, text] : wanted) filled.data()[name].set(base64_encode(text));
  filled.metadata().annotations()[kAccountUid].set(account.uid());
  MK_CO_TRY(co_await client().update(kSecrets, filled.finish(), "", client::WriteOptions()));
  co_return ok();
}

}  // namespace mk::controller
