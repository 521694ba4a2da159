#include "operations/adoption.h"

#include <fmt/core.h>

#include <boost/json/object.hpp>

#include "mk/api/any_object.h"
#include "mk/api/pod_placement.h"
#include "mk/api/record.h"
#include "mk/api/views/storagev1.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/terminal_text.h"
#include "mk/volumes/local_path.h"
#include "mk/volumes/location.h"
#include "mk/volumes/placement.h"
#include "operations/planning.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

struct Adoption {
  std::string ns, claim, node, path;

  static void fields(auto&& field) {
    field("namespace", &Adoption::ns);
    field("claim", &Adoption::claim);
    field("node", &Adoption::node);
    field("path", &Adoption::path);
  }
};

// Returns the path in its normal form.
rt::Task<Result<std::string>> find_directory(const Run& run, std::string node, std::string path) {
  const auto refuse = [&](const std::string& why) {
    return Error(Reason::kInvalid,
                 fmt::format("{} on node {} cannot be adopted: {}", terminal_text(path), node, why));
  };
  if (!path.starts_with('/')) co_return refuse("the path must be absolute");
  if (const auto clean = volumes::localpath::clean_path(path); !clean.ok())
    co_return refuse(clean.error().message());
  const restic::JobItem question{.path = path};
  MK_CO_ASSIGN(const auto answers, co_await run.examine(node, {question}));
  const restic::Outcome& found = answers.front();
  if (!found.error.empty()) co_return refuse(found.error);
  if (found.real_path.empty()) co_return refuse("the node must be upgraded");
  if (!found.is_directory) co_return refuse("the node has no such directory");
  if (api::places::is_system_path(path) || api::places::is_system_path(found.real_path))
    co_return refuse("it belongs to the node's system");
  if ("/" + volumes::localpath::clean_path(found.real_path).value_or("") != found.real_path)
    co_return refuse("it leads to " + found.real_path);
  // Whoever has made a link may have chosen its target, so the administrator must name that.
  if (found.real_path != api::places::normal_path(path))
    co_return refuse(fmt::format("it is a link to {}; name that path if you mean it", found.real_path));
  co_return found.real_path;
}

api::Object new_claim(const api::Key& key) {
  api::Draft<corev1::PersistentVolumeClaim> out;
  out.set_kind();
  out.metadata().ns().set(key.ns);
  out.metadata().name().set(key.name);
  out.spec().access_modes().append().set(corev1::PersistentVolumeAccessMode::kReadWriteOnce);
  // Nothing enforces the size, and a later manifest can only raise it.
  out.spec().resources().requests()["storage"].set(api::Quantity::parse("1Mi").value());
  out.spec().storage_class_name().set(volumes::localpath::kClassName);
  return out.finish();
}

// The type hostPath keeps fsGroup from changing the files.
api::Object adopted_volume(const api::Object& claim, const api::Object& node, const std::string& path) {
  const api::Object blank =
      volumes::restored_volume(api::Object(api::Json(api::JsonObject())), claim, node.name());
  api::Draft<corev1::PersistentVolume> out(blank);
  out.metadata().annotations()[api::places::kAdopted].set(path);
  out.metadata().annotations()[kLocalPathData].set(kDataPresent);
  out.spec().local().erase();
  out.spec().host_path().path().set(path);
  out.spec().host_path().type().set(corev1::HostPathType::kDirectory);
  out.spec().persistent_volume_reclaim_policy().set(corev1::PersistentVolumeReclaimPolicy::kDelete);
  require_hosts(out.spec().node_affinity(), {std::string(node.label("kubernetes.io/hostname"))});
  return out.finish();
}

// The pods of an outer volume could replace the inner directory with a link, and those of two claims would
// share their files.
rt::Task<Result<void>> check_unshared(const Run& run, api::Object volume, api::Object node) {
  const std::string path = volumes::directory_of(volume);
  MK_CO_ASSIGN(std::string other, co_await enclosed_directory(run, volume, node));
  if (!other.empty()) other = "the files of mk in " + other;
  MK_CO_ASSIGN(const auto all, co_await run.list(kVolumes));
  for (const api::Object& each : all)
    if (const std::string theirs = api::places::normal_path(volumes::directory_of(each));
        !theirs.empty() && volumes::localpath::paths_overlap(path, theirs) && api::is_usable_on(each, node))
      other = fmt::format("the volume {} in {}", each.name(), theirs);
  MK_CO_ASSIGN(const auto classes, co_await run.list(kClasses));
  MK_CO_ASSIGN(const api::Object config,
               co_await run.find(api::resources::kConfigMaps,
                                 api::Key("kube-system", volumes::localpath::kConfigName)));
  for (const api::Object& each : classes) {
    if (api::storagev1::StorageClass(each).provisioner() != kLocalPath) continue;
    auto bases = volumes::localpath::configured_paths(config, each.name(), node.name())
                     .value_or(std::vector<std::string>());
    bases.push_back(api::places::normal_path(api::storagev1::StorageClass(each).parameters()["nodePath"]));
    for (const std::string& base : bases)
      if (api::places::lies_within(base, path)) other = fmt::format("the directory {} for new volumes", base);
  }
  if (other.empty()) co_return ok();
  co_return Error(Reason::kConflict, fmt::format("{} on node {} cannot be adopted: it overlaps with {}", path,
                                                 node.name(), other));
}

}  // namespace

rt::Task<Result<api::Json>> examine_path(const Run& run, Request& request) {
  MK_CO_ASSIGN(const Adoption asked, api::record::decode<Adoption>(request.body));
  if (!asked.path.starts_with('/')) co_return Error(Reason::kInvalid, "the path must be absolute");
  MK_CO_ASSIGN(const api::Object node,
               co_await run.server.admin.get(api::resources::kNodes, api::Key("", asked.node)));
  const restic::JobItem question{.path = asked.path};
  MK_CO_ASSIGN(const auto answers, co_await run.examine(asked.node, {question}));
  const restic::Outcome& found = answers.front();
  if (found.real_path.empty()) co_return Error(Reason::kServiceUnavailable, found.error);
  api::places::PathFacts out{found.real_path, found.is_directory, found.has_files, found.error};
  const api::Object volume = adopted_volume(new_claim(api::Key("default", "new")), node, found.real_path);
  const auto unshared = co_await check_unshared(run, volume, node);
  if (!unshared.ok() && !unshared.error().is(Reason::kConflict)) co_return unshared.error();
  if (!unshared.ok()) out.obstacle = unshared.error().message();
  co_return api::record::encode(out);
}

rt::Task<Result<api::Json>> adopt_directory(const Run& run, Request& request) {
  MK_CO_ASSIGN(const Adoption asked, api::record::decode<Adoption>(request.body));
  const api::Key key(asked.ns, asked.claim);
  if (key.ns.empty() || key.name.empty() || asked.node.empty())
    co_return Error(Reason::kInvalid, "an adoption needs a namespace, a claim and a node");
  MK_CO_ASSIGN(const api::Object node,
               co_await run.server.admin.get(api::resources::kNodes, api::Key("", asked.node)));
  MK_CO_ASSIGN(const std::string path, co_await find_directory(run, asked.node, asked.path));
  const api::Json result = api::JsonObject{{"path", path}};
  MK_CO_ASSIGN(api::Object claim, co_await run.find(kClaims, key));
  const bool is_new = !claim;
  if (is_new) claim = new_claim(key);
  std::string name(corev1::PersistentVolumeClaim(claim).spec().volume_name());
  api::Object present;
  if (!name.empty()) {
    MK_CO_ASSIGN(present, co_await run.find(kVolumes, api::Key("", name)));
  }
  if (present && api::places::is_adopted(present) && refers_to(present, claim) && !claim.deleting() &&
      data_node(present) == node.name() && volumes::directory_of(present) == path)
    co_return result;
  const bool is_being_provisioned =
      !claim.annotation(kSelectedNode).empty() && !claim.find_annotation(api::places::kAwaitsAdoption);
  if (present || claim.deleting() || !claim.annotation(kBindCompleted).empty() || is_being_provisioned)
    co_return Error(
        Reason::kAlreadyExists,
        fmt::format("claim {} has a volume already; delete the claim, or choose another name", key.str()));
  if (corev1::PersistentVolumeClaim(claim).spec().volume_mode() == corev1::PersistentVolumeMode::kBlock)
    co_return Error(Reason::kInvalid, fmt::format("claim {} asks for a block device", key.str()));
  if (name.empty()) name = "pvc-" + new_uid();
  const api::Object bound = api::edited(corev1::PersistentVolumeClaim(claim), [&name](auto& draft) {
    draft.spec().volume_name().set(name);
    draft.metadata().annotations()[api::places::kAwaitsAdoption].erase();
  });
  MK_CO_TRY(co_await check_unshared(run, adopted_volume(bound, node, path), node));
  if (request.is_withdrawn) co_return Error(Reason::kConflict, "the request was withdrawn");
  request.has_begun = true;
  if (request.is_dry_run) co_return result;
  // The claim comes first, because the volume refers to its uid.
  MK_CO_ASSIGN(claim, co_await (is_new ? run.create(kClaims, key.ns, bound) : run.update(kClaims, bound)));
  MK_CO_TRY(co_await run.create(kVolumes, "", adopted_volume(claim, node, path)));
  co_return result;
}

}  // namespace mk::backup
