#include <fmt/format.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "job/plan.h"
#include "kit/objects.h"

// The pods of a Job.
namespace mk::controller::job {
namespace {

constexpr std::size_t kGeneratedMost = 58;  // of a name's 63 characters five are the server's
constexpr char kIndexVariable[] = "JOB_COMPLETION_INDEX";
const api::Gvk kKind{"batch", "v1", "Job"};

void add_index_variable(corev1::Container container, api::Editor<corev1::Container> editor) {
  if (container.env().find_if([](auto variable) { return variable.name() == kIndexVariable; })) return;
  const auto variable = editor.env().append();
  variable.name().set(kIndexVariable);
  variable.value_from().field_ref().field_path().set(fmt::format("metadata.labels['{}']", kIndex));
}

void add_index(api::Editor<corev1::Pod> pod, const api::Object& job, const Stock& stock, std::int64_t index) {
  const auto number = fmt::to_string(index);
  const auto annotations = pod.metadata().annotations();
  pod.metadata().labels()[kIndex].set(number);
  annotations[kIndex].set(number);
  if (stock.shape.per_index) {
    const auto last = stock.last_failure.find(index);
    const bool first = last == stock.last_failure.end();
    annotations[kIndexFailures].set(fmt::to_string(first ? 0 : last->second.counted));
    if (!first && last->second.ignored > 0)
      annotations[kIndexIgnored].set(fmt::to_string(last->second.ignored));
  }

  const auto prefix = fmt::format("{}-{}-", job.name(), index);
  auto generate = prefix;
  if (generate.size() > kGeneratedMost) {
    const auto ending = fmt::format("-{}-", index);
    generate = std::string(job.name()).substr(0, kGeneratedMost - ending.size()) + ending;
  }
  pod.metadata().generate_name().set(generate);
  pod.spec().hostname().set(fmt::format("{}-{}", job.name(), index));
  pod.spec().containers().for_each(add_index_variable);
  pod.spec().init_containers().for_each(add_index_variable);
}

}  // namespace

api::Object make_pod(const api::Object& job, const Stock& stock, std::int64_t index) {
  api::Draft<corev1::Pod> pod;
  fill_from_template(pod, batchv1::Job(job).spec().template_(), job, kKind);
  pod.metadata().finalizers().append().set(kTracking);
  if (stock.shape.indexed) add_index(pod, job, stock, index);
  return pod.finish();
}

}  // namespace mk::controller::job
