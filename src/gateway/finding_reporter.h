#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/client/event_recorder.h"
#include "mk/gateway/review.h"

namespace mk::gateway {

// Records each finding as an event when it is new, and keeps the present ones for `mk doctor`.
class FindingReporter {
 public:
  enum class Source { kTable, kNode };  // what the objects say, and what happens on this node

  explicit FindingReporter(client::EventRecorder& recorder) : recorder_(recorder) {}

  void replace(Source source, std::vector<Diagnostic> findings);
  void repeat_refusals();    // events last only an hour
  std::string list() const;  // see finding_list.h

 private:
  void record(const Diagnostic& finding);

  client::EventRecorder& recorder_;
  std::map<Source, std::map<std::string, Diagnostic>> present_;  // by UID and message
};

}  // namespace mk::gateway
