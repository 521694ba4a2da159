#include "mk/volumes/location.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/places.h"
#include "mk/api/views/storagev1.h"
#include "mk/base/strings.h"
#include "mk/volumes/local_path.h"
#include "mk/volumes/trash_entry.h"

namespace mk::volumes::localpath {

using api::Object;

namespace {

constexpr std::size_t kNameMax = 255, kPathMax = 1024;

// The value of what stands between {{ and }}.
Result<std::string> evaluate(std::string_view action, const Object& claim) {
  if (action == ".PVName") return volume_name(claim);
  if (action == ".PVC.Name") return std::string(claim.name());
  if (action == ".PVC.Namespace") return std::string(claim.ns());
  if (action == ".PVC.UID") return std::string(claim.uid());
  std::string_view map = action.substr(0, action.rfind('.')),
                   key = action.substr(std::min(map.size() + 1, action.size()));
  if (const auto quoted = split(action, '"');
      action.starts_with("index ") && quoted.size() == 3 && quoted[2].empty()) {
    map = trim(quoted[0].substr(6));
    key = quoted[1];
  }
  if ((map != ".PVC.Labels" && map != ".PVC.Annotations") || key.find_first_of(" |") != std::string::npos)
    return Error(Reason::kInvalid, fmt::format("{{{{ {} }}}} is not supported; use .PVName, or .PVC with "
                                               "Name, Namespace, UID, Labels or Annotations",
                                               action));
  const auto value = map == ".PVC.Labels" ? claim.label(key) : claim.annotation(key);
  if (value.empty())
    return Error(Reason::kInvalid, fmt::format("the claim has no value for {{{{ {} }}}}", action));
  return std::string(value);
}

Result<std::string> expand_pattern(std::string_view pattern, const Object& claim) {
  std::string out;
  for (auto open = pattern.find("{{"); open != std::string::npos; open = pattern.find("{{")) {
    const auto close = pattern.find("}}", open + 2);
    if (close == std::string::npos) return Error(Reason::kInvalid, "{{ is not closed");
    std::string_view action = pattern.substr(open + 2, close - open - 2), before = pattern.substr(0, open);
    pattern.remove_prefix(close + 2);
    if (action.starts_with("- ")) {
      action.remove_prefix(2);
      before = before.substr(0, before.find_last_not_of(" \t\r\n") + 1);
    }
    if (action.ends_with(" -")) {
      action.remove_suffix(2);
      pattern.remove_prefix(std::min(pattern.find_first_not_of(" \t\r\n"), pattern.size()));
    }
    MK_ASSIGN(const std::string value, evaluate(trim(action), claim));
    out.append(before).append(value);
    if (out.size() > kPathMax) return Error(Reason::kInvalid, "the path is too long");
  }
  return out.append(pattern);
}

bool allows_any_prefix(const Object& storage_class) {
  constexpr std::string_view kName = "allowUnsafePathPattern";
  const auto parameters = api::storagev1::StorageClass(storage_class).parameters();
  const std::string value =
      to_lower(parameters.contains(kName) ? parameters[kName] : storage_class.annotation(kName));
  return value == "true" || value == "t" || value == "1";
}

}  // namespace

Result<std::string> clean_path(std::string_view path) {
  if (path.size() > kPathMax) return Error(Reason::kInvalid, "the path is too long");
  if (std::any_of(path.begin(), path.end(), [](unsigned char c) { return c < ' '; }))
    return Error(Reason::kInvalid, "the path contains a control character");
  if (names_trash(path)) return Error(Reason::kInvalid, "the path leads into the trash");
  std::vector<std::string> names;
  for (const auto name : split(path, '/')) {
    if (name == ".." || name.size() > kNameMax)
      return Error(Reason::kInvalid,
                   fmt::format("the path \"{}\" contains \"..\" or a name of more than 255 bytes", path));
    if (!name.empty() && name != ".") names.emplace_back(name);
  }
  if (names.empty()) return Error(Reason::kInvalid, fmt::format("the path \"{}\" names no directory", path));
  return join(names, "/");
}

Result<std::string> directory_of(const Object& claim, const Object& storage_class) {
  const auto pattern = api::storagev1::StorageClass(storage_class).parameters()["pathPattern"];
  // Readable for people who look into the folder; the uid in front makes it unique.
  if (pattern.empty())
    return fmt::format("{}_{}_{}", volume_name(claim), claim.ns(), claim.name()).substr(0, kNameMax);
  MK_ASSIGN(const std::string path, expand_pattern(pattern, claim));
  if (!path.starts_with(fmt::format("{}/{}/", claim.ns(), claim.name())) && !allows_any_prefix(storage_class))
    return Error(
        Reason::kInvalid,
        "it must start with {{ .PVC.Namespace }}/{{ .PVC.Name }}/ unless allowUnsafePathPattern is \"true\"");
  return clean_path(path);
}

Result<std::vector<std::string>> configured_paths(const Object& config, std::string_view storage_class,
                                                  std::string_view node) {
  const auto data = api::corev1::ConfigMap(config).data();
  std::vector<std::string> out;
  if (!data.contains("config.json")) return out;
  const auto json = api::parse_json(data["config.json"], charged_data());
  if (!json.ok())
    return Error(Reason::kInvalid, fmt::format("config.json of the ConfigMap kube-system/{}: {}", kConfigName,
                                               json.error().message()));
  using Fields = api::Map<api::Value>;
  const Object document(*json);
  const auto root = api::view_of<Fields>(document),
             of_class = api::Map<Fields>(root["storageClassConfigs"])[storage_class];
  Fields chosen;
  for (const Fields entry : api::List<Fields>((of_class ? of_class : root)["nodePathMap"])) {
    const auto name = entry["node"].string();
    if (name == node || (name == "DEFAULT_PATH_FOR_NON_LISTED_NODES" && !chosen)) chosen = entry;
  }
  for (const auto listed : api::List<std::string_view>(chosen["paths"]))
    if (const auto clean = clean_path(listed); listed.starts_with('/') && clean.ok())
      out.push_back("/" + *clean);
  return out;
}

bool paths_overlap(std::string_view one, std::string_view other) {
  return api::places::lies_within(one, other) || api::places::lies_within(other, one);
}

}  // namespace mk::volumes::localpath
