#include "mk/base/problems.h"

#include <map>
#include <mutex>

#include "mk/base/log.h"

namespace mk {
namespace {

struct ProblemBook {
  std::mutex mutex;
  std::map<std::pair<const ProblemReporter*, std::string>, LastingProblem> open;
  ProblemObserver observer;

  // The caller holds `mutex`.
  void publish() const {
    if (!observer) return;
    std::vector<LastingProblem> all;
    all.reserve(open.size());
    for (const auto& [key, problem] : open) all.push_back(problem);
    observer(all);
  }
};

ProblemBook& problem_book() {
  static ProblemBook book;
  return book;
}

}  // namespace

ProblemReporter::~ProblemReporter() {
  ProblemBook& book = problem_book();
  const std::lock_guard lock(book.mutex);
  if (std::erase_if(book.open, [this](const auto& each) { return each.first.first == this; }) > 0)
    book.publish();
}

void ProblemReporter::report(const std::string& key, LastingProblem problem) const {
  ProblemBook& book = problem_book();
  const std::lock_guard lock(book.mutex);
  const auto [known, is_new] = book.open.try_emplace({this, key});
  if (known->second == problem) return;
  if (is_new) Log("problem").warn(problem.what, "about", problem.about, "reason", problem.reason);
  known->second = std::move(problem);
  book.publish();
}

void ProblemReporter::resolve(const std::string& key) const {
  ProblemBook& book = problem_book();
  const std::lock_guard lock(book.mutex);
  if (book.open.erase({this, key}) > 0) book.publish();
}

void observe_problems(ProblemObserver observer) {
  ProblemBook& book = problem_book();
  const std::lock_guard lock(book.mutex);
  book.observer = std::move(observer);
  book.publish();
}

}  // namespace mk
