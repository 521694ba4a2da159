#include "file/service.h"

#include <fmt/core.h>

#include "mk/base/strings.h"

namespace mk::compose {
namespace {

void read_build(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  const Node& build = read.map(node["build"]);
  if (!build) return;
  Build& out = service.build.emplace();
  const std::string& context = read.text(build["context"]);
  const bool is_url = context.find("://") != std::string::npos || context.starts_with("git@");
  out.context = is_url ? context : read.path(build["context"] ? build["context"] : build, context);
  if (const std::string& file = read.text(build["dockerfile"]); !file.empty())
    out.flags.push_back("--file=" + (is_url ? file : path_from(out.context, file)));
  for (const char* key : {"target", "network"})
    if (const std::string& value = read.text(build[key]); !value.empty())
      out.flags.push_back(fmt::format("--{}={}", key, value));
  if (read.flag(build["pull"])) out.flags.emplace_back("--pull");
  if (read.flag(build["no_cache"])) out.flags.emplace_back("--no-cache");
  for (const Node& argument : read.entries(build["args"])) {
    const std::string* value = argument ? &read.text(argument) : lookup_in(read.variables)(argument.key);
    if (value != nullptr) out.arguments[argument.key] = *value;
  }
  read.pass_over(build, {"cache_from", "cache_to", "labels", "platforms", "tags"});
}

void read_image(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  service.image = read.text(node["image"]);
  read_build(keys);
  if (service.image.empty() && !service.build)
    read.refuse(node.place(), "the service needs `image` or `build`");
  const std::string& policy = read.text(node["pull_policy"]);
  service.pull_policy = "IfNotPresent";
  if (policy == "always") service.pull_policy = "Always";
  if (policy == "never" && !service.build) service.pull_policy = "Never";
  if (service.build)
    service.build->is_preferred = service.image.empty() || policy == "build" || policy == "never";
  const std::set<std::string_view> known{"", "always", "never", "build", "missing", "if_not_present"};
  if (!known.contains(policy))
    read.refuse(node["pull_policy"], "`pull_policy` must be missing, always, never or build");
  // Kubernetes would pull the tag `latest` at each start, which updates a program behind its owner's back.
  container.image_pull_policy().set_text(service.pull_policy == "Never" ? "Never" : "IfNotPresent");
}

void read_restart(const ServiceKeys& keys, const Node& deploy) {
  auto& [read, node, project, service, pod, container] = keys;
  const Node& policy = read.map(deploy["restart_policy"]);
  auto [word, count] = cut_at(read.text(node["restart"]), ":");
  if (policy["condition"]) word = read.text(policy["condition"]);
  if (policy["max_attempts"]) count = read.text(policy["max_attempts"]);
  read.pass_over(policy, {"delay", "window"});
  using enum Service::Restart;
  const std::map<std::string_view, Service::Restart> known{
      {"", kNever},        {"no", kNever},   {"none", kNever},           {"on-failure", kOnFailure},
      {"always", kAlways}, {"any", kAlways}, {"unless-stopped", kAlways}};
  const auto found = known.find(word);
  const std::int64_t most = count.empty() ? 0 : parse_int(count).value_or(-1);
  if (found == known.end() || most < 0 || most > INT32_MAX) {
    read.refuse(policy ? policy : node["restart"],
                "the restart policy must be no, always, unless-stopped or on-failure[:COUNT]");
    return;
  }
  service.restart = found->second;
  if (most > 0) service.restarts_max = most;
}

void read_dependencies(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  using enum Dependency::Condition;
  const std::map<std::string_view, Dependency::Condition> known{
      {"", kStarted},
      {"service_started", kStarted},
      {"service_healthy", kHealthy},
      {"service_completed_successfully", kCompleted}};
  for (const Node& entry : read.entries(node["depends_on"])) {
    const auto found = known.find(read.text(read.map(entry)["condition"]));
    if (found == known.end())
      read.refuse(entry,
                  "`condition` must be service_started, service_healthy or service_completed_successfully");
    else
      service.dependencies[entry.key] = {found->second, read.flag(entry["restart"]),
                                         read.flag(entry["required"], true), entry.place()};
  }
  for (const Node& link : read.list(node["links"]))
    service.dependencies.try_emplace(cut_at(read.text(link), ":").first,
                                     Dependency{kStarted, true, true, link.place()});
}

void read_logging(Reader& read, const Node& service) {
  const Node& driver = read.map(service["logging"])["driver"];
  const std::set<std::string_view> local{"", "json-file", "local", "journald"};
  if (!local.contains(read.text(driver)))
    read.refuse(driver,
                "mk keeps logs only in files of the node; remove the driver, and forward them with an agent");
  read.pass_over(service, {"logging"}, "the node rotates the logs");
}

}  // namespace

std::pair<std::string, std::string> cut_at(std::string_view text, std::string_view separators) {
  const std::size_t at = text.find_first_of(separators);
  return {std::string(text.substr(0, at)),
          at == std::string_view::npos ? "" : std::string(text.substr(at + 1))};
}

Service read_service(Reader& read, const Node& node, const std::string& project,
                     std::set<std::string>& internal_networks) {
  Service out;
  out.name = node.key;
  out.place = node.place();
  api::Draft<corev1::PodSpec> pod;
  const ServiceKeys keys{read, read.map(node), project, out, pod, pod.containers().append()};
  node.is_read = true;
  if (!keys.node) {
    read.refuse(node, "the service needs `image` or `build`");
    return out;
  }
  keys.container.name().set(object_name(out.name));
  pod.automount_service_account_token().set(false);
  pod.enable_service_links().set(false);
  const Node& deploy = read.map(node["deploy"]);
  out.replicas = read.integer(node["scale"]).value_or(read.integer(deploy["replicas"]).value_or(1));
  read_image(keys);
  read_restart(keys, deploy);
  read_dependencies(keys);
  read_process(keys);
  read_security(keys);
  read_network(keys, internal_networks);
  read_mounts(keys);
  read_logging(read, node);
  read.pass_over(node, {"labels", "annotations"}, "an Ingress replaces the labels of a proxy");
  read.pass_over(node, {"attach", "develop", "platform"});
  // Compose itself ignores these, which are for Swarm.
  read.pass_over(deploy,
                 {"mode", "labels", "placement", "endpoint_mode", "update_config", "rollback_config"});
  out.pod = pod.finish();
  return out;
}

}  // namespace mk::compose
