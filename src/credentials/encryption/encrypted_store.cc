#include "encryption/encrypted_store.h"

#include <algorithm>

namespace mk::credentials {
namespace {

using instance::is_sealed;
using instance::key_of;
using instance::kRingKey;
using store::Change;
using store::Operation;
using store::Revision;

constexpr std::size_t kRewritePage = 200;

}  // namespace

EncryptedStore::EncryptedStore(store::Store& inner, std::string root_key, std::function<void(Error)> failed)
    : inner_(inner), root_key_(std::move(root_key)), failed_(std::move(failed)) {
  inner_.set_feed([this](const std::vector<Change>& changes) { fed(changes); });
  inner_.set_renew([this](Revision now) { return renew(now); });
}

rt::Task<Result<void>> EncryptedStore::load() {
  MK_CO_ASSIGN(const auto found, co_await inner_.range(kRingKey, "", 1, 0));
  if (found.entries.empty()) co_return ok();
  co_return take_ring(found.entries[0].value, found.entries[0].revision);
}

// The feed may have been faster than load().
Result<void> EncryptedStore::take_ring(const SharedBytes& value, Revision revision) {
  if (revision < ring_revision_) return ok();
  MK_ASSIGN(ring_, instance::decode_ring(value.view(), root_key_));
  ring_revision_ = revision;
  if (ring_changed_) ring_changed_();
  return ok();
}

rt::Task<Result<void>> EncryptedStore::change_ring(KeyRing ring) {
  std::vector<Operation> operations;
  operations.emplace_back(Operation::Kind::kPut, kRingKey,
                          SharedBytes(instance::encode_ring(ring, root_key_)), ring_revision_);
  MK_CO_TRY(co_await inner_.commit(std::move(operations), store::Durability::kDurable));
  co_return ok();
}

void EncryptedStore::fed(const std::vector<Change>& changes) {
  const auto special = [](const Change& change) {
    return is_sealed(change.value.view()) || change.key == kRingKey;
  };
  if (std::none_of(changes.begin(), changes.end(), special)) {
    if (feed_) feed_(changes);
    return;
  }
  std::vector<Change> plain;
  plain.reserve(changes.size());
  for (const Change& change : changes) {
    if (change.key == kRingKey) {
      if (auto taken = take_ring(change.value, change.revision); !taken.ok()) return failed_(taken.error());
      continue;
    }
    auto value = ring_.open(change.key, change.value);
    if (!value.ok()) return failed_(value.error());
    plain.push_back(change);
    plain.back().value = std::move(value).value();
  }
  if (feed_ && !plain.empty()) feed_(plain);
}

rt::Task<Result<void>> EncryptedStore::renew(Revision now) {
  MK_CO_TRY(co_await load());
  if (renew_) co_return co_await renew_(now);
  co_return ok();
}

rt::Task<Result<Revision>> EncryptedStore::commit(std::vector<Operation> operations,
                                                  store::Durability durability) {
  for (auto& operation : operations) {
    if (operation.kind == Operation::Kind::kPut && ring_.covers(operation.key))
      operation.value = ring_.seal(operation.key, operation.value);
  }
  return inner_.commit(std::move(operations), durability);
}

rt::Task<Result<store::Range>> EncryptedStore::range(std::string prefix, std::string after, std::size_t limit,
                                                     Revision at) {
  MK_CO_ASSIGN(store::Range out, co_await inner_.range(std::move(prefix), std::move(after), limit, at));
  std::erase_if(out.entries, [](const store::Entry& entry) { return entry.key == kRingKey; });
  for (auto& entry : out.entries) {
    MK_CO_ASSIGN(entry.value, ring_.open(entry.key, entry.value));
  }
  co_return out;
}

rt::Task<Result<std::vector<Change>>> EncryptedStore::history(Revision since, std::size_t limit) {
  return opened(&store::Store::history, since, limit);
}

// What is sealed does not shrink: it never comes packed.
rt::Task<Result<std::vector<Change>>> EncryptedStore::replay(Revision after, std::size_t limit) {
  return opened(&store::Store::replay, after, limit);
}

// An empty page would mean that nothing follows.
rt::Task<Result<std::vector<Change>>> EncryptedStore::opened(Read read, Revision after, std::size_t limit) {
  for (;;) {
    MK_CO_ASSIGN(std::vector<Change> out, co_await (inner_.*read)(after, limit));
    if (out.empty()) co_return out;
    after = out.back().revision;
    std::erase_if(out, [](const Change& change) { return change.key == kRingKey; });
    for (auto& change : out) {
      if (!is_sealed(change.value.view())) continue;
      MK_CO_ASSIGN(change.value, ring_.open(change.key, change.value));
    }
    if (!out.empty()) co_return out;
  }
}

bool EncryptedStore::as_wanted(const store::Entry& entry) const {
  if (entry.key == kRingKey) return true;
  const bool sealed = is_sealed(entry.value.view());
  if (!ring_.covers(entry.key)) return !sealed;
  return sealed && key_of(entry.value.view()) == ring_.keys.front().id;
}

rt::Task<Result<std::string>> EncryptedStore::rewrite_some(std::string after, std::size_t& written) {
  MK_CO_ASSIGN(const store::Range page, co_await inner_.range("", after, kRewritePage, 0));
  for (const auto& entry : page.entries) {
    if (as_wanted(entry)) continue;
    MK_CO_ASSIGN(SharedBytes plain, ring_.open(entry.key, entry.value));
    std::vector<Operation> operations;
    operations.emplace_back(Operation::Kind::kPut, entry.key, std::move(plain), entry.revision);
    auto done = co_await commit(std::move(operations), store::Durability::kDurable);
    if (!done.ok() && !done.error().is(Reason::kConflict)) co_return std::move(done).error();
    ++written;
  }
  co_return page.more ? page.entries.back().key : std::string();
}

}  // namespace mk::credentials
