#include "mk/api/suspended_work.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/views/batchv1.h"
#include "mk/api/views/corev1.h"

namespace mk::api {

bool is_suspended_by_restore(const Object& work) {
  if (work.kind() == "Job")
    return work.annotation(kSuspendedByRestore) == "true" && batchv1::Job(work).spec().suspend().is_true();
  return std::ranges::any_of(corev1::Pod(work).spec().scheduling_gates(),
                             [](auto gate) { return gate.name() == kSuspendedByRestore; });
}

AdviceStep resume_step(const Object& work) {
  const bool is_job = work.kind() == "Job";
  const std::string patch =
      is_job ? fmt::format(R"({{"metadata":{{"annotations":{{"{}":null}}}},"spec":{{"suspend":false}}}})",
                           kSuspendedByRestore)
             : fmt::format(R"({{"spec":{{"schedulingGates":[{{"$patch":"delete","name":"{}"}}]}}}})",
                           kSuspendedByRestore);
  return AdviceStep::on_cluster("mk kubectl patch -n {} {}/{} -p {}",
                                {work.ns(), is_job ? "job" : "pod", work.name(), patch});
}

}  // namespace mk::api
