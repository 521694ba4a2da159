#include "mk/apiserver/node_names.h"

#include <algorithm>

#include "auth/removed_nodes.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/resource.h"
#include "mk/api/secrets.h"
#include "mk/api/validation.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/advice.h"
#include "mk/base/removal.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "mk/pki/foreign.h"

namespace mk::apiserver {

using api::JsonObject;

namespace {

constexpr const char* kSystem = "kube-system";
constexpr const char* kControlPlane = "node-role.kubernetes.io/control-plane";
constexpr std::size_t kPasswordMin = 16;

api::Json encoded(const std::string& value) {
  return api::text(base64_encode(value));
}

JsonObject claim_data(const NodeClaim& claim) {
  JsonObject data;
  data["hash"] = encoded(pki::sha256_hex(claim.password));
  if (claim.server != 0) data["server"] = encoded(std::to_string(claim.server));
  return data;
}

// The id of the server that has the name; 0: an agent.
std::uint64_t owner_of(const api::Object& claimed) {
  return static_cast<std::uint64_t>(parse_int(api::secret_value(claimed, "server")).value_or(0));
}

bool is_among(const std::vector<std::uint64_t>& servers, std::uint64_t id) {
  return std::find(servers.begin(), servers.end(), id) != servers.end();
}

// Of a node that came with another cluster (`mk migrate`) k3s' hash is known, until it claims its name.
bool is_known_by_k3s(const api::Object& claimed, const std::string& password) {
  const std::string hash = api::secret_value(claimed, "hash");
  return pki::is_scrypt_hash(hash) && pki::scrypt_matches(hash, password);
}

Error taken(const std::string& name) {
  return Error(
      Reason::kForbidden,
      "node name " + name +
          " belongs to another machine: choose another with --node-name. If that machine is gone, or was "
          "reinstalled, run `kubectl delete node " +
          name + "`, or `mk node remove " + name + "` on a server");
}

}  // namespace

api::Key node_claim_key(const std::string& node) {
  return api::Key(kSystem, node + kNodePasswordSuffix);
}

api::Key node_removal_key(const std::string& node) {
  return api::Key(kSystem, node + kNodeRemovedSuffix);
}

std::string removed_node_of(const api::Object& secret) {
  if (!secret.name().ends_with(kNodeRemovedSuffix)) return "";
  return std::string(secret.name().substr(0, secret.name().rfind(kNodeRemovedSuffix)));
}

std::int64_t refuses_until(const JsonObject& removal_data) {
  const api::Json* until = removal_data.if_contains("until");
  if (until == nullptr || !until->is_string()) return 0;
  return parse_int(base64_decode(until->get_string()).value_or("")).value_or(0);
}

StoredNodeClaim read_node_claim(const api::Object& secret) {
  if (!secret || !secret.name().ends_with(kNodePasswordSuffix)) return {};
  return {std::string(secret.name().substr(0, secret.name().rfind(kNodePasswordSuffix))), owner_of(secret),
          !api::secret_value(secret, "registered").empty(), !api::secret_value(secret, "held").empty()};
}

api::Object with_node_claim(const api::Object& secret, const StoredNodeClaim& claim) {
  api::Draft<api::corev1::Secret> draft(secret);
  const auto data = draft.data();
  data.create();
  if (claim.server == 0) data["server"].erase();
  if (claim.registered) data["registered"].set(base64_encode("true"));
  api::set_unless_empty(data["held"], claim.held ? base64_encode("true") : "");
  return draft.finish();
}

rt::Task<Result<api::Object>> NodeNames::find(std::string name) {
  api::Key key(kSystem, std::move(name));
  auto found = co_await admin_.get(api::resources::kSecrets, std::move(key));
  if (!found.ok() && found.error().is(Reason::kNotFound)) co_return api::Object();
  co_return found;
}

// kAlreadyExists without `replace`, when there is one. kConflict if it is no longer at a given `version`.
rt::Task<Result<void>> NodeNames::keep(std::string name, JsonObject data, bool replace, std::string version) {
  JsonObject metadata, secret;
  metadata["name"] = api::text(name);
  metadata["namespace"] = kSystem;
  secret["apiVersion"] = "v1";
  secret["kind"] = "Secret";
  secret["metadata"] = std::move(metadata);
  secret["type"] = kNodeClaimType;
  secret["data"] = std::move(data);
  const api::Object object{api::Json(std::move(secret))};
  auto created = co_await admin_.create(api::resources::kSecrets, kSystem, object, client::WriteOptions());
  if (created.ok()) co_return ok();
  if (!replace || !created.error().is(Reason::kAlreadyExists)) co_return std::move(created).error();
  const api::Object next = api::edited(api::AnyObject(object), [&version](auto& draft) {
    api::set_unless_empty(draft.metadata().resource_version(), version);
  });
  MK_CO_TRY(co_await admin_.update(api::resources::kSecrets, next, "", client::WriteOptions()));
  co_return ok();
}

rt::Task<Result<void>> NodeNames::claim(NodeClaim claim) {
  if (const auto wrong = api::check_dns1123_subdomain(claim.name); !wrong.empty())
    co_return Error(Reason::kInvalid, "node name \"" + claim.name + "\": " + join(wrong, "; ") +
                                          "; choose another with --node-name");
  if (claim.password.size() < kPasswordMin)
    co_return Error(Reason::kBadRequest,
                    "nodePassword must have at least " + std::to_string(kPasswordMin) + " characters");
  const std::string hash = pki::sha256_hex(claim.password);
  MK_CO_ASSIGN(const api::Object removed, co_await find(claim.name + kNodeRemovedSuffix));
  if (claim.server == 0 && pki::equal_secrets(api::secret_value(removed, "hash"), hash))
    co_return Error(Reason::kForbidden,
                    "this machine " + std::string(kRemovedFromCluster) + ". " + advice::rejoin());
  MK_CO_ASSIGN(const api::Object known, co_await find(claim.name + kNodePasswordSuffix));
  const bool same_machine = pki::equal_secrets(api::secret_value(known, "hash"), hash);
  // A machine that has become a server, or has joined under a new id, records that id.
  if (same_machine && (claim.server == 0 || is_among(claim.servers, owner_of(known)))) co_return ok();
  std::string version;
  bool withholds = !known && (claim.server == 0 || removed);
  if (known && !same_machine && !is_known_by_k3s(known, claim.password)) {
    MK_CO_ASSIGN(const bool may, co_await may_take(known, claim));
    if (!may) co_return taken(claim.name);
    version = known.resource_version();  // only one of two applicants gets the name
    // A server can read all data anyway, and trusts the paths that another server has chosen.
    withholds = claim.server == 0 || owner_of(known) == 0;
  }
  if (withholds) MK_CO_TRY(co_await withhold_volumes(claim.name, known || removed));
  auto kept = co_await keep(claim.name + kNodePasswordSuffix, claim_data(claim), bool(known), version);
  if (!kept.ok() && (kept.error().is(Reason::kAlreadyExists) || kept.error().is(Reason::kConflict)))
    co_return taken(claim.name);
  co_return kept;
}

rt::Task<Result<void>> NodeNames::withhold_volumes(std::string name, bool was_used) {
  using namespace api::volume;
  MK_CO_ASSIGN(const auto volumes, co_await admin_.list(kVolumes, "", client::ListOptions()));
  for (const api::Object& volume : volumes.items) {
    // An administrator may describe a directory before its machine joins.
    const bool is_prepared =
        !was_used && volume.label(kBackupNode) == name && volume.annotation(kLastBackup).empty();
    if (!is_assigned_to(volume, name) || is_withheld(volume, name) || is_prepared) continue;
    api::Draft<api::corev1::PersistentVolume> change;
    change.metadata().annotations()[withheld_key(name)].set("true");
    const auto marked = co_await admin_.patch(kVolumes, volume.key(), "", client::PatchType::kMerge,
                                              change.patch(), client::WriteOptions());
    if (!marked.ok() && !marked.error().is(Reason::kNotFound))
      co_return Error(Reason::kServiceUnavailable,
                      "cannot annotate the volumes of the earlier machine named " + name + ": " +
                          marked.error().message());
  }
  co_return ok();
}

// May the applicant have a name that another machine has claimed?
rt::Task<Result<bool>> NodeNames::may_take(api::Object claimed, NodeClaim claim) {
  const auto owner = owner_of(claimed);
  if (is_among(claim.servers, owner)) co_return owner == claim.server;
  if (owner != 0 && claim.server != 0) co_return true;
  api::Key key("", claim.name);
  auto node = co_await admin_.get(api::resources::kNodes, std::move(key));
  if (!node.ok() && !node.error().is(Reason::kNotFound)) co_return std::move(node).error();
  const bool deleted = !node.ok() && read_node_claim(claimed).registered;
  // An agent has come between: earlier versions let it.
  const bool usurped = claim.server != 0 && node.ok() && !node->label(kControlPlane).empty();
  if (!deleted && !usurped) co_return false;
  MK_CO_TRY(co_await shut_out(claim.name, api::secret_value(claimed, "hash")));
  co_return true;
}

rt::Task<Result<void>> NodeNames::release(std::string name, std::uint64_t server) {
  MK_CO_ASSIGN(const api::Object known, co_await find(name + kNodePasswordSuffix));
  if (owner_of(known) != server) co_return ok();
  api::Key key(kSystem, name + kNodePasswordSuffix);
  MK_CO_TRY(co_await admin_.remove(api::resources::kSecrets, std::move(key), client::DeleteOptions()));
  co_return ok();
}

rt::Task<Result<void>> NodeNames::shut_out(std::string name, std::string hash) {
  // The clock that signed the last certificate may have been ahead, for example by a time zone. After an
  // earlier removal, certificates end no sooner than a second after its time.
  constexpr std::int64_t kClockAhead = std::int64_t{26} * 3600;
  MK_CO_ASSIGN(const api::Object earlier, co_await find(name + kNodeRemovedSuffix));
  const std::int64_t until = std::max(rt::unix_seconds(clock_.now()) + kNodeCertificateLife + kClockAhead,
                                      parse_int(api::secret_value(earlier, "until")).value_or(0) + 1);
  JsonObject data;
  data["until"] = encoded(std::to_string(until));
  data["hash"] = encoded(hash);
  co_return co_await keep(name + kNodeRemovedSuffix, std::move(data), true);
}

rt::Task<Result<void>> NodeNames::remove(std::string name, std::vector<std::uint64_t> servers) {
  MK_CO_ASSIGN(const api::Object known, co_await find(name + kNodePasswordSuffix));
  api::Key node("", name);
  auto found = co_await admin_.get(api::resources::kNodes, node);
  if (!found.ok() && (!found.error().is(Reason::kNotFound) || !known)) co_return std::move(found).error();
  if (is_among(servers, owner_of(known)))
    co_return Error(Reason::kConflict, "node " + name +
                                           " is a server's, which is still a member; run `mk node remove " +
                                           name + "` with the servers' release");
  MK_CO_TRY(co_await shut_out(name, api::secret_value(known, "hash")));
  std::vector<std::pair<api::Gvr, api::Key>> gone{
      {api::resources::kSecrets, api::Key(kSystem, name + kNodePasswordSuffix)},
      {api::resources::kNodes, node}};
  for (auto& [resource, key] : gone) {
    auto removed = co_await admin_.remove(resource, key, client::DeleteOptions());
    if (!removed.ok() && !removed.error().is(Reason::kNotFound)) co_return std::move(removed).error();
  }
  co_return ok();
}

}  // namespace mk::apiserver
