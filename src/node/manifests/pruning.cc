#include "manifests/pruning.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/api/volume_matching.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/strings.h"

namespace mk::node {
namespace {

// The controller of any other custom kind may delete data with its object, as that of a HelmChart does.
constexpr std::string_view kHarmlessCustomGroups[] = {"gateway.networking.k8s.io", "traefik.io",
                                                      "traefik.containo.us", "upgrade.mk.io"};
constexpr std::string_view kBuiltinKindsWithData[] = {"Namespace", "PersistentVolumeClaim",
                                                      "PersistentVolume", "CustomResourceDefinition", "Node"};

bool is_harmless_kind(const api::Gvk& gvk) {
  if (std::ranges::count(kHarmlessCustomGroups, gvk.group) > 0) return true;
  return api::find_builtin(gvk) != nullptr && std::ranges::count(kBuiltinKindsWithData, gvk.kind) == 0;
}

bool is_from_elsewhere(const api::Object& object) {
  const auto managers = api::AnyObject(object).metadata().managed_fields();
  return !managers.empty() &&
         std::ranges::none_of(managers, [](auto each) { return each.manager() == kManifestManager; });
}

// The cluster may have the only copy of what somebody has put there. A token is made again when it is needed.
bool has_foreign_values(const api::Gvk& gvk, const api::Object& object) {
  if (!gvk.group.empty()) return false;
  if (gvk.kind == "Secret" &&
      api::corev1::Secret(object).type().text() == "kubernetes.io/service-account-token")
    return false;
  return std::ranges::any_of(api::AnyObject(object).metadata().managed_fields(), [](auto each) {
    const api::Json fields = each.fields_v1() ? each.fields_v1().parse() : api::Json();
    const auto has = [&fields](const char* name) {
      return fields.is_object() && fields.get_object().contains(name);
    };
    return each.manager() != kManifestManager &&
           (has("f:data") || has("f:binaryData") || has("f:imagePullSecrets"));
  });
}

bool owns(const api::Object& owner, const api::Object& dependent) {
  for (const auto each : api::AnyObject(dependent).metadata().owner_references())
    if (each.uid() == owner.uid()) return true;
  return false;
}

std::string summary_of(const std::vector<std::string>& objects) {
  constexpr std::size_t kNamedMax = 3;
  std::vector<std::string> names;
  for (std::size_t i = 0; i < std::min(objects.size(), kNamedMax); ++i)
    names.push_back(excerpt(objects[i].substr(objects[i].find(' ') + 1)));
  if (objects.size() <= kNamedMax) return join(names, ", ");
  return fmt::format("{} and {} more", join(names, ", "), objects.size() - kNamedMax);
}

AdviceStep step_on(const char* pattern, const std::string& recorded) {
  const RecordedObject object = RecordedObject::parse(recorded).value_or(RecordedObject());
  const std::string kind =
      to_lower(object.gvk.kind) + (object.gvk.group.empty() ? "" : "." + object.gvk.group);
  AdviceStep step = AdviceStep::on_cluster(pattern, {kind, object.key.name});
  return object.key.ns.empty() ? step : step.with("-n {}", {object.key.ns});
}

}  // namespace

std::set<std::string> foreign_keys(const api::Object& secret) {
  std::set<std::string> own, others;
  for (const auto each : api::AnyObject(secret).metadata().managed_fields()) {
    const api::Json fields = each.fields_v1() ? each.fields_v1().parse() : api::Json();
    const api::Json* data = fields.is_object() ? fields.get_object().if_contains("f:data") : nullptr;
    if (data == nullptr || !data->is_object()) continue;
    for (const auto& field : data->get_object())
      if (field.key().starts_with("f:"))
        (each.manager() == kManifestManager ? own : others).emplace(field.key().substr(2));
  }
  std::erase_if(others, [&own](const std::string& key) { return own.contains(key); });
  return others;
}

rt::Task<Result<bool>> is_safe_to_delete(client::Client& admin, api::Gvk gvk, api::Object object) {
  if (!is_harmless_kind(gvk)) co_return false;
  if (is_from_elsewhere(object) || has_foreign_values(gvk, object)) co_return false;
  if (gvk.kind == "Pod") co_return true;  // Its ephemeral claims are meant to go with it.
  // The garbage collector deletes what the object owns, such as the claims of some StatefulSets.
  std::vector<api::Gvr> holders{api::volume::kClaims};
  if (object.ns().empty())
    holders.insert(holders.end(), {api::resources::kNamespaces, api::volume::kVolumes});
  for (const api::Gvr& resource : holders) {
    MK_CO_ASSIGN(const auto all,
                 co_await admin.list(resource, std::string(object.ns()), client::ListOptions()));
    for (const api::Object& each : all.items)
      if (owns(object, each)) co_return false;
  }
  co_return true;
}

Finding empty_file_finding(const std::string& subject, const std::string& path,
                           const std::vector<std::string>& kept) {
  return {subject, "ManifestObjectsKept", "the file has no object, so mk has kept " + summary_of(kept),
          Advice::next_step(AdviceStep::on_machine("ls -l {}", {path}),
                            "then restore the content of the file, or remove the file; the objects stay")};
}

Finding lost_objects_finding(const std::string& subject, const std::vector<std::string>& kept) {
  return {
      subject, "ManifestObjectsKept",
      "mk has kept what the file no longer has, because a deletion can take data along: " + summary_of(kept),
      Advice::decision({step_on("mk kubectl delete {} {}", kept.front())},
                       "only if you no longer need it and its data; otherwise put it back into a manifest")};
}

Finding hidden_file_finding(const std::string& subject, const std::vector<std::string>& kept) {
  return {subject, "ManifestObjectsKept",
          "mk no longer reads hidden directories, and has kept " + summary_of(kept),
          Advice::next_step(step_on("mk kubectl get {} {}", kept.front()),
                            "then move the file to a visible directory, or delete its objects")};
}

Finding live_changes_finding(const std::string& subject, const std::vector<std::string>& changed) {
  return {subject, "ManifestObjectsKept",
          "mk has kept live values that differ from the manifests in " + summary_of(changed),
          Advice::next_step(step_on("mk kubectl get {} {} -o yaml", changed.front()),
                            "then copy the live values into the manifest; a Secret takes other values only "
                            "after you have removed its own")};
}

}  // namespace mk::node
