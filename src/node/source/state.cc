#include "source/state.h"

#include <algorithm>

#include "mk/api/editors/corev1.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/secrets.h"
#include "mk/base/strings.h"

namespace mk::node {
namespace {

using api::resources::kSecrets;

constexpr const char *kStateNamespace = "kube-system", *kStateName = "mk-source", *kContentKey = "content";
constexpr const char *kStateType = "mk.io/source", *kRevisionType = "mk.io/source-revision";
// The server has all Secrets in memory.
constexpr std::size_t kRevisionsMax = 10, kRevisionsBytesMax = 512 << 10;

api::Key key_of_revision(const std::string& id) {
  return {kStateNamespace, std::string(kStateName) + "-" + id};
}

api::Object secret_of(const std::string& name, const char* type, std::string_view content,
                      const std::string& resource_version) {
  api::Draft<api::corev1::Secret> secret;
  secret.set_kind();
  secret.metadata().name().set(name);
  secret.metadata().ns().set(kStateNamespace);
  if (!resource_version.empty()) secret.metadata().resource_version().set(resource_version);
  secret.type().set_text(type);
  secret.data()[kContentKey].set(base64_encode(content));
  return secret.finish();
}

}  // namespace

bool SourceState::has(const std::string& id) const {
  return std::ranges::count(revisions, id, &StoredRevision::id) > 0;
}

void SourceState::put_in_force(StoredRevision revision) {
  std::erase_if(revisions, [&revision](const StoredRevision& each) { return each.id == revision.id; });
  revisions.insert(revisions.begin(), std::move(revision));
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < std::min(revisions.size(), kRevisionsMax); ++count) {
    bytes += revisions[count].bytes;
    if (count >= 2 && bytes > kRevisionsBytesMax) break;
  }
  revisions.resize(count);
}

rt::Task<Result<SourceState>> load_state(client::Client& admin) {
  const auto secret = co_await admin.get(kSecrets, {kStateNamespace, kStateName});
  if (!secret.ok() && secret.error().is(Reason::kNotFound)) co_return SourceState();
  if (!secret.ok()) co_return secret.error();
  auto out = api::record::parse<SourceState>(api::secret_value(*secret, kContentKey), own_data());
  if (!out.ok()) co_return std::move(out).error().wrap("the Secret kube-system/mk-source");
  out->resource_version = secret->resource_version();
  co_return out;
}

rt::Task<Result<void>> save_state(client::Client& admin, SourceState& state) {
  const api::Object secret =
      secret_of(kStateName, kStateType, api::to_json(api::record::encode(state)), state.resource_version);
  auto write = state.resource_version.empty()
                   ? admin.create(kSecrets, kStateNamespace, secret, client::WriteOptions())
                   : admin.update(kSecrets, secret, "", client::WriteOptions());
  MK_CO_ASSIGN(const api::Object saved, co_await std::move(write));
  state.resource_version = saved.resource_version();
  co_return ok();
}

rt::Task<Result<void>> store_revision(client::Client& admin, const Revision& revision) {
  const api::Object secret = secret_of(key_of_revision(revision.id).name, kRevisionType, revision.packed, "");
  const auto created = co_await admin.create(kSecrets, kStateNamespace, secret, client::WriteOptions());
  if (created.ok() || created.error().is(Reason::kAlreadyExists)) co_return ok();
  co_return created.error();
}

rt::Task<Result<Revision>> load_revision(client::Client& admin, std::string id) {
  MK_CO_ASSIGN(const api::Object secret, co_await admin.get(kSecrets, key_of_revision(id)));
  co_return Revision{std::move(id), api::secret_value(secret, kContentKey)};
}

rt::Task<Result<void>> remove_forgotten_revisions(client::Client& admin, const SourceState& state) {
  client::ListOptions options;
  options.field_selector = std::string("type=") + kRevisionType;
  MK_CO_ASSIGN(const auto stored, co_await admin.list(kSecrets, kStateNamespace, options));
  const std::string prefix = key_of_revision("").name;
  for (const api::Object& each : stored.items) {
    if (!each.name().starts_with(prefix) || state.has(std::string(each.name().substr(prefix.size()))))
      continue;
    MK_CO_TRY(client::ignore_not_found(co_await admin.remove(kSecrets, each.key(), client::DeleteOptions())));
  }
  co_return ok();
}

}  // namespace mk::node
