#include <fmt/core.h>

#include "mk/api/pod_references.h"
#include "mk/api/schema.h"
#include "mk/api/validation.h"
#include "mk/api/yaml_file.h"
#include "mk/base/strings.h"
#include "mk/host/digest.h"
#include "mk/runtime/reference.h"
#include "view/static_pod.h"

// Reads a static pod's manifest. The defaults are set on the tree, because the pod's uid is a hash of its
// text: another order of members would restart every static pod after an upgrade.

namespace mk::kubelet {

namespace {

constexpr std::size_t kUidDigits = 32;

void default_to(Json& object, std::string_view field, Json value) {
  if (api::find(object, field) == nullptr) api::set(object, field, std::move(value));
}

void default_container(Json& container) {
  const auto image = parse_reference(std::string(api::str(container, "image")));
  const bool latest = image.ok() && image->digest.empty() && image->tag == "latest";
  default_to(container, "imagePullPolicy", text(latest ? "Always" : "IfNotPresent"));
  default_to(container, "terminationMessagePath", "/dev/termination-log");
  default_to(container, "terminationMessagePolicy", "File");
}

// What the API server would have filled in.
void set_defaults(Json& pod) {
  api::apply_defaults(*api::builtin_schema().type(api::Gvk{"", "v1", "Pod"}), pod);
  default_to(pod, "spec.restartPolicy", "Always");
  default_to(pod, "spec.dnsPolicy", "ClusterFirst");
  default_to(pod, "spec.terminationGracePeriodSeconds", 30);
  default_to(pod, "spec.schedulerName", "default-scheduler");
  default_to(pod, "spec.securityContext", JsonObject());
  default_to(pod, "spec.enableServiceLinks", true);
  const auto priority = api::str(pod, "spec.priorityClassName");
  if (priority == "system-node-critical") default_to(pod, "spec.priority", kNodeCritical);
  if (priority == "system-cluster-critical") default_to(pod, "spec.priority", kClusterCritical);
  for (const char* field : {"containers", "initContainers"}) {
    Json* containers = pod.as_object()["spec"].as_object().if_contains(field);
    if (containers == nullptr) continue;
    for (Json& container : containers->as_array()) default_container(container);
  }
}

Result<void> check(corev1::Pod pod) {
  if (pod.api_version() != "v1" || pod.kind() != "Pod")
    return Error(Reason::kInvalid, fmt::format("a static pod must be a Pod of v1, not a {} of {}", pod.kind(),
                                               pod.api_version()));
  if (const auto wrong = api::check_dns1123_subdomain(std::string(pod.metadata().name())); !wrong.empty())
    return Error(Reason::kInvalid, "metadata.name: " + join(wrong, "; "));
  if (pod.spec().containers().empty())
    return Error(Reason::kInvalid, "spec.containers: a pod needs a container");
  for (const auto& container : all_containers(pod))
    if (container.name().empty() || container.spec.image().empty())
      return Error(Reason::kInvalid, "every container needs a name and an image");
  if (!pod.spec().ephemeral_containers().empty())
    return Error(Reason::kInvalid, "static pods cannot have ephemeral containers");
  if (const auto what = api::forbidden_in_static_pod(pod); !what.empty())
    return Error(Reason::kInvalid,
                 fmt::format("static pods may not refer to {}: they run without the API", what));
  return ok();
}

void tolerate_everything(Json& pod) {
  JsonArray tolerations = api::list(pod, "spec.tolerations");
  tolerations.push_back(JsonObject{{"operator", "Exists"}, {"effect", "NoExecute"}});
  api::set(pod, "spec.tolerations", std::move(tolerations));
}

}  // namespace

Result<api::Object> make_static_pod(std::string_view manifest, const std::string& path,
                                    const std::string& node, rt::WallTime now) {
  MK_ASSIGN(Json pod, api::parse_yaml_file(manifest));
  if (!pod.is_object()) return Error(Reason::kInvalid, "not a pod");
  api::FieldProblems unknown;
  MK_TRY(api::decode(*api::builtin_schema().type(api::Gvk{"", "v1", "Pod"}), pod, unknown));
  const api::Object decoded(pod);
  MK_TRY(check(api::view_of<corev1::Pod>(decoded)));
  api::set(pod, "spec.nodeName", text(node));
  set_defaults(pod);
  tolerate_everything(pod);
  api::erase(pod, "status");
  const std::string content = fmt::format("host:{}\nfile:{}\n{}", node, path, api::to_json(pod));
  const std::string hash = std::string(digest_hex(sha256_digest(content)).substr(0, kUidDigits));
  default_to(pod, "metadata.namespace", "default");
  api::set(pod, "metadata.name", text(fmt::format("{}-{}", api::str(pod, "metadata.name"), to_lower(node))));
  api::set(pod, "metadata.uid", text(hash));
  api::erase(pod, "metadata.resourceVersion");
  JsonObject annotations = api::object(pod, "metadata.annotations");
  annotations.erase(kConfigMirror);
  annotations[kConfigHash] = text(hash);
  annotations[kConfigSeen] = text(rt::format_time(now));
  annotations[kConfigSource] = "file";
  api::set(pod, "metadata.annotations", std::move(annotations));
  api::set(pod, "status.phase", "Pending");
  return api::Object(std::move(pod));
}

}  // namespace mk::kubelet
