#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "mk/api/mirror.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "strategies/claims.h"
#include "strategies/names.h"
#include "strategies/resources.h"
#include "strategies/scheduling.h"
#include "strategies/simple.h"
#include "strategies/storage_sources.h"
#include "strategies/strategies.h"
#include "strategies/workload.h"

// PersistentVolume, PersistentVolumeClaim.
namespace mk::apiserver {

using api::Json;

namespace {

// Fields of a volume's spec that are not its source.
const std::set<std::string_view> kVolumeFields{
    "capacity",         "accessModes",  "claimRef",     "persistentVolumeReclaimPolicy", "volumeMode",
    "storageClassName", "mountOptions", "nodeAffinity", "volumeAttributesClassName"};

constexpr std::string_view kPhaseTime = "status.lastPhaseTransitionTime";

constexpr std::string_view kAttributes = "spec.volumeAttributesClassName";
constexpr std::string_view kClassAnnotation = "volume.beta.kubernetes.io/storage-class";
constexpr std::string_view kMountOptionsAnnotation = "volume.beta.kubernetes.io/mount-options";

// Equality of node affinities in which a beta label may have become its successor.
bool same_affinity(const Json& now, const Json& old) {
  static const std::map<std::string_view, std::string_view> successors{
      {"failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"},
      {"failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"},
      {"beta.kubernetes.io/os", "kubernetes.io/os"},
      {"beta.kubernetes.io/arch", "kubernetes.io/arch"},
      {"beta.kubernetes.io/instance-type", "node.kubernetes.io/instance-type"}};
  const auto same_requirement = [](const Json& a, const Json& b) {
    const auto renamed = successors.find(api::str(b, "key"));
    return a == b || (renamed != successors.end() && renamed->second == api::str(a, "key") &&
                      without(a, {"key"}) == without(b, {"key"}));
  };
  const auto same_term = [&](const Json& a, const Json& b) {
    return same(a, b, "matchFields") &&
           std::ranges::equal(api::list(a, "matchExpressions"), api::list(b, "matchExpressions"),
                              same_requirement);
  };
  return std::ranges::equal(api::list(now, "required.nodeSelectorTerms"),
                            api::list(old, "required.nodeSelectorTerms"), same_term);
}

bool is_root_directory(std::string_view path) {
  int depth = 0;
  for (const auto part : split(path, '/'))
    depth = part == ".." ? std::max(depth - 1, 0) : part.empty() || part == "." ? depth : depth + 1;
  return path.starts_with('/') && depth == 0;
}

class PersistentVolumeStrategy : public Strategy {
 public:
  void set_defaults(Json& volume) const override {
    Json& spec = ensure_object(volume, "spec");
    default_text(spec, "persistentVolumeReclaimPolicy", "Retain");
    default_to(spec, "volumeMode", "Filesystem");
    if (Json* path = edit(spec, "hostPath")) default_to(*path, "type", api::text(""));
    default_text(ensure_object(volume, "status"), "phase", "Pending");
  }

  void prepare_for_create(const WriteContext& context, Json& volume) const override {
    Strategy::prepare_for_create(context, volume);
    api::set(volume, "status", api::JsonObject{{"phase", "Pending"}});
    api::set(volume, kPhaseTime, api::text(context.now));
  }

  void prepare_for_update(const WriteContext& context, Json& volume, const Json& old) const override {
    Strategy::prepare_for_update(context, volume, old);
    if (context.subresource != "status" || (api::find(volume, kPhaseTime) && !same(volume, old, kPhaseTime)))
      return;
    if (same(volume, old, "status.phase")) return copy_field(volume, old, kPhaseTime);
    api::set(volume, kPhaseTime, api::text(context.now));
  }

  void validate(const WriteContext& context, const Json& volume, Causes& causes) const override {
    Report report(causes);
    const Json& spec = spec_of(volume);
    const Path path("spec");
    const auto& modes = api::list(spec, "accessModes");
    if (modes.empty()) {
      report.required(path.child("accessModes"));
    } else {
      validate_access_modes(modes, path.child("accessModes"), report);
    }
    validate_capacity(spec, path, report);
    validate_source(volume, path, report);
    check_enum(spec, "persistentVolumeReclaimPolicy", {"Delete", "Recycle", "Retain"}, path, report,
               Presence::kOptional);
    check_enum(spec, "volumeMode", {"Block", "Filesystem"}, path, report, Presence::kOptional);
    if (const auto name = api::str(spec, "storageClassName"); !name.empty()) {
      report.check(path.child("storageClassName"), name, api::check_dns1123_subdomain(name));
    }
    const Path affinity = path.child("nodeAffinity");
    if (const Json* required = api::find(spec, "nodeAffinity.required")) {
      validate_node_selector(*required, affinity.child("required"), report);
    } else if (api::find(spec, "nodeAffinity")) {
      report.required(affinity.child("required"), "must specify required node constraints");
    }
    if (const Json* name = api::find(spec, "volumeAttributesClassName")) {
      if (text_of(*name).empty())
        report.required(path.child("volumeAttributesClassName"), "an empty string is disallowed");
      check_text(spec, "volumeAttributesClassName", api::check_dns1123_subdomain, When::kNotEmpty, path,
                 report);
      if (!api::find(spec, "csi"))
        report.required(path.child("csi"), "has to be specified when using volumeAttributesClassName");
    }
  }

  void validate_update(const WriteContext& context, const Json& volume, const Json& old,
                       Causes& causes) const override {
    Report report(causes);
    Json source = source_of(spec_of(volume));
    // Old volumes may get the secret that expansion needs.
    if (!api::find(old, "spec.csi.controllerExpandSecretRef"))
      api::erase(source, "csi.controllerExpandSecretRef");
    // A restore or a move gives a local-path volume another node in one write, while no pod can mount it.
    const bool may_move =
        find_annotation(old, api::volume::kRestore) && find_annotation(old, api::volume::kProvisionedBy);
    if (!may_move && source != source_of(spec_of(old))) {
      report.forbidden(Path("spec.persistentvolumesource"),
                       "spec.persistentvolumesource is immutable after creation");
    }
    check_immutable(spec_of(volume), spec_of(old), "volumeMode", report);
    // The affinity of a mirrored volume follows its copies.
    if (const Json* before = api::find(old, "spec.nodeAffinity");
        before && !may_move && !find_annotation(old, api::mirror::kRecord) &&
        !same_affinity(value_at(volume, "spec.nodeAffinity"), *before))
      report.invalid(Path("nodeAffinity"), value_at(volume, "spec.nodeAffinity"),
                     "field is immutable, except for updating from beta label to GA");
    if (api::find(old, kAttributes) && !api::find(volume, kAttributes))
      report.forbidden(Path(kAttributes), "update from non-nil value to nil is forbidden");
  }

 private:
  static Json source_of(Json spec) {
    for (const auto field : kVolumeFields) api::erase(spec, field);
    return spec;
  }

  static void validate_capacity(const Json& spec, const Path& path, Report& report) {
    const auto& capacity = api::object(spec, "capacity");
    const Path capacity_path = path.child("capacity");
    if (capacity.empty()) report.required(capacity_path);
    if (!capacity.contains("storage") || capacity.size() > 1) {
      const Json* given = api::find(spec, "capacity");
      report.causes().push_back(
          api::not_supported(capacity_path.str(), given ? api::to_json(*given) : "null", {"storage"}));
    }
    for (const auto& entry : capacity) {
      if (read_quantity(&entry.value()) <= api::Quantity())
        report.invalid(capacity_path.key(entry.key()), entry.value(), "must be greater than zero");
    }
  }

  static void validate_source(const Json& volume, const Path& path, Report& report) {
    const Json& spec = spec_of(volume);
    const auto name = validate_persistent_source(spec, path, report);
    if (name == "iscsi" && iscsi_name_too_long(api::str(volume, "metadata.name"), value_at(spec, name)))
      report.invalid(path.child("iscsi.targetportal"), api::str(spec, "iscsi.targetPortal"),
                     kIscsiNameTooLong);
    if (name == "local" && !api::find(spec, "nodeAffinity"))
      report.required(path.child("nodeAffinity"), "Local volume requires node affinity");
    static const std::set<std::string_view> without_options{
        "",        "hostPath", "flocker",   "fc", "flexVolume", "portworxVolume",
        "scaleIO", "local",    "storageos", "csi"};
    if (const Path annotations("metadata.annotations");
        without_options.contains(name) && find_annotation(volume, kMountOptionsAnnotation))
      report.forbidden(annotations.child(kMountOptionsAnnotation),
                       "may not specify mount options for this volume type");
    if (is_root_directory(api::str(spec, "hostPath.path")) &&
        api::str(spec, "persistentVolumeReclaimPolicy") == "Recycle") {
      report.forbidden(path.child("persistentVolumeReclaimPolicy"),
                       "may not be 'recycle' for a hostPath mount of '/'");
    }
  }
};

bool is_old_source(const Json& spec) {
  const auto group = api::str(spec, "dataSource.apiGroup"), kind = api::str(spec, "dataSource.kind");
  return (group.empty() && kind == "PersistentVolumeClaim") ||
         (group == "snapshot.storage.k8s.io" && kind == "VolumeSnapshot");
}

// dataSource is the old form of dataSourceRef, for claims and snapshots; each stands for the other.
void normalize_data_sources(Json& spec, const Json& old) {
  // Sources in other namespaces are an alpha feature.
  if (!api::str(spec, "dataSourceRef.namespace").empty() && !api::find(old, "dataSourceRef"))
    api::erase(spec, "dataSourceRef");
  const bool had_source = api::find(old, "dataSource") || api::find(old, "dataSourceRef");
  if (!had_source && !api::find(spec, "dataSourceRef") && !is_old_source(spec))
    api::erase(spec, "dataSource");
  const Json *source = api::find(spec, "dataSource"), *ref = api::find(spec, "dataSourceRef");
  if (source && !ref) {
    api::set(spec, "dataSourceRef", Json(*source));
  } else if (ref && !source && api::str(*ref, "namespace").empty()) {
    api::set(spec, "dataSource", without(*ref, {"namespace"}));
  }
}

// Returns whether the name is that of a resource of claims.
bool validate_claim_resource(std::string_view name, const Path& path, Report& report) {
  const auto before = report.count();
  check_qualified(name, path, report);
  if (report.count() == before && is_native_resource(name) && name != "storage")
    report.not_supported(path, name, {"storage"});
  return report.count() == before;
}

void validate_claim_status(const Json& status, Report& report) {
  static const std::vector<std::string> stages{"ControllerResizeInProgress", "ControllerResizeInfeasible",
                                               "NodeResizeInProgress", "NodeResizeInfeasible",
                                               "NodeResizePending"};
  const Path capacity("status.capacity"), resizes("status.allocatedResourceStatuses"),
      allocated("status.allocatedResources");
  const auto check_amount = [&](const Json& amount, const Path& path) {
    if (const auto value = read_quantity(&amount).value(); value < 0)
      report.invalid(path, value, "must be a valid resource quantity");
  };
  for (const auto& entry : api::object(status, "capacity"))
    check_amount(entry.value(), capacity.key(entry.key()));
  for (const auto& entry : api::object(status, "allocatedResourceStatuses")) {
    validate_claim_resource(entry.key(), resizes, report);
    check_supported(entry.value(), "", stages, resizes, report);
  }
  for (const auto& entry : api::object(status, "allocatedResources"))
    if (validate_claim_resource(entry.key(), allocated, report))
      check_amount(entry.value(), allocated.key(entry.key()));
}

class ClaimStrategy : public Strategy {
 public:
  void set_defaults(Json& claim) const override {
    Json& spec = ensure_object(claim, "spec");
    default_claim_spec(spec);
    default_text(ensure_object(claim, "status"), "phase", "Pending");
  }

  void prepare_for_create(const WriteContext& context, Json& claim) const override {
    Strategy::prepare_for_create(context, claim);
    normalize_data_sources(ensure_object(claim, "spec"), Json());
  }

  void prepare_for_update(const WriteContext& context, Json& claim, const Json& old) const override {
    Strategy::prepare_for_update(context, claim, old);
    if (context.subresource.empty()) normalize_data_sources(ensure_object(claim, "spec"), spec_of(old));
  }

  void validate(const WriteContext& context, const Json& claim, Causes& causes) const override {
    Report report(causes);
    validate_claim_spec(spec_of(claim), Path("spec"), report);
  }

  void validate_update(const WriteContext& context, const Json& claim, const Json& old,
                       Causes& causes) const override {
    Report report(causes);
    validate_fixed(claim, old, report);
    const Json* size = api::find(claim, "spec.resources.requests.storage");
    const auto asked = read_quantity(size),
               before = read_quantity(api::find(old, "spec.resources.requests.storage"));
    const auto capacity = read_quantity(api::find(old, "status.capacity.storage"));
    const Path requests("spec.resources.requests.storage");
    if (asked < before && asked <= capacity) {
      report.forbidden(requests, "field can not be less than status.capacity");
    }
    check_immutable(spec_of(claim), spec_of(old), "volumeMode", report);
    // There is no way back to attributes that nobody named.
    if (api::find(old, "status.currentVolumeAttributesClassName") && !same(claim, old, kAttributes) &&
        api::str(claim, kAttributes).empty())
      report.forbidden(
          Path(kAttributes),
          fmt::format("update to {} is forbidden when status.currentVolumeAttributesClassName is "
                      "not nil",
                      api::find(claim, kAttributes) ? "empty string" : "nil"));
  }

  void validate_status_update(const Json& claim, const Json& old, Causes& causes) const override {
    Report report(causes);
    validate_claim_status(value_at(claim, "status"), report);
  }

 private:
  static void validate_fixed(const Json& claim, const Json& old, Report& report) {
    Json now = spec_of(claim);
    const Json& before = spec_of(old);
    const bool bound = api::str(old, "status.phase") == "Bound";
    if (api::str(before, "volumeName").empty()) copy_field(now, before, "volumeName");  // binding
    if (bound) {
      if (api::find(now, "resources.requests")) copy_field(now, before, "resources.requests.storage");
      copy_field(now, before, "volumeAttributesClassName");
    }
    // A claim without a class may get one later. If the old annotation names one, it must be that one.
    const Json *annotated = find_annotation(claim, kClassAnnotation),
               *was_annotated = find_annotation(old, kClassAnnotation);
    const Json* name = api::find(claim, "spec.storageClassName");
    const bool gains_class =
        name && !api::find(before, "storageClassName") && (!was_annotated || *was_annotated == *name);
    if (gains_class) api::erase(now, "storageClassName");
    const auto text = [](const Json* value) { return value ? text_of(*value) : std::string_view(); };
    if (const Path path("metadata.annotations");
        text(annotated) != text(was_annotated) && !(gains_class && !annotated))
      report.invalid(path.child(kClassAnnotation), text(annotated), "field is immutable");
    if (!equivalent(now, before)) {
      report.forbidden(
          Path("spec"),
          "spec is immutable after creation except resources.requests and volumeAttributesClassName for "
          "bound claims\n");
    }
  }
};

}  // namespace

std::unique_ptr<Strategy> make_persistent_volume_strategy() {
  return std::make_unique<PersistentVolumeStrategy>();
}
std::unique_ptr<Strategy> make_claim_strategy() {
  return std::make_unique<ClaimStrategy>();
}

}  // namespace mk::apiserver
