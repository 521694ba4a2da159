#pragma once

#include <string>
#include <vector>

namespace mk::node {

// What `mk check` says of one thing. Unlike a Finding, it may be good news.
struct CheckResult {
  enum class Mark { kOk, kNote, kMissing };  // a note: mk runs, with the limits that the text tells

  Mark mark = Mark::kOk;
  std::string subject;  // "clock"
  std::string text;     // one sentence
  std::string cure;     // one command; "": the text says it
};

using CheckResults = std::vector<CheckResult>;

}  // namespace mk::node
