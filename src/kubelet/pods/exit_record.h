#pragma once

#include <string>

#include "view/owned.h"
#include "view/pod_view.h"

// The final status of a pod whose containers the node has removed. The API has it too, but a restore or the
// node's saved state may show the pod as it was before its end, and the pod must not run again then.
namespace mk::kubelet {

// Whether the kubelet has nothing more to add: the phase is terminal, and nothing is reported to run.
bool is_final(corev1::PodStatus status);

// These block. `logs` is the pod's directory of logs, with which the record is deleted.
void save_exit_record(const std::string& logs, corev1::PodStatus status);
void sync_exit_record(const std::string& logs, corev1::PodStatus status);  // It also outlasts a power cut.
Owned<corev1::PodStatus> load_exit_record(const std::string& logs);        // absent if there is none

}  // namespace mk::kubelet
