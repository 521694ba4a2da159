#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace mk::gateway {

// Bounds the processor time that expressions take for one request. While a Scope exists, all matching on its
// thread is charged. Beyond the budget nothing matches, so the owner must refuse the request.
class MatchBudget {
 public:
  // It must not exist across a suspension of a task.
  class Scope {
   public:
    explicit Scope(MatchBudget& budget);
    ~Scope();
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    MatchBudget* outer_;
  };

  // Asks for work of at most `steps` instructions of an automaton. Without a Scope the answer is true.
  static bool allows(std::uint64_t steps);

  bool is_exceeded() const { return is_exceeded_; }

 private:
  void pause();

  std::uint64_t unmeasured_ = 0;                   // steps since the clock was read
  std::optional<std::chrono::nanoseconds> begun_;  // the thread's processor time at that reading
  std::chrono::nanoseconds used_{0};
  bool is_exceeded_ = false;
};

}  // namespace mk::gateway
