#include "commands/prune.h"

#include "cli/flags.h"
#include "mk/base/strings.h"
#include "patch/three_way.h"

namespace mk::kubectl {
namespace {

// What --prune looks at unless --prune-allowlist says otherwise.
constexpr const char* kPrunedKinds[] = {"core/v1/ConfigMap",
                                        "core/v1/Endpoints",
                                        "core/v1/PersistentVolumeClaim",
                                        "core/v1/Pod",
                                        "core/v1/ReplicationController",
                                        "core/v1/Secret",
                                        "core/v1/Service",
                                        "batch/v1/Job",
                                        "batch/v1/CronJob",
                                        "networking.k8s.io/v1/Ingress",
                                        "apps/v1/DaemonSet",
                                        "apps/v1/Deployment",
                                        "apps/v1/ReplicaSet",
                                        "apps/v1/StatefulSet",
                                        "core/v1/Namespace",
                                        "core/v1/PersistentVolume"};

}  // namespace

void Pruning::keep(const api::Json& object) {
  uids_.emplace(api::str(object, "metadata.uid"));
  if (const auto ns = api::str(object, "metadata.namespace"); !ns.empty()) namespaces_.emplace(ns);
}

Result<std::vector<Found>> Pruning::find(Session& session, std::vector<std::string> kinds,
                                         const Selectors& selectors) const {
  MK_ASSIGN(const Discovery* discovery, session.discovery());
  if (kinds.empty()) kinds.assign(std::begin(kPrunedKinds), std::end(kPrunedKinds));
  std::vector<Found> out;
  for (const auto& text : kinds) {
    const auto parts = split(text, '/');
    if (parts.size() != 3)
      return usage_error("invalid GroupVersionKind format: {}, please follow <group/version/kind>", text);
    Target target;
    target.resource = discovery->find(api::Gvk{parts[0] == "core" ? "" : std::string(parts[0]),
                                               std::string(parts[1]), std::string(parts[2])});
    if (target.resource == nullptr) return usage_error("no matches for kind \"{}\"", text);
    for (const auto& ns : target.resource->namespaced ? namespaces_ : std::set<std::string>{""}) {
      target.ns = ns;
      MK_ASSIGN(auto found, fetch(session, {target}, selectors));
      for (auto& entry : found)
        if (!last_applied_of(entry.object).is_null() &&
            !uids_.contains(std::string(api::str(entry.object, "metadata.uid"))))
          out.push_back(std::move(entry));
    }
  }
  return out;
}

}  // namespace mk::kubectl
