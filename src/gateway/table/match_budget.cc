#include "table/match_budget.h"

#include <ctime>
#include <utility>

namespace mk::gateway {
namespace {

// The steps of a match are its worst case, which is far above the usual one. So they only bound a single
// match, and tell when the clock is worth reading.
constexpr std::uint64_t kStepsOfOneMatch = 16'000'000, kStepsBetweenReadings = 1'000'000;
constexpr auto kMatchTimeMax = std::chrono::milliseconds(100);

MatchBudget*& current_match_budget() {
  static thread_local MatchBudget* budget = nullptr;
  return budget;
}

std::chrono::nanoseconds thread_time() {
  timespec now{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

}  // namespace

MatchBudget::Scope::Scope(MatchBudget& budget) : outer_(std::exchange(current_match_budget(), &budget)) {}

MatchBudget::Scope::~Scope() {
  current_match_budget()->pause();
  current_match_budget() = outer_;
}

// Other requests run on the thread between two scopes.
void MatchBudget::pause() {
  if (begun_) used_ += thread_time() - *std::exchange(begun_, std::nullopt);
}

bool MatchBudget::allows(std::uint64_t steps) {
  MatchBudget* budget = current_match_budget();
  if (budget == nullptr) return true;
  budget->is_exceeded_ |= steps > kStepsOfOneMatch;
  budget->unmeasured_ += steps;
  if (!budget->is_exceeded_ && budget->unmeasured_ >= kStepsBetweenReadings) {
    budget->unmeasured_ = 0;
    budget->pause();
    budget->begun_ = thread_time();
    budget->is_exceeded_ = budget->used_ > kMatchTimeMax;
  }
  return !budget->is_exceeded_;
}

}  // namespace mk::gateway
