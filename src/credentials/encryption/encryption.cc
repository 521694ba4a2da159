#include "encryption/encryption.h"

#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"
#include "mk/quorum/witness.h"

namespace mk::credentials {
namespace {

constexpr Log kLog("node");
constexpr auto kAgain = std::chrono::seconds(1);
// Another server may have prepared a write before it saw the new key ring; it gives up after ten seconds.
constexpr auto kLateWrites = std::chrono::seconds(12);

constexpr const char* kSecrets = "secrets";

bool covers_secrets(const KeyRing& ring) {
  return ring.covers(std::string(kSecrets) + "/");
}

}  // namespace

Encryption::Encryption(instance::Process& process, quorum::ReplicatedStore& raw, EncryptedStore& store)
    : process_(process), raw_(raw), store_(store), group_(process.loop.executor()) {
  store_.set_ring_changed([this] {
    written_ = 0;
    news_.notify_all();
  });
}

rt::Task<Result<void>> Encryption::start(bool wanted, std::vector<std::string> resources) {
  MK_CO_TRY(co_await store_.load());
  if (wanted && !store_.has_ring()) {
    KeyRing ring;
    ring.enabled = true;
    ring.resources = std::move(resources);
    ring.rotate(process_.now_seconds());
    ring.rewritten = raw_.revision() == 0;  // else the cluster was there before, and its objects lie open
    auto changed = co_await store_.change_ring(std::move(ring));
    // Another server that starts was first.
    if (!changed.ok() && !changed.error().is(Reason::kConflict)) co_return changed;
  }
  group_.spawn("rewrite encrypted objects", keep_rewritten());
  co_return ok();
}

rt::Task<Result<api::Json>> Encryption::operate(apiserver::OperationCall call) {
  if (!call.rest.empty()) co_return Error(Reason::kNotFound, "no such path");
  if (call.method == "GET") co_return status();
  if (call.method != "POST")
    co_return Error(Reason::kMethodNotAllowed, "encryption is read with GET and changed with POST");
  MK_CO_TRY(co_await store_.linearize());
  MK_CO_ASSIGN(KeyRing ring, changed(call.body));
  if (!covers_secrets(ring) && quorum::has_witness(raw_.status().members))
    co_return Error(Reason::kConflict,
                    "Secrets stay encrypted while the cluster has a witness; remove the witness first");
  MK_CO_TRY(co_await store_.change_ring(std::move(ring)));
  co_return status();
}

rt::Task<Result<void>> Encryption::protect_secrets() {
  MK_CO_TRY(co_await store_.linearize());
  KeyRing ring = store_.ring();
  if (ring.rewritten && !covers_secrets(ring)) {
    kLog.info("enabling the encryption of Secrets, because a witness joins");
    if (!ring.enabled) ring.resources.clear();
    ring.resources.emplace_back(kSecrets);
    ring.enabled = true;
    if (ring.keys.empty()) ring.rotate(process_.now_seconds());
    ring.rewritten = false;
    MK_CO_TRY(co_await store_.change_ring(std::move(ring)));
  }
  if (is_settled()) co_return ok();
  co_return Error(Reason::kConflict, "the servers encrypt all Secrets before a witness may store them");
}

// No version of an object from before the last change of the ring is left, also in the history.
bool Encryption::is_settled() const {
  return store_.ring().rewritten && raw_.compacted() >= store_.ring_revision();
}

Result<KeyRing> Encryption::changed(const api::Json& request) const {
  KeyRing ring = store_.ring();
  const std::string_view action = api::str(request, "action");
  if (!ring.rewritten)
    return Error(Reason::kConflict,
                 "objects are still being rewritten after the last change; try again later");
  if (action == "enable") {
    ring.enabled = true;
    ring.resources = api::strings(request, "resources");
    if (ring.resources.empty()) return Error(Reason::kInvalid, "no resources to encrypt are named");
    if (ring.keys.empty()) ring.rotate(process_.now_seconds());
  } else if (action == "disable") {
    ring.enabled = false;
  } else if (action == "rotate-keys") {
    if (!ring.enabled) return Error(Reason::kInvalid, "encryption is off: there is no key in use");
    ring.rotate(process_.now_seconds());
  } else {
    return Error(Reason::kInvalid, "the action is enable, disable or rotate-keys");
  }
  ring.rewritten = false;
  return ring;
}

api::Json Encryption::status() const {
  const KeyRing& ring = store_.ring();
  api::JsonObject out;
  out["enabled"] = ring.enabled;
  out["resources"] = api::texts(ring.resources);
  out["key"] = ring.keys.empty() ? 0 : ring.keys.front().id;
  out["rewritten"] = ring.rewritten;
  return api::Json(std::move(out));
}

rt::Task<> Encryption::keep_rewritten() {
  RetriedWork work("node", "EncryptionFailed", "cannot rewrite objects with the new encryption yet");

  for (;;) {
    if (!raw_.status().leading || is_settled()) {
      work.end();
      co_await news_.wait();
      continue;
    }
    const auto done = co_await (store_.ring().rewritten ? raw_.compact(store_.ring_revision()) : rewrite());
    work.record(done);
    if (done.ok()) continue;
    co_await process_.clock->sleep_for(kAgain);
  }
}

// Until a whole pass finds nothing to do.
rt::Task<Result<void>> Encryption::rewrite() {
  const bool alone = raw_.status().members.size() == 1;
  for (std::size_t written = 1; written > 0;) {
    written = 0;
    std::string at;
    do {
      MK_CO_ASSIGN(at, co_await store_.rewrite_some(std::move(at), written));
    } while (!at.empty());
    written_ += written;
    if (written > 0 && !alone) co_await process_.clock->sleep_for(kLateWrites);
  }
  KeyRing ring = store_.ring();
  ring.rewritten = true;
  const std::size_t count = written_;
  MK_CO_TRY(co_await store_.change_ring(std::move(ring)));
  kLog.info("all objects are stored as the encryption settings say", "rewritten", count);
  co_return ok();
}

}  // namespace mk::credentials
