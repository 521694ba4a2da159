#include "arguments/admission.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "admission/event_limits.h"
#include "admission/image_policy.h"
#include "admission/pod_placement.h"
#include "admission/pod_security/options.h"
#include "configuration/fields.h"
#include "configuration/limited_resources.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::apiserver {
namespace {

using api::Json;

enum class Plugin { kOn, kAlwaysOn, kOff, kMissing };

// By Kubernetes' names. Some that are on have nothing to judge, as their resources are not served. Those that
// mk does not have may be disabled all the same, as hardening guides say.
constexpr std::pair<std::string_view, Plugin> kPlugins[] = {
    {"AlwaysAdmit", Plugin::kMissing},
    {"AlwaysDeny", Plugin::kMissing},
    {"AlwaysPullImages", Plugin::kOff},
    {"CertificateApproval", Plugin::kAlwaysOn},
    {"CertificateSigning", Plugin::kAlwaysOn},
    {"CertificateSubjectRestriction", Plugin::kAlwaysOn},
    {"ClusterTrustBundleAttest", Plugin::kAlwaysOn},
    {"DefaultIngressClass", Plugin::kOn},
    {"DefaultStorageClass", Plugin::kOn},
    {"DefaultTolerationSeconds", Plugin::kOn},
    {"DenyServiceExternalIPs", Plugin::kOff},
    {"EventRateLimit", Plugin::kOff},
    {"ExtendedResourceToleration", Plugin::kOff},
    {"ImagePolicyWebhook", Plugin::kOff},
    {"LimitPodHardAntiAffinityTopology", Plugin::kOff},
    {"LimitRanger", Plugin::kOn},
    {"MutatingAdmissionPolicy", Plugin::kOn},
    {"MutatingAdmissionWebhook", Plugin::kOn},
    {"NamespaceAutoProvision", Plugin::kMissing},
    {"NamespaceExists", Plugin::kOff},
    {"NamespaceLifecycle", Plugin::kOn},
    {"NodeDeclaredFeatureValidator", Plugin::kOn},
    {"NodeRestriction", Plugin::kOn},
    {"OwnerReferencesPermissionEnforcement", Plugin::kOff},
    {"PersistentVolumeClaimResize", Plugin::kOn},
    {"PodNodeSelector", Plugin::kOff},
    {"PodResizeValidator", Plugin::kOn},
    {"PodSecurity", Plugin::kOn},
    {"PodTolerationRestriction", Plugin::kOff},
    {"PodTopologyLabels", Plugin::kOn},
    {"Priority", Plugin::kOn},
    {"ResourceQuota", Plugin::kAlwaysOn},
    {"RuntimeClass", Plugin::kOn},
    {"ServiceAccount", Plugin::kOn},
    {"StorageObjectInUseProtection", Plugin::kOn},
    {"TaintNodesByCondition", Plugin::kOn},
    {"ValidatingAdmissionPolicy", Plugin::kOn},
    {"ValidatingAdmissionWebhook", Plugin::kOn},
};

std::string known_plugins() {
  std::vector<std::string> names;
  for (const auto& [name, state] : kPlugins)
    if (state != Plugin::kMissing) names.emplace_back(name);
  return join(names, ", ");
}

Error unknown_plugin(const std::string& name) {
  return Error(Reason::kInvalid, fmt::format("mk has no plugin \"{}\"; known are {}", name, known_plugins()));
}

Result<Plugin> find_plugin(const std::string& name) {
  const auto* found = std::find_if(std::begin(kPlugins), std::end(kPlugins),
                                   [&name](const auto& known) { return known.first == name; });
  if (found != std::end(kPlugins)) return found->second;
  return unknown_plugin(name);
}

Result<void> read_enabled(const AdmissionFlags& flags, AdmissionOptions& out) {
  for (const auto& name : flags.enable) {
    MK_ASSIGN(const Plugin state, find_plugin(name));
    if (state == Plugin::kMissing) return unknown_plugin(name);
    out.enabled.insert(name);
  }
  return ok();
}

Result<void> read_disabled(const AdmissionFlags& flags, AdmissionOptions& out) {
  for (const auto& name : flags.disable) {
    MK_ASSIGN(const Plugin state, find_plugin(name));
    if (state == Plugin::kAlwaysOn)
      return Error(Reason::kInvalid, fmt::format("{} cannot be disabled in mk", name));
    if (out.enabled.contains(name))
      return Error(Reason::kInvalid, fmt::format("{} is in enable-admission-plugins too", name));
    out.disabled.insert(name);
  }
  return ok();
}

// A plugin's own configuration stands in the file, or in another that it names.
Result<Json> configuration_of(const Json& entry, const std::string& folder) {
  if (const Json* inside = api::find(entry, "configuration")) return *inside;
  std::string path(api::str(entry, "path"));
  if (path.empty()) return Error(Reason::kInvalid, "configuration or path is required");
  if (!path.starts_with('/')) path = folder + "/" + path;
  MK_ASSIGN(const std::string text, read_file(path));
  return api::parse_yaml(text);
}

struct Configured {
  std::string_view plugin;
  Result<void> (*read)(const Json& configuration, const std::string& folder, AdmissionOptions& out);
};

constexpr Configured kConfigured[] = {
    {"EventRateLimit",
     [](const Json& configuration, const std::string&, AdmissionOptions& out) -> Result<void> {
       MK_ASSIGN(out.event_limits, read_event_limits(configuration));
       return ok();
     }},
    {"ImagePolicyWebhook",
     [](const Json& configuration, const std::string& folder, AdmissionOptions& out) -> Result<void> {
       MK_ASSIGN(out.image_policy, read_image_policy(configuration, folder));
       return ok();
     }},
    {"PodNodeSelector",
     [](const Json& configuration, const std::string&, AdmissionOptions& out) -> Result<void> {
       MK_ASSIGN(out.pod_node_selector, read_pod_node_selector(configuration));
       return ok();
     }},
    {"PodSecurity",
     [](const Json& configuration, const std::string&, AdmissionOptions& out) -> Result<void> {
       MK_ASSIGN(out.pod_security, read_pod_security(configuration));
       return ok();
     }},
    {"PodTolerationRestriction",
     [](const Json& configuration, const std::string&, AdmissionOptions& out) -> Result<void> {
       MK_ASSIGN(out.pod_tolerations, read_pod_tolerations(configuration));
       return ok();
     }},
    {"ResourceQuota",
     [](const Json& configuration, const std::string&, AdmissionOptions& out) -> Result<void> {
       MK_ASSIGN(out.limited_resources, read_limited_resources(configuration));
       return ok();
     }},
};

Result<void> read_plugin(const Json& entry, const std::string& folder, AdmissionOptions& out) {
  const auto name = api::str(entry, "name");
  const auto* found = std::find_if(std::begin(kConfigured), std::end(kConfigured),
                                   [name](const Configured& known) { return known.plugin == name; });
  if (found == std::end(kConfigured)) {
    std::vector<std::string> names;
    for (const auto& known : kConfigured) names.emplace_back(known.plugin);
    return Error(Reason::kInvalid,
                 fmt::format("mk has a configuration of {} only, not of \"{}\"", join(names, ", "), name));
  }
  MK_ASSIGN(const Json configuration, configuration_of(entry, folder));
  return found->read(configuration, folder, out);
}

Result<void> read_file_of_plugins(const std::string& file, AdmissionOptions& out) {
  MK_ASSIGN(const std::string text, read_file(file));
  MK_ASSIGN(const Json configuration, api::parse_yaml(text));
  MK_TRY(check_fields(configuration, "", {"apiVersion", "kind", "plugins"}));
  if (api::str(configuration, "kind") != "AdmissionConfiguration")
    return wrong_field("kind", "must be AdmissionConfiguration");
  const auto slash = file.rfind('/');
  const std::string folder = slash == std::string::npos ? "." : file.substr(0, slash);
  std::size_t index = 0;
  for (const Json& entry : api::list(configuration, "plugins")) {
    const std::string path = fmt::format("plugins[{}]", index++);
    MK_TRY(check_fields(entry, path, {"name", "path", "configuration"}));
    auto read = read_plugin(entry, folder, out);
    if (!read.ok()) return std::move(read).error().wrap(path);
  }
  return ok();
}

}  // namespace

Result<void> apply_admission(const AdmissionFlags& flags, AdmissionOptions& admission) {
  MK_TRY(of_flag("enable-admission-plugins", read_enabled(flags, admission)));
  MK_TRY(of_flag("disable-admission-plugins", read_disabled(flags, admission)));
  for (const auto& name : flags.enable_by_default)
    if (!admission.disabled.contains(name)) admission.enabled.insert(name);
  if (!flags.configuration_file.empty())
    MK_TRY(
        of_flag("admission-control-config-file", read_file_of_plugins(flags.configuration_file, admission)));
  const auto needs = [&admission](const char* plugin, const char* what, bool given) {
    if (given || !admission.enabled.contains(plugin)) return ok();
    return of_flag("enable-admission-plugins",
                   Error(Reason::kInvalid,
                         fmt::format("{} needs its {} in admission-control-config-file", plugin, what)));
  };
  MK_TRY(needs("EventRateLimit", "limits", admission.event_limits != nullptr));
  MK_TRY(needs("ImagePolicyWebhook", "kubeconfig", admission.image_policy != nullptr));
  return ok();
}

}  // namespace mk::apiserver
