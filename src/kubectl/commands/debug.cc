#include <fmt/format.h>

#include <algorithm>

#include "cluster/pods.h"
#include "commands/choose_targets.h"
#include "commands/commands.h"
#include "commands/run_attached.h"
#include "commands/write.h"
#include "mk/api/patch.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"

// `debug`: a container of one's own beside those of a pod, in a copy of it, or on a node.
namespace mk::kubectl {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

constexpr std::size_t kSuffixLength = 5;

struct DebugFlags {
  AttachedRun attached;
  FileFlags files;
  std::string container, image, pull_policy, copy_to, target, profile = "general", custom, attach, share;
  std::vector<std::string> environment, images, command;
  bool arguments_only = false, replace = false, same_node = false;
  bool labels = false, annotations = false, liveness = false, readiness = false, startup = false, init = true;

  void bind(Flags& flags) {
    files.bind(flags);
    flags.boolean("stdin", 'i', attached.remote.input)
        .boolean("tty", 't', attached.remote.tty)
        .boolean("quiet", 'q', attached.quiet)
        .optional_text("attach", 0, attach, "true")
        .text("container", 'c', container)
        .text("image", 0, image)
        .text("image-pull-policy", 0, pull_policy)
        .text("target", 0, target)
        .text("profile", 0, profile)
        .text("custom", 0, custom)
        .text("copy-to", 0, copy_to)
        .list("env", 0, environment)
        .list("set-image", 0, images)
        .boolean("arguments-only", 0, arguments_only)
        .boolean("replace", 0, replace)
        .boolean("same-node", 0, same_node)
        .optional_text("share-processes", 0, share, "true")
        .boolean("keep-labels", 0, labels)
        .boolean("keep-annotations", 0, annotations)
        .boolean("keep-liveness", 0, liveness)
        .boolean("keep-readiness", 0, readiness)
        .boolean("keep-startup", 0, startup)
        .boolean("keep-init-containers", 0, init);
  }

  Result<void> check(const Invocation& call) const {
    constexpr const char* kProfiles[] = {"legacy",     "general",  "baseline",
                                         "restricted", "netadmin", "sysadmin"};
    if (std::find(std::begin(kProfiles), std::end(kProfiles), profile) == std::end(kProfiles))
      return usage_error("unknown profile: " + profile);
    if (attach == "true" && image.empty() && container.empty())
      return usage_error(
          "you must specify --container or create a new container using --image in order to attach.");
    if (copy_to.empty()) {
      if (replace) return usage_error("--replace may only be used with --copy-to.");
      if (same_node) return usage_error("--same-node may only be used with --copy-to.");
      if (!images.empty()) return usage_error("--set-image may only be used with --copy-to.");
      if (image.empty()) return usage_error("you must specify --image when not using --copy-to.");
    } else {
      if (image.empty() && images.empty() && command.empty())
        return usage_error("you must specify --image, --set-image or command arguments.");
      if (!command.empty() && container.empty() && image.empty())
        return usage_error("you must specify an existing container or a new image when specifying args.");
      if (!target.empty())
        return usage_error("--target is incompatible with --copy-to. Use --share-processes instead.");
    }
    if (call.words.empty() && files.empty()) return usage_error("NAME or filename is required for debug");
    if (attached.remote.tty && !attached.remote.input)
      return usage_error("-i/--stdin is required for containers with -t/--tty=true");
    return ok();
  }
  bool attaches() const { return attach.empty() ? attached.remote.input : attach == "true"; }
};

enum class Place { kPod, kCopy, kNode };

// What a profile asks of the debugging container and of its pod.
void apply_profile(const std::string& profile, Place place, Json& spec, Json& container) {
  const bool node = place == Place::kNode;
  const bool whole = profile == "general" || profile == "sysadmin" || profile == "legacy";
  if (node && (whole || profile == "netadmin"))
    for (const char* field : {"hostNetwork", "hostPID", "hostIPC"}) api::set(spec, field, true);
  if (node && whole) {
    api::set(spec, "volumes", constant_json(R"([{"name":"host-root","hostPath":{"path":"/"}}])"));
    api::set(container, "volumeMounts", constant_json(R"([{"name":"host-root","mountPath":"/host"}])"));
  }
  if (profile == "baseline" || profile == "restricted" || (node && profile == "general"))
    api::erase(container, "securityContext");
  if (profile == "restricted")
    api::set(container, "securityContext",
             constant_json(
                 R"({"runAsNonRoot":true,"capabilities":{"drop":["ALL"]},"allowPrivilegeEscalation":false,)"
                 R"("seccompProfile":{"type":"RuntimeDefault"}})"));
  if (profile == "sysadmin") api::set(container, "securityContext.privileged", true);
  JsonArray capabilities = api::list(container, "securityContext.capabilities.add");
  const std::size_t before = capabilities.size();
  if (profile == "general" && !node) capabilities.push_back("SYS_PTRACE");
  if (profile == "netadmin") capabilities.push_back("NET_ADMIN"), capabilities.push_back("NET_RAW");
  if (capabilities.size() > before)
    api::set(container, "securityContext.capabilities.add", std::move(capabilities));
}

class Debugger {
 public:
  Debugger(Invocation& call, Session& session, DebugFlags& flags)
      : call_(call), session_(session), flags_(flags) {}

  Result<void> debug(const Found& found) {
    Target pod = found.target;
    if (pod.resource->kind == "Node") {
      MK_TRY(on_node(pod));
    } else if (pod.resource->kind != "Pod") {
      return usage_error("\"{}, Kind={}\" not supported by debug", pod.resource->gvr.api_version(),
                         pod.resource->kind);
    } else if (flags_.copy_to.empty()) {
      MK_TRY(in_pod(pod, found.object));
    } else {
      MK_TRY(in_copy(pod, found.object));
    }
    if (!flags_.attaches() || name_.empty()) return ok();
    return attach_when_started(call_, pod, name_, flags_.attached);
  }

 private:
  void say(const std::string& text) {
    if (!flags_.attached.quiet) call_.io.out << text << "\n" << std::flush;
  }

  std::string new_name(const Json& pod) {
    if (!flags_.container.empty()) return flags_.container;
    const auto taken = container_names(pod);
    std::string name;
    do name = "debugger-" + random_suffix(kSuffixLength);
    while (std::find(taken.begin(), taken.end(), name) != taken.end());
    say("Defaulting debug container name to " + name + ".");
    return name;
  }

  // What the flags say of the container.
  Result<void> describe(Json& container) const {
    if (!flags_.command.empty()) {
      api::erase(container, "args");
      api::set(container, flags_.arguments_only ? "args" : "command", api::texts(flags_.command));
    }
    MK_ASSIGN(const auto variables, parse_pairs(flags_.environment));
    JsonArray environment;
    for (const auto& [key, value] : variables)
      environment.push_back(JsonObject{{"name", api::text(key)}, {"value", api::text(value)}});
    if (!environment.empty()) api::set(container, "env", std::move(environment));
    if (!flags_.image.empty()) api::set(container, "image", api::text(flags_.image));
    if (!flags_.pull_policy.empty()) api::set(container, "imagePullPolicy", api::text(flags_.pull_policy));
    api::set(container, "stdin", flags_.attached.remote.input);
    api::set(container, "tty", flags_.attached.remote.tty);
    return ok();
  }

  // --custom: a file with more fields of the container.
  Result<void> customize(Json& container) const {
    if (flags_.custom.empty()) return ok();
    MK_ASSIGN(const std::string text, read_file(flags_.custom));
    MK_ASSIGN(Json more, api::parse_yaml(text));
    for (const char* fixed : {"name", "command", "image", "lifecycle", "volumeDevices"})
      if (api::find(more, fixed) != nullptr)
        return usage_error(
            "name, command, image, lifecycle and volume devices are not modifiable via custom profile");
    const auto in_pod = [](const Json& part) {
      Json pod;
      api::set(pod, "spec.containers", JsonArray{part});
      return pod;
    };
    api::set(more, "name", api::text(api::str(container, "name")));
    const api::Type* type = api::builtin_schema().type({"", "v1", "Pod"});
    MK_ASSIGN(const Json merged, api::apply_strategic_merge_patch(*type, in_pod(container), in_pod(more)));
    container = api::list(merged, "spec.containers").at(0);
    return ok();
  }

  Result<Json> new_container(const std::string& name, Place place, Json& spec) {
    Json container(JsonObject{{"name", api::text(name)}, {"terminationMessagePolicy", "File"}});
    MK_TRY(describe(container));
    apply_profile(flags_.profile, place, spec, container);
    MK_TRY(customize(container));
    return container;
  }

  // A process that is not root loses its capabilities when it starts a program.
  void warn_of_lost_capabilities(const Json& pod, const Json& container) const {
    const bool asks = api::flag(container, "securityContext.privileged") ||
                      !api::list(container, "securityContext.capabilities.add").empty();
    if (asks && api::num(pod, "spec.securityContext.runAsUser") != 0 &&
        api::num(container, "securityContext.runAsUser", -1) != 0)
      call_.io.err << "Warning: Non-root user is configured for the entire target Pod, and some capabilities "
                      "granted by debug profile may not work. Please consider using \"--custom\" with a "
                      "custom profile that specifies \"securityContext.runAsUser: 0\".\n";
  }

  Result<void> in_pod(const Target& target, const Json& pod) {
    if (!flags_.target.empty())
      say(fmt::format(
          "Targeting container \"{}\". If you don't see processes from this container it may be because "
          "the container runtime doesn't support this feature.",
          flags_.target));
    name_ = new_name(pod);
    Json spec;
    MK_ASSIGN(Json container, new_container(name_, Place::kPod, spec));
    if (!flags_.target.empty()) api::set(container, "targetContainerName", api::text(flags_.target));
    warn_of_lost_capabilities(pod, container);
    JsonArray order;  // without it, the new container would be the first
    for (const auto& each : api::list(pod, "spec.ephemeralContainers"))
      order.push_back(JsonObject{{"name", api::text(api::str(each, "name"))}});
    order.push_back(JsonObject{{"name", api::text(name_)}});
    Json patch;
    api::set(patch, "spec",
             JsonObject{{"$setElementOrder/ephemeralContainers", std::move(order)},
                        {"ephemeralContainers", JsonArray{std::move(container)}}});
    MK_TRY(session_.send("PATCH", target.path("ephemeralcontainers"), patch, kStrategic));
    return ok();
  }

  Result<void> on_node(Target& target) {
    const std::string node = target.name;
    name_ = flags_.container.empty() ? "debugger" : flags_.container;
    const std::string name = fmt::format("node-debugger-{}-{}", node, random_suffix(kSuffixLength));
    say(fmt::format("Creating debugging pod {} with container {} on node {}.", name, name_, node));
    Json spec = constant_json(R"({"restartPolicy":"Never","tolerations":[{"operator":"Exists"}]})");
    api::set(spec, "nodeName", api::text(node));
    MK_ASSIGN(Json container, new_container(name_, Place::kNode, spec));
    api::set(spec, "containers", JsonArray{std::move(container)});
    Json pod = named("v1", "Pod", name);
    api::set(pod, "metadata.labels", constant_json(R"({"app.kubernetes.io/managed-by":"kubectl-debug"})"));
    api::set(pod, "spec", std::move(spec));
    return create(pod, target);
  }

  Result<void> create(Json& pod, Target& target) {
    MK_ASSIGN(target, target_of(session_, pod));
    MK_TRY(session_.send("POST", target.collection(), pod));
    return ok();
  }

  void leave_out(Json& pod) const {
    if (!flags_.labels || flags_.profile == "legacy") api::erase(pod, "metadata.labels");
    if (flags_.profile == "legacy") return;
    if (!flags_.annotations) api::erase(pod, "metadata.annotations");
    if (!flags_.init) api::erase(pod, "spec.initContainers");
    if (api::find(pod, "spec.shareProcessNamespace") == nullptr)
      api::set(pod, "spec.shareProcessNamespace", true);
    JsonArray containers = api::list(pod, "spec.containers");
    for (auto& container : containers) {
      if (!flags_.liveness) api::erase(container, "livenessProbe");
      if (!flags_.readiness) api::erase(container, "readinessProbe");
      if (!flags_.startup) api::erase(container, "startupProbe");
    }
    api::set(pod, "spec.containers", std::move(containers));
  }

  Result<void> in_copy(Target& target, const Json& original) {
    const Target old = target;
    Json pod = named("v1", "Pod", flags_.copy_to);
    api::set(pod, "metadata.namespace", api::text(target.ns));
    for (const char* field : {"metadata.labels", "metadata.annotations", "spec"})
      if (const Json* value = api::find(original, field)) api::set(pod, field, *value);
    api::erase(pod, "spec.ephemeralContainers");
    if (!flags_.same_node) api::erase(pod, "spec.nodeName");
    if (!flags_.share.empty()) api::set(pod, "spec.shareProcessNamespace", flags_.share == "true");
    MK_ASSIGN(const auto images, parse_pairs(flags_.images));
    JsonArray containers = api::list(pod, "spec.containers");
    Json* chosen = nullptr;
    for (auto& container : containers) {
      const auto name = api::str(container, "name");
      std::string image;
      for (const auto& [wanted, value] : images)
        if (wanted == name || (wanted == "*" && image.empty())) image = value;
      if (!image.empty()) api::set(container, "image", api::text(image));
      if (name == flags_.container) chosen = &container;
    }
    if (chosen == nullptr && flags_.image.empty() && images.empty())
      return usage_error("you must specify image when creating new container");
    if (chosen == nullptr && !flags_.image.empty()) {
      name_ = new_name(pod);
      containers.push_back(JsonObject{{"name", api::text(name_)}, {"terminationMessagePolicy", "File"}});
      chosen = &containers.back();
    }
    if (chosen != nullptr) {
      name_ = api::str(*chosen, "name");
      MK_TRY(describe(*chosen));
      Json spec;
      apply_profile(flags_.profile, Place::kCopy, spec, *chosen);
      MK_TRY(customize(*chosen));
      warn_of_lost_capabilities(pod, *chosen);
    }
    api::set(pod, "spec.containers", std::move(containers));
    if (chosen != nullptr) leave_out(pod);
    MK_TRY(create(pod, target));
    if (flags_.replace)
      MK_TRY(session_.send("DELETE", old.path(), Json(JsonObject{{"gracePeriodSeconds", 0}})));
    return ok();
  }

  Invocation& call_;
  Session& session_;
  DebugFlags& flags_;
  std::string name_;  // of the container to attach to
};

}  // namespace

Result<int> run_debug(Invocation& call) {
  DebugFlags flags;
  flags.bind(call.flags);
  MK_TRY(call.parse());
  flags.command = take_command(call);
  MK_TRY(flags.check(call));
  if (flags.profile == "legacy")
    call.io.err
        << "--profile=legacy is deprecated and planned to be removed in v1.39. It is recommended to specify "
           "other profile, for example \"--profile=general\".\n";
  MK_ASSIGN(Session * session, call.connect());
  std::vector<Target> targets;
  for (const auto& word : call.words) {
    MK_ASSIGN(Target target, resolve_one(*session, {word}, "pods"));
    targets.push_back(std::move(target));
  }
  if (call.words.empty()) {
    MK_ASSIGN(targets, choose_targets(call, *session, flags.files, {}));
  }
  MK_ASSIGN(const auto found, fetch(*session, targets, {}));
  for (const auto& entry : found) MK_TRY(Debugger(call, *session, flags).debug(entry));
  return 0;
}

}  // namespace mk::kubectl
