#include "mk/base/fault.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <mutex>
#include <stdexcept>

#include "mk/base/log.h"
#include "mk/base/metrics.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "work_table.h"

namespace mk {
namespace {

constexpr Log kLog("fault");
constexpr Metric kContainedFaults{"mk_contained_faults_total", "counter",
                                  "Internal errors that failed one request, object, pod or route."};
constexpr std::size_t kFaultsKept = 64, kFaultTextMax = 512;

struct FaultHistory {
  std::mutex mutex;
  std::vector<ContainedFault> recent;
  MetricSet metrics;
};

FaultHistory& fault_history() {
  static FaultHistory history;
  return history;
}

// Returns whether the fault is new.
bool remember_fault(ContainedFault fault) {
  FaultHistory& history = fault_history();
  history.metrics.add(kContainedFaults, metric_label("component", fault.component));
  const std::lock_guard lock(history.mutex);
  const auto same = std::ranges::find_if(history.recent, [&](const ContainedFault& known) {
    return known.component == fault.component && known.object == fault.object &&
           known.message == fault.message;
  });
  if (same != history.recent.end()) {
    ++same->count;
    return false;
  }
  if (history.recent.size() == kFaultsKept) history.recent.erase(history.recent.begin());
  history.recent.push_back(std::move(fault));
  return true;
}

}  // namespace

UnitOfWork::UnitOfWork(std::string_view component, std::string_view object)
    : component_(component), object_(object), slot_(detail::work_table().enter(component, object)) {}

UnitOfWork::~UnitOfWork() {
  detail::work_table().leave(slot_);
}

void UnitOfWork::check_failpoints() const {
#ifdef MK_FAILPOINTS
  static const char* const failpoints = std::getenv("MK_FAILPOINTS");
  if (failpoints == nullptr) return;
  for (const std::string_view failpoint : split(failpoints, ',')) {
    const auto parts = split(failpoint, ':');  // ACTION:COMPONENT:PART-OF-THE-OBJECT
    if (parts.size() != 3 || parts[1] != component_ || object_.find(parts[2]) == std::string_view::npos)
      continue;
    if (parts[0] == "throw") throw std::logic_error("a failpoint was reached");
    (void)std::raise(parts[0] == "kill" ? SIGKILL : SIGSEGV);
  }
#endif
}

Error UnitOfWork::fail(const std::exception& fault) const {
  const std::string object = to_valid_utf8(utf8_head(object_, kFaultTextMax));
  const std::string message = to_valid_utf8(utf8_head(fault.what(), kFaultTextMax));
  if (remember_fault({std::string(component_), object, message, 1}))
    kLog.error("an internal error was contained", "component", component_, "object", object, "error",
               message);
  return {Reason::kInternalError, "internal error in mk: " + message};
}

std::vector<ContainedFault> contained_faults() {
  const std::lock_guard lock(fault_history().mutex);
  return fault_history().recent;
}

std::string fault_metrics() {
  return fault_history().metrics.text();
}

}  // namespace mk
