#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/record.h"

// What has happened, as nodes record it and `mk history` shows it.
namespace mk::history {

enum class Kind : std::uint8_t {
  kContainerFailed,
  kEvicted,
  kStarted,
  kStopped,
  kCrashed,
  kRebooted,
  kPowerCut,
  kUpgraded,
  kNoServer,
  kProblem,
  // The kinds from here on come from the API, and no node may report them.
  kWarning,
  kRollout,
  kBackup,
};
constexpr std::array<std::string_view, 13> names_of(Kind /*kind*/) {
  return {"ContainerFailed", "Evicted",  "Started", "Stopped", "Crashed", "Rebooted", "PowerCut",
          "Upgraded",        "NoServer", "Problem", "Warning", "Rollout", "Backup"};
}

// One occurrence, or several that are alike.
struct Entry {
  Kind kind = Kind::kProblem;
  std::string what = {};
  std::string time = {}, until = {};  // of the first and the last occurrence, as rt::format_time() has them
  std::int64_t count = 1;             // 0 only prolongs the entry into which it is folded
  std::string node = {};
  std::string ns = {}, application = {};  // both are empty for a machine or the cluster
  std::string pod = {}, container = {}, image = {};
  // The container's last lines at the first occurrence, and at the last if they differ. They may be secret.
  std::string output = {}, last_output = {};
  // For those two occurrences, the uid of the pod's controller, or else its own. Only servers get them.
  std::string owner = {}, last_owner = {};
  bool has_doubtful_time = false;  // The clock of the present run is behind. It is not stored.

  bool operator==(const Entry&) const = default;
  static void fields(auto&& field) {
    using api::record::Form;
    field("time", &Entry::time, Form::kRequired);
    field("until", &Entry::until);
    field("kind", &Entry::kind, Form::kRequired);
    field("count", &Entry::count, Form::kAlways);
    field("node", &Entry::node);
    field("namespace", &Entry::ns);
    field("application", &Entry::application);
    field("pod", &Entry::pod);
    field("container", &Entry::container);
    field("image", &Entry::image);
    field("what", &Entry::what);
    field("output", &Entry::output);
    field("lastOutput", &Entry::last_output);
    field("owner", &Entry::owner);
    field("lastOwner", &Entry::last_owner);
  }
};
using Entries = std::vector<Entry>;

// The entry with texts of limited length that are safe to print, and of which only the outputs have several
// lines. It is absent if the entry has no valid time.
std::optional<Entry> bounded(Entry entry);

// Whether `entry` repeats `earlier` within about an hour. Both must be bounded.
bool repeats(const Entry& earlier, const Entry& entry);
void fold_into(Entry& earlier, Entry entry);

// The workload that a pod's controller belongs to, as far as their names tell: the Deployment of a
// ReplicaSet, or the CronJob of a Job. A pod without a controller is its own application.
std::string application_of(const api::Object& pod);
std::string_view owner_of(const api::Object& pod);  // as in an Entry
// "report" for the Job "report-29012345" of a CronJob; other names stay.
std::string_view without_schedule(std::string_view job);

}  // namespace mk::history
