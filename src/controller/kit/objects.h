#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kit/conditions.h"
#include "mk/api/editors/appsv1.h"
#include "mk/api/editors/batchv1.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/rt/clock.h"

// Questions about objects that several controllers ask. All pure.
namespace mk::controller {

namespace appsv1 = api::appsv1;
namespace batchv1 = api::batchv1;
namespace corev1 = api::corev1;
namespace metav1 = api::metav1;

// For the fields that workloads have in common: spec.replicas, spec.selector, spec.template and
// status.collisionCount.
inline appsv1::StatefulSet as_workload(const api::Object& object MK_INSIDE) {
  return api::view_of<appsv1::StatefulSet>(object);
}

// --- changes --------------------------------------------------------------------------------------------
// True if this is an update of one object, and `fields` gives equal values for both versions.
template <class T, class Fields>
bool unchanged(const api::Object& before, const api::Object& after, Fields fields) {
  return before && after && before.uid() == after.uid() && fields(T(before)) == fields(T(after));
}
bool same_labels_and_owners(const api::Object& before, const api::Object& after);
// The same for what decides whether traffic goes to a node. A heartbeat changes none of it.
bool same_for_traffic(const api::Object& before, const api::Object& after);

// --- times ----------------------------------------------------------------------------------------------
// nullopt for a time that is absent.
std::optional<rt::WallTime> time_of(std::string_view field);
rt::WallTime created_at(const api::Object& object);
// A field that counts seconds, limited to between 0 and 68 years so that adding it to any time cannot
// overflow.
rt::Duration duration_of(std::int64_t seconds);

// --- pods -----------------------------------------------------------------------------------------------
bool pod_finished(const api::Object& pod);  // Succeeded or Failed
bool pod_active(const api::Object& pod);    // neither finished nor being deleted
bool pod_ready(const api::Object& pod);
bool pod_running(const api::Object& pod);
std::string_view node_name_of(const api::Object& pod MK_INSIDE);
// Since when the pod is ready; nullopt when it is not.
std::optional<rt::WallTime> pod_ready_since(const api::Object& pod);
bool pod_available(const api::Object& pod, std::int64_t min_ready_seconds, rt::WallTime now);

// The claims of the pod's volumes, each as "namespace/name".
std::vector<std::string> pod_claims(const api::Object& pod);

// When the next ready pod becomes available by minReadySeconds alone; nullopt when none is waiting.
std::optional<rt::Duration> next_available(const std::vector<api::Object>& pods,
                                           std::int64_t min_ready_seconds, rt::WallTime now);

// --- nodes ----------------------------------------------------------------------------------------------
// An administrator has declared that nothing runs on the node.
bool has_out_of_service_taint(const api::Object& node);

// --- Jobs -----------------------------------------------------------------------------------------------
// The condition Complete or Failed, whichever is true; absent while the Job is not finished.
batchv1::JobCondition final_condition(batchv1::Job job);

// --- owners ---------------------------------------------------------------------------------------------
// Absent if the object has no controller.
metav1::OwnerReference controller_ref(const api::Object& object MK_INSIDE);
// Appends the ownerReference that makes `owner`, of kind `gvk`, the controller.
void add_controller(api::Editor<metav1::ObjectMeta> metadata, const api::Object& owner, const api::Gvk& gvk);
bool controlled_by(const api::Object& object, std::string_view uid);
// Fills a new pod as the template asks: generateName, labels, annotations, finalizers, spec and the owner.
void fill_from_template(api::Draft<corev1::Pod>& pod, corev1::PodTemplateSpec pod_template,
                        const api::Object& owner, const api::Gvk& gvk);

// --- numbers --------------------------------------------------------------------------------------------
// An IntOrString of `total`: a number as it is, "25%" scaled and rounded as asked. Malformed text counts as
// 0.
std::int64_t scaled_value(api::IntOrString value, std::int64_t total, bool round_up);
bool namespace_terminating(const Error& error);

// Kubernetes' safe alphabet of a 32-bit FNV-1a hash of the value with its keys in order.
std::string stable_hash(const api::Json& value, std::int64_t collisions);
// The value's JSON with the keys of every object in order: equal values, equal text.
std::string canonical_json(const api::Json& value);

}  // namespace mk::controller
