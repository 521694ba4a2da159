#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/rt/clock.h"
#include "mk/rt/event.h"

namespace mk::gateway {

// Why the gateway answers the requests of a route with an error of its own.
struct Problem {
  enum class Kind { kBackend, kAuthServer, kErrorPage };

  std::string route;  // its name
  Kind kind = Kind::kBackend;
  std::string cause;
  bool is_over = false;  // a later request has succeeded; it is reported one last time
};

// Collects the problems in the serving process until its parent asks. A problem ends with a success, or ten
// minutes after its last failure.
class Problems {
 public:
  explicit Problems(rt::Clock& clock) : clock_(clock) {}

  void note(const std::string& route, Problem::Kind kind, std::string_view cause);
  void resolve(const std::string& route, Problem::Kind kind) {
    if (!entries_.empty()) end(route, kind);
  }

  rt::Task<> wait_for_any();
  bool has_news() const;      // since the last report
  std::string take_report();  // one line

 private:
  struct Entry {
    std::string cause;
    rt::MonoTime described, seen;
    bool is_over = false, is_reported = false;
  };

  void end(const std::string& route, Problem::Kind kind);
  bool has_ended(const Entry& entry) const;

  rt::Clock& clock_;
  std::map<std::pair<std::string, Problem::Kind>, Entry> entries_;
  rt::Event noted_;
};

// The report comes from a process that strangers talk to, so the result is bounded and printable.
Result<std::vector<Problem>> read_problems(std::string_view line);

}  // namespace mk::gateway
