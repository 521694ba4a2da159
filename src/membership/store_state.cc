#include "store_state.h"

#include <cstdlib>

#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/problems.h"
#include "mk/doctor/doctor.h"
#include "mk/instance/health_notes.h"
#include "mk/membership/membership.h"

namespace mk::membership {
namespace {

Finding store_not_received(int peer_port) {
  return {"", "StoreNotReceived",
          fmt::format("this machine is joining, but no leader has sent it the store. The servers must reach "
                      "its TCP port {}, so check its firewall",
                      peer_port),
          Advice::next_step(AdviceStep::on_cluster("mk members"), "shows the address that they use")
              .on("a server")};
}

}  // namespace

rt::Task<Result<void>> wait_for_quorum(instance::Process& process, quorum::ReplicatedStore& store,
                                       int peer_port) {
  const rt::MonoTime overdue = process.clock->mono() + std::chrono::seconds(5);
  const ProblemReporter problems;
  for (bool said = false;;) {
    auto known = co_await store.linearize();
    if (known.ok() || !known.error().is(Reason::kServiceUnavailable)) {
      instance::set_health_note(instance::HealthNote::kQuorum, "");
      co_return known;
    }
    // A machine that has never heard from a leader knows nothing about the quorum.
    const auto status = store.status();
    if (status.members.empty() && !status.rebuilding && process.clock->mono() >= overdue)
      problems.report("", store_not_received(peer_port));
    else
      problems.resolve("");
    if (!std::exchange(said, true)) {
      // A reset is no cure for a server that gets its store from the others.
      if (status.rebuilding || status.lacks_state || status.members.empty())
        Log("node").info("waiting for the leader to send the store", "why", known.error().message());
      else
        Log("node").warn("waiting for the other servers", "why", known.error().message(), "last_resort",
                         render(doctor::reset_advice(), {}).line());
      // A reset is no cure for a full disk, which mk doctor reports by itself.
      if (!known.error().is(Failure::kDiskFull) && !status.members.empty())
        instance::set_health_note(instance::HealthNote::kQuorum, known.error().message());
    }
    co_await process.clock->sleep_for(std::chrono::milliseconds(200));
  }
}

void end_at_once(const Error& why) {
  Log("node").error("the store has failed, stopping", "error", why.message());
  instance::set_health_note(instance::HealthNote::kFailure,
                            "mk exited because its store failed: " + why.message());
  std::_Exit(1);
}

}  // namespace mk::membership
