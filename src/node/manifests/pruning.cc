#include "manifests/pruning.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/resource.h"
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

}  // namespace

std::optional<RecordedObject> RecordedObject::parse(std::string_view text) {
  const auto words = split(text, ' ');
  if (words.size() != 3) return std::nullopt;
  const api::Gvk gvk = api::parse_gvk(words[0], words[1]);
  const auto slash = words[2].find('/');
  if (slash == std::string_view::npos) return RecordedObject{gvk, api::Key("", std::string(words[2]))};
  return RecordedObject{
      gvk, api::Key(std::string(words[2].substr(0, slash)), std::string(words[2].substr(slash + 1)))};
}

rt::Task<Result<bool>> is_safe_to_delete(client::Client& admin, api::Gvk gvk, api::Object object) {
  if (!is_harmless_kind(gvk)) co_return false;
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
  const RecordedObject first = RecordedObject::parse(kept.front()).value_or(RecordedObject());
  const std::string kind = to_lower(first.gvk.kind) + (first.gvk.group.empty() ? "" : "." + first.gvk.group);
  AdviceStep step = AdviceStep::on_cluster("mk kubectl delete {} {}", {kind, first.key.name});
  if (!first.key.ns.empty()) step = step.with("-n {}", {first.key.ns});
  return {
      subject, "ManifestObjectsKept",
      "mk has kept what the file no longer has, because a deletion can take data along: " + summary_of(kept),
      Advice::decision({std::move(step)},
                       "only if you no longer need it and its data; otherwise put it back into a manifest")};
}

}  // namespace mk::node
