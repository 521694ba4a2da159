#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "mk/base/result.h"

// A unit of work is one request, one key of a controller, one pod or one route. An exception in it, which
// includes a failed MK_ASSERT, is a bug of mk that fails this unit alone. rt::contain() does this for tasks.
namespace mk {

// Marks a unit as running on this thread, so that a crash can name it (mk/base/crash.h). The arguments must
// outlive it.
class UnitOfWork {
 public:
  UnitOfWork(std::string_view component, std::string_view object);
  ~UnitOfWork();
  UnitOfWork(const UnitOfWork&) = delete;
  UnitOfWork& operator=(const UnitOfWork&) = delete;

  // Throws if the unit is quarantined (mk/base/quarantine.h). Development builds also throw or crash here if
  // MK_FAILPOINTS names the unit (CONTRIBUTING.md).
  void begin() const;
  // Counts the fault, logs its first occurrence, and returns the kInternalError for the unit's owner.
  Error fail(const std::exception& fault) const;

 private:
  std::string_view component_, object_;
  int slot_;  // in the work table
};

struct ContainedFault {
  std::string component, object, message;
  std::uint64_t count = 0;
  std::int64_t last_seen = 0;  // Unix time
};
// After each fault, the observer gets the most recent distinct ones, oldest first. It runs on the thread of
// the fault, one call at a time.
using FaultObserver = std::function<void(const std::vector<ContainedFault>&)>;
void observe_faults(FaultObserver observer);
// mk_contained_faults_total, in Prometheus' text format.
std::string fault_metrics();

namespace detail {
template <class T>
struct Contained {
  using type = Result<T>;
};
template <class T>
struct Contained<Result<T>> {
  using type = Result<T>;
};
}  // namespace detail
template <class T>
using Contained = typename detail::Contained<T>::type;

// Runs `work` as a unit. Its value T or Result<T> becomes a Result<T>.
template <class Work>
auto contain(std::string_view component, std::string_view object, Work&& work) {
  using Value = std::invoke_result_t<Work>;
  const UnitOfWork unit(component, object);
  try {
    unit.begin();
    if constexpr (std::is_void_v<Value>) {
      std::forward<Work>(work)();
      return ok();
    } else {
      return Contained<Value>(std::forward<Work>(work)());
    }
  } catch (const std::exception& fault) {
    return Contained<Value>(unit.fail(fault));
  }
}

}  // namespace mk
