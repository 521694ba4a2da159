#include "mk/base/memory_charge.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "mk/base/mutex.h"
#include "mk/base/process_memory.h"

namespace mk {
namespace {

// An account gets this much of each use whatever other accounts hold.
constexpr std::size_t kGuaranteedBytes = 1 << 20;
constexpr std::size_t kSmallestShare = 5 << 20;  // the largest request must fit

struct ChargedPart {
  const char* what;
  std::size_t total_divisor, share_divisor;  // of the limit
  std::size_t total = 0;
  std::map<std::string, std::size_t> by_account = {};

  std::size_t held_by(const std::string& account) const {
    const auto found = by_account.find(account);
    return found == by_account.end() ? 0 : found->second;
  }
  void change(const std::string& account, std::size_t from, std::size_t to) {
    total += to - from;
    std::size_t& held = by_account[account];
    held += to - from;
    if (held == 0) by_account.erase(account);
  }
};

struct ChargeLedger {
  std::size_t limit = 0, refused = 0;
  std::shared_ptr<MemoryMeter> meter;
  // In the order of MemoryUse.
  ChargedPart parts[6] = {
      {"requests that are being received", 12, 24},
      {"open requests and streams", 4, 16},
      {"large objects in progress", 8, 16},
      {"unread responses and messages", 6, 16},
      {"containers' variables and secret, downwardAPI and projected volumes", 4, 8},
      {"lists of objects and files", 3, 4},
  };

  ChargedPart& part(MemoryUse use) { return parts[static_cast<int>(use)]; }
  std::size_t share(MemoryUse use) { return std::max(limit / part(use).share_divisor, kSmallestShare); }

  // The parts add up to more than the limit, so the process as a whole must have room too.
  bool has_room(std::size_t more) {
    const auto fits = [&] { return meter->used() + part(MemoryUse::kVolumes).total + more < limit / 10 * 9; };
    if (fits()) return true;
    meter->release();
    return fits();
  }

  bool grants(MemoryUse use, const std::string& account, std::size_t more) {
    const ChargedPart& wanted = part(use);
    const std::size_t held = wanted.held_by(account) + more;
    if (limit == 0 || held <= kGuaranteedBytes) return true;
    return held <= share(use) && wanted.total + more <= std::max(limit / wanted.total_divisor, share(use)) &&
           has_room(more);
  }
};

struct SharedLedger {
  Mutex mutex;
  ChargeLedger ledger MK_GUARDED_BY(mutex);
};

// It is never destroyed, because threads may release charges while the process exits.
SharedLedger& shared_ledger() {
  static auto* const shared = new SharedLedger;
  return *shared;
}

}  // namespace

void set_memory_limit(std::size_t bytes) {
  SharedLedger& shared = shared_ledger();
  const MutexLock lock(shared.mutex);
  ChargeLedger& ledger = shared.ledger;
  ledger.limit = bytes;
  ledger.meter = make_memory_meter();
}

std::size_t charged_memory(MemoryUse use) {
  SharedLedger& shared = shared_ledger();
  const MutexLock lock(shared.mutex);
  return shared.ledger.part(use).total;
}

std::size_t refused_charges() {
  SharedLedger& shared = shared_ledger();
  const MutexLock lock(shared.mutex);
  return shared.ledger.refused;
}

std::string namespace_account(std::string_view ns) {
  return std::string("namespace ").append(ns);
}

std::string user_account(std::string_view user) {
  constexpr std::string_view kPrefix = "system:serviceaccount:";
  if (user.starts_with(kPrefix)) {
    const std::string_view rest = user.substr(kPrefix.size()), ns = rest.substr(0, rest.find(':'));
    if (ns != "kube-system") return namespace_account(ns);
  }
  return std::string("user ").append(user);
}

MemoryCharge::MemoryCharge(MemoryCharge&& other) noexcept
    : use_(other.use_), account_(std::move(other.account_)), bytes_(std::exchange(other.bytes_, 0)) {}

MemoryCharge& MemoryCharge::operator=(MemoryCharge&& other) noexcept {
  force(0);
  use_ = other.use_;
  account_ = std::move(other.account_);
  bytes_ = std::exchange(other.bytes_, 0);
  return *this;
}

Result<void> MemoryCharge::resize(std::size_t bytes) {
  if (bytes <= bytes_ || account_.empty()) {
    force(bytes);
    return ok();
  }
  SharedLedger& shared = shared_ledger();
  const MutexLock lock(shared.mutex);
  ChargeLedger& ledger = shared.ledger;
  if (ledger.grants(use_, account_, bytes - bytes_)) {
    ledger.part(use_).change(account_, std::exchange(bytes_, bytes), bytes);
    return ok();
  }
  ++ledger.refused;
  Error error(
      Reason::kTooManyRequests,
      fmt::format("mk has no more memory for {}: {} may use up to {} MiB of the limit of {} MiB for them",
                  ledger.part(use_).what, account_, ledger.share(use_) >> 20, ledger.limit >> 20));
  error.retry_after_seconds = 2;
  return error;
}

Result<void> MemoryCharge::adopt(std::size_t bytes) {
  if (account_bytes() >= bytes_ + kGuaranteedBytes) return resize(bytes);
  force(bytes);
  return ok();
}

void MemoryCharge::force(std::size_t bytes) {
  const std::size_t before = std::exchange(bytes_, bytes);
  if (bytes == before || account_.empty()) return;
  SharedLedger& shared = shared_ledger();
  const MutexLock lock(shared.mutex);
  shared.ledger.part(use_).change(account_, before, bytes);
}

std::size_t MemoryCharge::account_bytes() const {
  SharedLedger& shared = shared_ledger();
  const MutexLock lock(shared.mutex);
  return shared.ledger.part(use_).held_by(account_);
}

}  // namespace mk
