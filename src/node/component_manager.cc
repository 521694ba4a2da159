#include "component_manager.h"

#include "mk/base/log.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

}  // namespace

rt::Task<Result<void>> ComponentManager::start(std::vector<Component> components) {
  for (const Component& each : components) {
    kLog.debug("starting a component", "name", each.name);
    started_.push_back(each);
    MK_CO_TRY(co_await each.start());
  }
  co_return ok();
}

// A component stays in the list until it has stopped, so that a cancelled stop can be repeated.
rt::Task<> ComponentManager::stop() {
  for (; !started_.empty(); started_.pop_back()) {
    kLog.debug("stopping a component", "name", started_.back().name);
    if (started_.back().stop) co_await started_.back().stop();
  }
}

}  // namespace mk::node
