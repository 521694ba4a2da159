#include "localpath/plan.h"

#include <fmt/format.h>

#include "localpath/location.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/client/attachment.h"

namespace mk::controller::localpath {

using api::Json;
using api::JsonArray;
using api::JsonObject;
using api::Object;
using namespace api::volume;

namespace {

constexpr std::string_view kManagedBy = "app.kubernetes.io/managed-by";

Error never(std::string why) {
  return Error(Reason::kInvalid, std::move(why));
}

Result<void> check_claim(const Object& claim, const Object& storage_class) {
  for (const auto& mode : api::list(claim.json(), "spec.accessModes")) {
    if (mode != "ReadWriteOnce" && mode != "ReadWriteOncePod")
      return never(
          "only support ReadWriteOnce and ReadWriteOncePod access modes: a directory is on one node");
  }
  if (api::find(claim.json(), "spec.selector") != nullptr)
    return never("claim.spec.selector is not supported");
  if (api::find(claim.json(), "spec.dataSourceRef") != nullptr)
    return never("volumes cannot be made from a data source");
  if (api::str(claim.json(), "spec.volumeMode", "Filesystem") != "Filesystem")
    return never("block volumes are not supported");
  for (const auto& parameter : api::object(storage_class.json(), "parameters")) {
    const std::string_view name = parameter.key();
    if (name != "nodePath" && name != "pathPattern" && name != "allowUnsafePathPattern")
      return never(
          fmt::format("storage class parameter \"{}\" is not supported; use nodePath, pathPattern or "
                      "allowUnsafePathPattern",
                      name));
  }
  return ok();
}

JsonObject one_node(const Object& node) {
  JsonArray values{api::text(node.label("kubernetes.io/hostname"))};
  JsonObject expression{{"key", "kubernetes.io/hostname"}, {"operator", "In"}, {"values", std::move(values)}};
  JsonArray expressions;
  expressions.push_back(std::move(expression));
  JsonObject term{{"matchExpressions", std::move(expressions)}};
  JsonArray terms;
  terms.push_back(std::move(term));
  JsonObject required{{"nodeSelectorTerms", std::move(terms)}};
  return JsonObject{{"required", std::move(required)}};
}

// The kubelet of mk's first release knows no base directories. It is the one that lacks this annotation.
bool has_first_kubelet(const Object& node) {
  return node.annotation(client::kManagedAttachDetach).empty();
}

// hostPath, or a local volume where the claim or else its class asks for one (k3s' annotations).
Result<void> set_source(Json& volume, const Object& claim, const Object& storage_class,
                        const std::string& path) {
  auto type = to_lower(claim.annotation("volumeType"));
  if (type.empty()) type = to_lower(storage_class.annotation("defaultVolumeType"));
  if (!type.empty() && type != "local" && type != "hostpath")
    return never(fmt::format("volume type \"{}\" is not supported; use local or hostPath", type));
  api::set(volume, type == "local" ? "spec.local.path" : "spec.hostPath.path", api::text(path));
  if (type != "local") api::set(volume, "spec.hostPath.type", "DirectoryOrCreate");
  return ok();
}

// The directory below which a class with parameters keeps its volumes on this node.
Result<std::string> base_directory(const Object& storage_class, const Object& node, const Object& config) {
  const auto elsewhere = [&node](const std::string& why) {
    return Error(Reason::kServiceUnavailable, fmt::format("node \"{}\" {}", node.name(), why));
  };
  if (has_first_kubelet(node)) return elsewhere("must be upgraded to support nodePath and pathPattern");
  const auto folder = node.annotation(kLocalPathFolder),
             wanted = api::str(storage_class.json(), "parameters.nodePath");
  const std::string own = "/" + clean_path(folder).value_or("");
  if (wanted.empty()) return folder.starts_with('/') && own != "/" ? own : std::string(folder);
  const auto clean = clean_path(wanted);
  if (!wanted.starts_with('/') || !clean.ok())
    return never(fmt::format("nodePath \"{}\" must be an absolute path below / without \"..\"", wanted));
  const std::string path = "/" + *clean;
  if (path == own) return path;
  MK_ASSIGN(const bool listed, is_configured(config, storage_class.name(), node.name(), path));
  if (listed) return path;
  return elsewhere(
      fmt::format("does not have the nodePath {}; add it to nodePathMap in the ConfigMap kube-system/{}",
                  path, kConfigName));
}

}  // namespace

Json storage_class() {
  JsonObject labels{{std::string(kManagedBy), "mk"}};
  JsonObject annotations{{"storageclass.kubernetes.io/is-default-class", "true"},
                         {"defaultVolumeType", "local"}};
  JsonObject metadata{{"name", api::text(kClassName)},
                      {"labels", std::move(labels)},
                      {"annotations", std::move(annotations)}};
  return JsonObject{{"apiVersion", "storage.k8s.io/v1"}, {"kind", "StorageClass"},
                    {"metadata", std::move(metadata)},   {"provisioner", api::text(kLocalPath)},
                    {"reclaimPolicy", "Delete"},         {"volumeBindingMode", "WaitForFirstConsumer"},
                    {"allowVolumeExpansion", true}};
}

bool packaged(const Object& storage_class) {
  return storage_class.label(kManagedBy) == "mk";
}

std::optional<Json> upgraded(const Object& storage_class) {
  if (!packaged(storage_class) || api::find(storage_class.json(), "allowVolumeExpansion") != nullptr)
    return std::nullopt;
  Json out = storage_class.json();
  api::set(out, "allowVolumeExpansion", true);
  if (storage_class.annotation("defaultVolumeType") == "hostPath")
    api::set(out, "metadata.annotations.defaultVolumeType", "local");
  return out;
}

std::string volume_name(const Object& claim) {
  return "pvc-" + std::string(claim.uid());
}

Result<Json> plan_volume(const Object& claim, const Object& storage_class, const Object& node,
                         const Object& config) {
  MK_TRY(check_claim(claim, storage_class));
  std::string folder(node.annotation(kLocalPathFolder));
  if (folder.empty())
    return Error(Reason::kServiceUnavailable,
                 fmt::format("node \"{}\" keeps no local volumes (it has no annotation {})", node.name(),
                             kLocalPathFolder));
  const auto name = volume_name(claim);
  JsonArray finalizers{api::text(kLocalPathFinalizer)};
  JsonObject labels{{std::string(kLocalPathNode), api::text(node.name())}};
  JsonObject annotations{{std::string(kProvisionedBy), api::text(kLocalPath)}};
  auto directory = directory_of(claim, storage_class);
  if (!directory.ok()) return std::move(directory).error().wrap("pathPattern");
  if (!api::object(storage_class.json(), "parameters").empty()) {
    MK_ASSIGN(folder, base_directory(storage_class, node, config));
    annotations[kLocalPathFolder] = folder;
  }
  JsonObject metadata{{"name", api::text(name)},
                      {"labels", std::move(labels)},
                      {"annotations", std::move(annotations)},
                      {"finalizers", std::move(finalizers)}};
  Json volume =
      JsonObject{{"apiVersion", "v1"}, {"kind", "PersistentVolume"}, {"metadata", std::move(metadata)}};
  MK_TRY(set_source(volume, claim, storage_class, folder + "/" + *directory));
  api::set(volume, "spec.accessModes", api::list(claim.json(), "spec.accessModes"));
  api::set(volume, "spec.capacity.storage",
           api::text(api::str(claim.json(), "spec.resources.requests.storage")));
  api::set(volume, "spec.volumeMode", "Filesystem");
  api::set(volume, "spec.storageClassName", api::text(storage_class.name()));
  api::set(volume, "spec.persistentVolumeReclaimPolicy",
           api::text(api::str(storage_class.json(), "reclaimPolicy", "Delete")));
  api::set(volume, "spec.nodeAffinity", one_node(node));
  api::set(volume, "spec.claimRef", claim_reference(claim));
  return volume;
}

}  // namespace mk::controller::localpath
