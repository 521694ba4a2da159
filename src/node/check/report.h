#pragma once

#include "check/check_result.h"
#include "mk/api/json.h"

namespace mk::node {

// The output of `mk check`. As text, each finding appears at once, because the next one may take a while.
class CheckReport {
 public:
  explicit CheckReport(bool is_json) : is_json_(is_json) {}

  void add(const CheckResults& findings);
  bool is_complete() const { return is_complete_; }  // nothing is missing so far
  void finish();

 private:
  const bool is_json_;
  bool is_complete_ = true;
  api::JsonArray items_;
};

}  // namespace mk::node
