#include "destination/turn.h"

#include <algorithm>
#include <array>

#include "mk/api/editors/coordinationv1.h"
#include "mk/api/resource.h"

namespace mk::backup {
namespace {

using api::resources::kLeases;
using Lease = api::coordinationv1::Lease;

constexpr std::string_view kPleaKey = "mk.io/backup-request";
constexpr std::array<std::string_view, 3> kPleaNames{"", "yield", "cancel"};
constexpr std::chrono::seconds kTurnRenewal(10), kTurnGivenUp(45), kTurnExpiry(60);

std::string own_holder(const Run& run) {
  return std::to_string(run.server.files.server_id);
}

Plea plea_in(const api::Object& lease) {
  const auto* found = std::ranges::find(kPleaNames, lease.annotation(kPleaKey));
  return found == kPleaNames.end() ? Plea::kNone : static_cast<Plea>(found - kPleaNames.begin());
}

// The write is conditional on `present`, which may be empty. It removes a plea.
rt::Task<Result<api::Object>> write_turn(const Run& run, api::Object present, std::string holder) {
  api::Draft<Lease> lease;
  lease.set_kind();
  lease.metadata().ns().set(kTurnLease.ns);
  lease.metadata().name().set(kTurnLease.name);
  if (present) lease.metadata().resource_version().set(present.resource_version());
  lease.spec().holder_identity().set(holder);
  lease.spec().lease_duration_seconds().set(kTurnExpiry.count());
  lease.spec().renew_time().set(rt::format_micro_time(run.server.process.clock->now()));
  if (present) co_return co_await run.update(kLeases, lease.finish());
  co_return co_await run.create(kLeases, kTurnLease.ns, lease.finish());
}

// A Lease expires when this server has seen no change for a minute, so the servers' clocks need not agree.
rt::Task<Result<api::Object>> take_turn(const Run& run, std::string self, const Plea& own) {
  rt::Clock& clock = *run.server.process.clock;
  std::string version;
  rt::MonoTime changed_at;
  for (;; co_await clock.sleep_for(std::chrono::seconds(2))) {
    MK_CO_ASSIGN(const api::Object present, co_await run.find(kLeases, kTurnLease));
    if (present && std::exchange(version, present.resource_version()) != present.resource_version())
      changed_at = clock.mono();
    const auto holder = present ? Lease(present).spec().holder_identity() : "";
    if (holder.empty() || holder == self || clock.mono() - changed_at > kTurnExpiry) {
      auto taken = co_await write_turn(run, present, self);
      if (taken.ok() || !(taken.error().is(Reason::kConflict) || taken.error().is(Reason::kAlreadyExists)))
        co_return taken;
    }
    if (own != Plea::kNone) MK_CO_TRY(co_await plead(run, own));
    run.show("waiting for the job of another server");
  }
}

rt::Task<> renew_turn(const Run& run, std::string self, Plea& heard) {
  rt::Clock& clock = *run.server.process.clock;
  for (rt::MonoTime renewed_at = clock.mono(); clock.mono() - renewed_at < kTurnGivenUp;) {
    co_await clock.sleep_for(kTurnRenewal);
    // A write whose answer was lost has changed the version.
    const auto present = co_await run.find(kLeases, kTurnLease);
    if (!present.ok()) continue;
    if (!*present || Lease(*present).spec().holder_identity() != self) co_return;
    heard = std::max(heard, plea_in(*present));
    if ((co_await write_turn(run, *present, self)).ok()) renewed_at = clock.mono();
  }
}

}  // namespace

rt::Task<Result<api::Json>> in_turn(const Run& run, rt::Task<Result<api::Json>> work, const Plea& own,
                                    Plea& heard) {
  MK_CO_TRY(co_await take_turn(run, own_holder(run), own));
  Result<api::Json> result =
      Error(Reason::kServiceUnavailable, "this server could not renew the Lease kube-system/mk-backup");
  co_await rt::race(rt::store_into(std::move(work), result), renew_turn(run, own_holder(run), heard));
  co_return result;
}

rt::Task<> end_turn(const Run& run) {
  constexpr int kAttempts = 3;  // A plea may change the Lease meanwhile.
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const auto present = co_await run.find(kLeases, kTurnLease);
    if (!present.ok() || !*present || Lease(*present).spec().holder_identity() != own_holder(run)) co_return;
    const auto written = co_await write_turn(run, *present, "");
    if (written.ok() || !written.error().is(Reason::kConflict)) co_return;
  }
}

// A plea is written once, because each change of the Lease delays its expiry.
rt::Task<Result<bool>> plead(const Run& run, Plea plea) {
  MK_CO_ASSIGN(const api::Object present, co_await run.find(kLeases, kTurnLease));
  const auto holder = present ? Lease(present).spec().holder_identity() : "";
  if (holder.empty() || holder == own_holder(run)) co_return false;
  if (plea_in(present) >= plea) co_return true;
  api::Draft<Lease> change;
  change.metadata().annotations()[kPleaKey].set(kPleaNames.at(static_cast<std::size_t>(plea)));
  MK_CO_TRY(co_await run.merge(kLeases, kTurnLease, change.patch()));
  co_return true;
}

}  // namespace mk::backup
