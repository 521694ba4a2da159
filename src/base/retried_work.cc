#include "mk/base/retried_work.h"

#include "mk/base/finding_reasons.h"

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk {

void RetriedWork::fail(const std::string& error, const std::string& about, Clock::time_point now) {
  constexpr std::size_t kTrackedMax = 64;  // the failures of further objects are only logged
  constexpr std::size_t kErrorMax = 1000;
  const std::string_view head = utf8_head(error, kErrorMax);
  auto known = failures_.find(about);
  if (known == failures_.end() || known->second.error != head) {
    const Log log(component_);
    const std::string message = fmt::format("{}, will retry", failure_);
    about.empty() ? log.warn(message, "error", error) : log.warn(message, "about", about, "error", error);
  }
  if (known == failures_.end()) {
    if (failures_.size() >= kTrackedMax) return;
    known = failures_.emplace(about, Failure{now, ""}).first;
  }
  known->second.error = head;
  if (now - known->second.since < kLasting) return;
  // The error of an object's work may repeat the text of that object.
  const std::string cause =
      about.empty() ? std::string(head) : excerpt(replace_all(std::string(head), "\n", " "), kErrorMax);
  problems_.report(about, finding_with_reported_reason(about, reason_, "OtherProblem",
                                                       fmt::format("mk {}{}{}", failure_, kMark, cause)));
}

void RetriedWork::end(const std::string& about) {
  if (failures_.erase(about) > 0) problems_.resolve(about);
}

}  // namespace mk
