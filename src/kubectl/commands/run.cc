#include <fmt/format.h>

#include "cli/duration.h"
#include "commands/choose_targets.h"
#include "commands/commands.h"
#include "commands/run_attached.h"
#include "commands/write.h"
#include "mk/api/patch.h"
#include "mk/base/strings.h"

namespace mk::kubectl {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

// --overrides: what is to be different in an object that a command made.
struct Overrides {
  std::string text, type = "merge";

  void bind(Flags& flags) { flags.text("overrides", 0, text).text("override-type", 0, type); }
  Result<Json> apply(Json object) const {
    if (text.empty()) return object;
    MK_ASSIGN(const Json patch, api::parse_yaml(text));
    if (type == "json") return api::apply_json_patch(object, patch);
    if (type == "merge") return api::apply_merge_patch(object, patch);
    if (type != "strategic") return usage_error("invalid override type: " + type);
    const api::Gvk kind{"", "v1", std::string(api::str(object, "kind"))};
    return api::apply_strategic_merge_patch(*api::builtin_schema().type(kind), object, patch);
  }
};

Result<void> check_policies(const std::string& restart, const std::string& pull) {
  if (restart != "Always" && restart != "OnFailure" && restart != "Never")
    return usage_error("invalid restart policy: {}, valid values are: Always, OnFailure, Never", restart);
  if (!pull.empty() && pull != "Always" && pull != "IfNotPresent" && pull != "Never")
    return usage_error("invalid image pull policy: {}, valid values are: Always, IfNotPresent, Never", pull);
  return ok();
}

// Only the registry's host and the tag can have capital letters.
bool is_image_reference(std::string_view image) {
  if (image.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-+:/@[]") !=
      image.npos)
    return false;
  image.remove_prefix(image.find('/') + 1);
  const std::string_view path = image.substr(0, image.find_first_of(":@"));
  return !path.empty() && to_lower(path) == path;
}

Result<void> annotate_pod(Json& pod, const std::vector<std::string>& words) {
  MK_ASSIGN(const auto pairs, parse_pairs(words));
  JsonObject annotations;
  for (const auto& [key, value] : pairs) annotations[key] = api::text(value);
  if (!annotations.empty()) api::set(pod, "metadata.annotations", std::move(annotations));
  return ok();
}

Json service_of_pod(const Json& pod, std::int64_t port) {
  Json service = named("v1", "Service", std::string(api::str(pod, "metadata.name")));
  api::set(service, "spec.selector", api::object(pod, "metadata.labels"));
  api::set(service, "spec.ports",
           JsonArray{JsonObject{{"port", port}, {"protocol", "TCP"}, {"targetPort", port}}});
  return service;
}

}  // namespace

Result<int> run_run(Invocation& call) {
  WriteFlags flags;
  std::string image, restart = "Always", labels, pull_policy, attach, limit = "1m";
  std::vector<std::string> environment, annotations;
  std::int64_t port = -1;
  bool command = false, privileged = false, expose = false;
  AttachedRun attached;
  Overrides overrides;
  flags.bind(call, "kubectl-run");
  overrides.bind(call.flags);
  call.flags.text("image", 0, image)
      .text("restart", 0, restart)
      .text("labels", 'l', labels)
      .text("image-pull-policy", 0, pull_policy)
      .array("env", 0, environment)
      .array("annotations", 0, annotations)
      .boolean("expose", 0, expose)
      .number("port", 0, port)
      .boolean("command", 0, command)
      .boolean("tty", 't', attached.remote.tty)
      .boolean("stdin", 'i', attached.remote.input)
      .optional_text("attach", 0, attach, "true")
      .boolean("rm", 0, attached.remove)
      .boolean("leave-stdin-open", 0, attached.leave_input_open)
      .text("pod-running-timeout", 0, limit)
      .boolean("privileged", 0, privileged)
      .boolean("quiet", 'q', attached.quiet);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (call.words.empty())
    return usage_error("NAME is required for run\nSee 'kubectl run -h' for help and examples");
  if (image.empty()) return usage_error("required flag(s) \"image\" not set");
  if (!is_image_reference(image))
    return usage_error("Invalid image name \"{}\": invalid reference format", image);
  const bool input = attached.remote.input, attaches = attach.empty() ? input : attach == "true";
  if (attached.remote.tty && !input)
    return usage_error("-i/--stdin is required for containers with -t/--tty=true");
  if (attached.remove && !attaches) return usage_error("--rm should only be used for attached containers");
  if (attaches && flags.dry_run != "none")
    return usage_error("--dry-run=" + flags.dry_run +
                       " can't be used with attached containers options (--attach, --stdin, or --tty)");

  MK_TRY(check_policies(restart, pull_policy));
  if (expose && port < 0) return usage_error("--port must be set when exposing a service");
  const std::string name = call.words[0];
  JsonArray arguments = api::texts({call.words.begin() + 1, call.words.end()}), variables;
  MK_ASSIGN(const auto pairs, parse_pairs(environment));
  for (const auto& [key, value] : pairs)
    variables.push_back(JsonObject{{"name", api::text(key)}, {"value", api::text(value)}});
  JsonObject container{{"image", api::text(image)}, {"name", api::text(name)}, {"resources", JsonObject{}}};
  if (!arguments.empty()) container[command ? "command" : "args"] = std::move(arguments);
  if (!variables.empty()) container["env"] = std::move(variables);
  if (port >= 0) container["ports"] = JsonArray{JsonObject{{"containerPort", port}}};
  if (!pull_policy.empty()) container["imagePullPolicy"] = api::text(pull_policy);
  if (attached.remote.tty) container["tty"] = true;
  if (input) container["stdin"] = true;
  if (input && !attached.leave_input_open) container["stdinOnce"] = true;
  if (privileged) container["securityContext"] = JsonObject{{"privileged", true}};
  JsonObject label_map{{"run", api::text(name)}};
  if (!labels.empty()) {
    MK_ASSIGN(label_map, parse_map(labels));
  }
  Json pod(JsonObject{{"apiVersion", "v1"},
                      {"kind", "Pod"},
                      {"metadata", JsonObject{{"labels", std::move(label_map)}, {"name", api::text(name)}}},
                      {"spec", JsonObject{{"containers", JsonArray{std::move(container)}},
                                          {"dnsPolicy", "ClusterFirst"},
                                          {"restartPolicy", api::text(restart)}}}});
  MK_TRY(annotate_pod(pod, annotations));
  MK_ASSIGN(pod, overrides.apply(std::move(pod)));
  if (expose) MK_TRY(create_and_report(call, flags, service_of_pod(pod, port)));
  if (!attaches) return create_and_report(call, flags, std::move(pod));
  MK_ASSIGN(attached.limit, parse_duration(limit));
  return run_attached(call, flags, std::move(pod), attached);
}

namespace {

struct ExposeFlags {
  WriteFlags write;
  FileFlags files;
  Overrides overrides;
  std::string name, port, target_port, protocol = "TCP", type, selector, cluster_ip;
  std::string labels, external_ip, balancer_ip, affinity;
};

Result<JsonArray> service_ports(const Json& object, const ExposeFlags& flags) {
  std::vector<std::pair<std::int64_t, std::string>> wanted;
  if (!flags.port.empty()) {
    const auto number = parse_int(flags.port);
    if (!number) return usage_error("invalid port \"{}\"", flags.port);
    wanted.emplace_back(*number, flags.protocol);
  } else {
    const bool pod = api::str(object, "kind") == "Pod";
    for (const auto& container :
         api::list(object, pod ? "spec.containers" : "spec.template.spec.containers")) {
      for (const auto& port : api::list(container, "ports"))
        wanted.emplace_back(api::num(port, "containerPort"), std::string(api::str(port, "protocol", "TCP")));
    }
    for (const auto& port : api::list(object, "spec.ports"))
      wanted.emplace_back(api::num(port, "port"), std::string(api::str(port, "protocol", "TCP")));
  }
  if (wanted.empty())
    return usage_error(
        "couldn't find port via --port flag or introspection\nSee 'kubectl expose -h' for help and examples");
  JsonArray out;
  for (const auto& [number, protocol] : wanted) {
    JsonObject port{{"port", number}, {"protocol", api::text(protocol)}, {"targetPort", number}};
    const auto target = parse_int(flags.target_port);
    if (!flags.target_port.empty())
      port["targetPort"] = target ? Json(*target) : api::text(flags.target_port);
    if (wanted.size() > 1) port["name"] = api::text(fmt::format("port-{}", out.size() + 1));
    out.push_back(std::move(port));
  }
  return out;
}

Result<JsonObject> service_selector(const Json& object, const ExposeFlags& flags) {
  if (!flags.selector.empty()) return parse_map(flags.selector);
  const auto kind = api::str(object, "kind");
  const JsonObject& found = api::object(object, kind == "Pod" ? "metadata.labels"
                                                : kind == "Service" || kind == "ReplicationController"
                                                    ? "spec.selector"
                                                    : "spec.selector.matchLabels");
  if (found.empty())
    return usage_error(
        "couldn't retrieve selectors via --selector flag or introspection: the {} has no labels "
        "and cannot be exposed",
        to_lower(kind));
  return found;
}

Result<Json> service_for(const Found& exposed, const ExposeFlags& flags) {
  constexpr std::size_t kServiceNameMax = 63;
  const auto& kind = exposed.target.resource->kind;
  if (kind != "Pod" && kind != "Service" && flags.selector.empty() &&
      api::find(exposed.object, "spec.selector") == nullptr)
    return kind == "Deployment" ? usage_error("invalid deployment: no selectors, therefore cannot be exposed")
                                : usage_error("cannot expose a {}", kind);
  MK_ASSIGN(auto ports, service_ports(exposed.object, flags));
  MK_ASSIGN(auto selector, service_selector(exposed.object, flags));
  Json service(JsonObject{{"apiVersion", "v1"}, {"kind", "Service"}});
  api::set(service, "metadata.name",
           api::text(flags.name.empty() ? exposed.target.name.substr(0, kServiceNameMax) : flags.name));
  if (!api::object(exposed.object, "metadata.labels").empty())
    api::set(service, "metadata.labels", api::object(exposed.object, "metadata.labels"));
  api::set(service, "spec.ports", std::move(ports));
  api::set(service, "spec.selector", std::move(selector));
  api::set(service, "status.loadBalancer", JsonObject());
  if (!flags.type.empty()) api::set(service, "spec.type", api::text(flags.type));
  if (!flags.cluster_ip.empty()) api::set(service, "spec.clusterIP", api::text(flags.cluster_ip));
  if (!flags.labels.empty()) {
    MK_ASSIGN(JsonObject labels, parse_map(flags.labels));
    api::set(service, "metadata.labels", std::move(labels));
  }
  if (!flags.external_ip.empty())
    api::set(service, "spec.externalIPs", JsonArray{api::text(flags.external_ip)});
  if (flags.type == "LoadBalancer" && !flags.balancer_ip.empty())
    api::set(service, "spec.loadBalancerIP", api::text(flags.balancer_ip));
  if (!flags.affinity.empty()) api::set(service, "spec.sessionAffinity", api::text(flags.affinity));
  return flags.overrides.apply(std::move(service));
}

}  // namespace

Result<int> run_expose(Invocation& call) {
  ExposeFlags flags;
  flags.write.bind(call, "kubectl-expose");
  flags.files.bind(call.flags);
  flags.overrides.bind(call.flags);
  call.flags.text("name", 0, flags.name)
      .text("port", 0, flags.port)
      .text("target-port", 0, flags.target_port)
      .text("protocol", 0, flags.protocol)
      .text("type", 0, flags.type)
      .text("selector", 0, flags.selector)
      .text("cluster-ip", 0, flags.cluster_ip)
      .text("labels", 'l', flags.labels)
      .text("external-ip", 0, flags.external_ip)
      .text("load-balancer-ip", 0, flags.balancer_ip)
      .text("session-affinity", 0, flags.affinity);
  MK_TRY(call.parse());
  MK_TRY(flags.write.check());
  MK_ASSIGN(Session * session, call.connect());
  TargetRules rules;
  rules.names_required = true;
  MK_ASSIGN(const auto found, given_objects(call, *session, flags.files, rules));
  for (const auto& exposed : found) {
    MK_ASSIGN(Json service, service_for(exposed, flags));
    MK_TRY(create_and_report(call, flags.write, std::move(service), "exposed"));
  }
  return 0;
}

}  // namespace mk::kubectl
