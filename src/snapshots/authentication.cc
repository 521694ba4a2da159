#include "authentication.h"

#include "mk/api/json.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/pki/certificate.h"
#include "mk/pki/seal.h"

namespace mk::snapshots {
namespace {

constexpr const char* kFactsDigest = "snapshotDigest";
constexpr const char* kStateKey = "stateKey";

// Part of the format: stored snapshots depend on these fields and their order.
std::string facts_digest(const SnapshotFacts& facts) {
  std::string text;
  for (const std::string& field :
       {facts.cluster, facts.node, facts.version, facts.created, std::to_string(facts.index),
        std::to_string(facts.revision), std::string(facts.compressed ? "gzip" : ""),
        std::to_string(facts.size), facts.sha256})
    text += std::to_string(field.size()) + ":" + field;
  return pki::sha256_hex(text);
}

}  // namespace

SnapshotProtection protect_snapshot(StateForm form, std::string shared, std::string token) {
  const std::string key = form == StateForm::kEncrypted ? random_bytes(pki::kSealKeySize) : "";
  return {key, [key, shared = std::move(shared), token = std::move(token)](const SnapshotFacts& facts) {
            api::Json secrets = api::parse_json(shared, own_data(8)).value();
            api::set(secrets, kFactsDigest, api::text(facts_digest(facts)));
            if (!key.empty()) api::set(secrets, kStateKey, api::text(base64_encode(key)));
            return instance::seal_secrets(api::to_json(secrets), token);
          }};
}

Result<OpenedSnapshot> open_snapshot(SnapshotFacts facts, const std::string& token) {
  OpenedSnapshot out{std::move(facts)};
  MK_ASSIGN(out.secrets, instance::unseal_secrets(out.facts.secrets, token));
  MK_ASSIGN(const api::Json secrets, api::parse_json(out.secrets, own_data(8)));
  out.authenticated = api::find(secrets, kFactsDigest) != nullptr;
  out.key = base64_decode(api::str(secrets, kStateKey)).value_or("");
  const bool has_own_digest =
      !out.authenticated || api::str(secrets, kFactsDigest) == facts_digest(out.facts);
  const bool has_own_format = out.key.size() == (out.facts.encrypted ? pki::kSealKeySize : 0);
  if (!has_own_digest || !has_own_format)
    return Error(Reason::kInvalid,
                 "the snapshot was modified after it was saved; use another snapshot, and check who can "
                 "write where it was kept");
  return out;
}

}  // namespace mk::snapshots
