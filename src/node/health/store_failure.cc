#include "health/store_failure.h"

#include <cstdlib>

#include "mk/base/log.h"
#include "mk/instance/health_notes.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

}  // namespace

void exit_after_store_failure(const Error& why) {
  kLog.error("the store has failed, stopping", "error", why.message());
  instance::set_health_note(instance::HealthNote::kFailure,
                            "mk exited because its store failed: " + why.message());
  std::_Exit(1);
}

}  // namespace mk::node
