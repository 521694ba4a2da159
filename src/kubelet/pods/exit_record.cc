#include "pods/exit_record.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/host/fs.h"

namespace mk::kubelet {

namespace {
constexpr const char* kExitRecordName = "/.status";  // no container has such a name
}  // namespace

bool is_final(corev1::PodStatus status) {
  if (status.phase() != corev1::PodPhase::kSucceeded && status.phase() != corev1::PodPhase::kFailed)
    return false;
  if (api::is_true(status.conditions(), corev1::PodConditionType::kPodReadyToStartContainers)) return false;
  return !status.container_statuses().empty() &&
         std::ranges::none_of(reported_statuses(status), [](const auto& each) {
           return static_cast<bool>(each.second.state().running());
         });
}

// A failure does not keep the containers, because a full disk needs their room most. A pod without logs has
// never run.
void save_exit_record(const std::string& logs, corev1::PodStatus status) {
  (void)host::replace_file(logs + kExitRecordName, status.json());
}

void sync_exit_record(const std::string& logs, corev1::PodStatus status) {
  if (is_final(status)) (void)write_file(logs + kExitRecordName, status.json(), 0600);
}

Owned<corev1::PodStatus> load_exit_record(const std::string& logs) {
  auto status = Owned<corev1::PodStatus>::parse(read_file(logs + kExitRecordName).value_or(""));
  return is_final(status.view()) ? status : Owned<corev1::PodStatus>();
}

}  // namespace mk::kubelet
