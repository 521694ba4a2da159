#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace mk::backup {

// The job that restores a namespace with its objects. It takes a volumes::OperationSpec.
inline constexpr char kRestoreObjectsVerb[] = "restore-objects";
inline constexpr char kObjectRestored[] = "restored", kObjectSkipped[] = "skipped",
                      kObjectMissing[] = "missing";

struct ObjectOutcome {
  std::string resource = {}, name = {}, result = {}, why = {};

  static void fields(auto&& field) {
    field("resource", &ObjectOutcome::resource);
    field("name", &ObjectOutcome::name);
    field("result", &ObjectOutcome::result);
    field("why", &ObjectOutcome::why);
  }
};

// The result of that job. The counts include the outcomes that a long list leaves out.
struct ObjectReport {
  std::int64_t number = 0;
  std::string time = {};
  std::int64_t restored = 0, skipped = 0, missing = 0;
  bool is_inconsistent = false;  // the data of a restored claim
  std::vector<ObjectOutcome> items = {};

  static void fields(auto&& field) {
    field("number", &ObjectReport::number);
    field("time", &ObjectReport::time);
    field("restored", &ObjectReport::restored);
    field("skipped", &ObjectReport::skipped);
    field("missing", &ObjectReport::missing);
    field("inconsistent", &ObjectReport::is_inconsistent);
    field("items", &ObjectReport::items);
  }
};

}  // namespace mk::backup
