#include "selection.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/mirror.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/volumes/placement.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

api::Json without_managed_fields(const api::Object& object) {
  api::Json out = object.json();
  api::erase(out, "metadata.managedFields");
  return out;
}

rt::Task<Result<void>> select_volume(const Run& run, api::Object volume, Manifest& manifest) {
  Entry entry = entry_of(volume);
  api::Object claim;
  if (!entry.claim.empty()) {
    MK_CO_ASSIGN(claim, co_await run.find(kClaims, api::Key(entry.ns, entry.claim)));
  }
  if (claim && !refers_to(volume, claim)) claim = {};
  std::string wish = claim ? to_lower(claim.annotation(kBackup)) : "";
  if (const std::string name = class_of(volume); wish.empty() && !name.empty()) {
    MK_CO_ASSIGN(const api::Object storage_class, co_await run.find(kClasses, api::Key("", name)));
    if (storage_class) wish = to_lower(storage_class.annotation(kBackup));
  }
  const bool is_mirrored = !volume.annotation(api::mirror::kRecord).empty();
  const bool is_wanted = wish == "true" || is_mirrored || !volume.label(kBackupNode).empty();
  if (entry.node.empty() && !is_wanted) co_return ok();
  if (wish == "false") {
    manifest.excluded.push_back(entry.uid);
    co_return ok();
  }
  entry.volume_object = without_managed_fields(volume);
  if (claim) entry.claim_object = without_managed_fields(claim);
  if (entry.node.empty() && is_mirrored)
    entry.error = "this release cannot read the record of its copies";
  else if (entry.node.empty())
    entry.error = fmt::format(
        "mk backs up only local-path and mirrored volumes, and `local` directories with the label {}",
        kBackupNode);
  else if (hold_of(volume).mode != HoldMode::kNone)
    entry.error = "it is being restored or moved";
  manifest.entries.push_back(std::move(entry));
  co_return ok();
}

}  // namespace

// The uid keeps a later machine of this name from reading the images of this one. An agent cannot give itself
// the label.
Entry images_of(const api::Object& node) {
  return {.node = std::string(node.name()),
          .repository = fmt::format("images/{}_{}", node.name().substr(0, 200), node.uid()),
          .is_from_server = node.find_label("node-role.kubernetes.io/control-plane").has_value()};
}

Entry entry_of(const api::Object& volume) {
  const auto claim = corev1::PersistentVolume(volume).spec().claim_ref();
  Entry out{std::string(volume.name()), std::string(volume.uid()), std::string(claim.ns()),
            std::string(claim.name()), std::string(data_node(volume))};
  // The API does not validate a claimRef.
  std::string label = (out.claim.empty() ? out.volume : out.ns + "_" + out.claim).substr(0, 160);
  std::ranges::replace_if(
      label, [](char c) { return c == '.' || snapshots::kNameCharacters.find(c) == std::string_view::npos; },
      '-');
  out.repository = "volumes/" + label + "_" + out.uid;
  return out;
}

rt::Task<Result<Manifest>> select_entries(const Run& run) {
  Manifest out;
  MK_CO_ASSIGN(const auto nodes, co_await run.list(api::resources::kNodes));
  for (const api::Object& node : nodes) out.entries.push_back(images_of(node));
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  for (const api::Object& volume : volumes) MK_CO_TRY(co_await select_volume(run, volume, out));
  co_return out;
}

}  // namespace mk::backup
