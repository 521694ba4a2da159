#pragma once

#include "mk/compose/cluster.h"

namespace mk::compose {

// Annotation of a workload: the machine and the directory from which it was applied.
inline constexpr std::string_view kOriginAnnotation = "compose.mk.io/origin";

// The namespace of a project.
class Space {
 public:
  Space(const Access& to_cluster, const std::string& project)
      : access(to_cluster), name(object_name(project)), label_(project_label(project)) {}

  const Access& access;
  const std::string name;

  // An object that does not exist is absent, and no error. Nodes, namespaces and volumes are found too.
  Result<api::Object> find(const api::Gvr& resource, std::string_view object) const;
  Result<std::vector<api::Object>> list(const api::Gvr& resource, std::string label_selector = "") const;
  Result<std::vector<api::Object>> list_everywhere(const api::Gvr& resource) const;

  enum class Effect : std::uint8_t { kDryRun, kStored };
  // Creates the object, or replaces the fields that an earlier run has set.
  Result<api::Object> apply(const api::Object& object, Effect effect) const;
  Result<api::Object> create(const api::Object& object, Effect effect) const;
  // Creates a workload, or replaces the spec of a Deployment. A Job that exists stays as it is. Server-side
  // apply cannot do this, because it refuses a container's port that is published twice.
  Result<api::Object> put_workload(const api::Object& workload, Effect effect) const;
  Result<void> annotate(const api::Object& object, std::string_view key, std::string_view value) const;

  bool is_ours(const api::Object& object) const { return object.label(kProjectLabel) == label_; }
  // The objects of those kinds that services have, whoever has created them. The workloads come first.
  Result<std::vector<api::Object>> service_objects() const;
  // The pods of the workloads end before the other objects go, because their NetworkPolicies protect them.
  Result<void> remove(const std::vector<api::Object>& objects) const;

 private:
  // Waits for the pods whose workloads are gone, also for those that an interrupted command has left.
  Result<void> await_end_of_strays() const;

  const std::string label_;
};

Values values_of_secret(const api::Object& secret);  // in base64; it may be absent
bool is_workload(const api::Object& object);
std::string title_of(const api::Object& object);  // "deployment/web"

// Waits before the next look at something that has not happened yet. The pauses grow.
class Pause {
 public:
  void operator()();
  std::chrono::seconds elapsed() const;

 private:
  const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
};

}  // namespace mk::compose
