#include "mk/preflight/preflight.h"

#include <cstdio>

#include "mk/base/strings.h"

namespace mk::preflight {

void CheckReport::add(const CheckResults& findings) {
  constexpr const char* kWords[] = {"ok", "note", "MISSING"};
  for (const CheckResult& each : findings) {
    const char* status = kWords[static_cast<int>(each.mark)];
    is_complete_ &= each.mark != CheckResult::Mark::kMissing;
    items_.push_back(api::JsonObject{{"status", api::text(to_lower(status))},
                                     {"about", api::text(each.subject)},
                                     {"what", api::text(each.text)},
                                     {"cure", api::text(each.cure)}});
    if (is_json_) continue;
    std::printf("%-8s %-15s %s\n", status, each.subject.c_str(), each.text.c_str());
    if (!each.cure.empty()) std::printf("%-8s %-15s   %s\n", "", "", each.cure.c_str());
    std::fflush(stdout);
  }
}

void CheckReport::finish(const char* action) {
  if (is_json_)
    std::puts(api::to_json(api::JsonObject{{"items", std::move(items_)}}).c_str());
  else
    std::printf("\nthis machine can%s %s\n", is_complete_ ? "" : "not", action);
}

}  // namespace mk::preflight
