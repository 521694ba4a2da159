#pragma once

#include <functional>
#include <vector>

#include "mk/base/result.h"
#include "mk/rt/task.h"

namespace mk::node {

struct Component {
  const char* name;
  std::function<rt::Task<Result<void>>()> start;
  std::function<rt::Task<>()> stop;  // optional; also runs after a start that failed or was cancelled
};

// Starts components in order, each ready before the next, and stops them in reverse.
class ComponentManager {
 public:
  // Returns at the first failure. The caller then calls stop().
  rt::Task<Result<void>> start(std::vector<Component> components);
  // Afterwards the manager can start components again.
  rt::Task<> stop();

 private:
  std::vector<Component> started_;
};

// Stops a part that a failed start may not have created.
template <class Pointer>
rt::Task<> stop_if_created(const Pointer& part) {
  if (part) co_await part->stop();
}

}  // namespace mk::node
