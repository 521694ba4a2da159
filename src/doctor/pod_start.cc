#include <fmt/format.h>

#include "mk/api/pull_failure.h"
#include "mk/base/strings.h"
#include "pod_causes.h"
#include "rules.h"

// Containers that have never run: their images, ConfigMaps, Secrets and volumes.
namespace mk::doctor {
namespace {

// The message of a failed pull without the layers that only repeat the image's name.
std::string pull_cause(std::string_view text) {
  for (bool stripped = true; stripped;) {
    stripped = false;
    for (const std::string_view layer :
         {"back-off pulling image ", "errimagepull", "failed to pull ", "failed to resolve ", "pull ",
          "failed to apply default image tag "}) {
      const auto end = text.find(": ");
      if (end == std::string_view::npos || to_lower(text.substr(0, layer.size())) != layer) continue;
      text.remove_prefix(end + 2);
      stripped = true;
    }
  }
  return quoted_text(text);
}

std::string short_image_name(std::string_view image) {
  for (const std::string_view prefix : {"docker.io/", "library/"})
    if (image.starts_with(prefix)) image.remove_prefix(prefix.size());
  return std::string(image) + (contains(image.substr(image.rfind('/') + 1), ":") ? "" : ":latest");
}

Names images_of(const Object& node) {
  Names out;
  for (const auto image : corev1::Node(node).status().images())
    for (const auto name : image.names())
      if (!contains(name, "@")) out.insert(short_image_name(name));
  return out;
}

// Nodes write these names, so none becomes part of a command.
std::string similar_images(const Cluster& cluster, const std::string& image, const Names& on_node) {
  Names similar, holders;
  for (const std::string& each : on_node)
    if (each.starts_with(image.substr(0, image.rfind(':') + 1)) || each.ends_with("/" + image))
      similar.insert(each);
  if (const auto meant = intended_name(image, on_node); !meant.empty()) similar.emplace(meant);
  if (!similar.empty()) return "; its node has " + listing(similar);
  for (const Object& node : cluster.all("nodes"))
    if (images_of(node).contains(image)) holders.emplace(node.name());
  return holders.empty() ? "" : "; the image is only on node " + listing(holders);
}

std::optional<Explanation> explain_refused_pull(const PodCase& pod, const std::string& cause) {
  const std::string lower = to_lower(cause);
  if (!contains(lower, "unauthorized") && !contains(lower, "denied") && !contains(lower, "credentials"))
    return std::nullopt;
  const auto secrets = pod.pod().spec().image_pull_secrets();
  for (const auto secret : secrets)
    if (pod.cluster.has("secrets") && !pod.cluster.find("secrets", pod.object.ns(), secret.name()))
      return explain_missing(pod.cluster, pod.object, "secrets", secret.name(), {"/imagePullSecrets/0/name"});
  return Explanation{std::string("the image does not exist or is private, and ") +
                         (secrets.empty() ? "the pod has no imagePullSecrets"
                                          : "none of the pod's imagePullSecrets gives access to it"),
                     inspect(kubectl_in(pod.object.ns(),
                                        "get secrets --field-selector type=kubernetes.io/dockerconfigjson"))};
}

// A ConfigMap or a Secret that the pod cannot start without.
struct Required {
  const char* collection;
  std::string_view name, key;
};

std::vector<Required> required_by(corev1::Pod pod) {
  std::vector<Required> out;
  const auto add = [&out](const char* collection, auto source, std::string_view name,
                          std::string_view key = {}) {
    if (source && !source.optional().is_true()) out.push_back({collection, name, key});
  };
  const auto add_files = [&add](const char* collection, auto source, std::string_view name) {
    add(collection, source, name);
    for (const auto item : source.items()) add(collection, source, name, item.key());
  };
  for (const auto volume : pod.spec().volumes()) {
    add_files("configmaps", volume.config_map(), volume.config_map().name());
    add_files("secrets", volume.secret(), volume.secret().secret_name());
    for (const auto source : volume.projected().sources()) {
      add_files("configmaps", source.config_map(), source.config_map().name());
      add_files("secrets", source.secret(), source.secret().name());
    }
  }
  for (const auto containers : {pod.spec().init_containers(), pod.spec().containers()})
    for (const auto container : containers) {
      for (const auto from : container.env_from()) {
        add("configmaps", from.config_map_ref(), from.config_map_ref().name());
        add("secrets", from.secret_ref(), from.secret_ref().name());
      }
      for (const auto variable : container.env()) {
        const auto map = variable.value_from().config_map_key_ref();
        const auto secret = variable.value_from().secret_key_ref();
        add("configmaps", map, map.name(), map.key());
        add("secrets", secret, secret.name(), secret.key());
      }
    }
  return out;
}

std::optional<Explanation> explain_missing_key(const PodCase& pod, const Object& source,
                                               const Required& required) {
  const api::Json& whole = pod.cluster.parsed_detail(
      fmt::format("/api/v1/namespaces/{}/{}/{}", source.ns(), required.collection, source.name()));
  if (!whole.is_object() || api::object(whole, "data").contains(required.key) ||
      api::object(whole, "binaryData").contains(required.key))
    return std::nullopt;
  Names keys;
  for (const char* field : {"data", "binaryData"})
    for (const auto& [key, value] : api::object(whole, field)) keys.emplace(key);
  Explanation out{fmt::format("the {} {} has no key {}; it has {}", source.kind(), source.name(),
                              excerpt(required.key), listing(keys)),
                  inspect(kubectl("edit", source), "add the key, or correct its name in the pod")};
  // An alert leaves the site, and has the output only on request.
  if (source.kind() == "Secret") {
    out.what.resize(out.what.rfind("; it has "));
    out.output = "it has " + listing(keys);
  }
  const auto is_of_other_source = [&required](const Required& each) {
    return each.key == required.key && each.name != required.name;
  };
  const auto meant = intended_name(required.key, keys);
  if (!meant.empty() && std::ranges::none_of(required_by(pod.pod()), is_of_other_source))
    out.advice = replace_value(pod.cluster, pod.object,
                               {{"/key", "/subPath"}, api::text(required.key), api::text(meant)},
                               conditional("if that key was meant: corrects the name"))
                     .value_or(out.advice);
  return out;
}

std::optional<Explanation> explain_references(const PodCase& pod, std::string_view message) {
  for (const Required& each : required_by(pod.pod())) {
    const bool names_key = !each.key.empty() && contains(message, each.key);
    if ((!names_key && !contains(message, each.name)) || !pod.cluster.has(each.collection)) continue;
    const Object& source = pod.cluster.find(each.collection, pod.object.ns(), each.name);
    if (!source && std::string_view(each.collection) == "secrets")
      return explain_missing(pod.cluster, pod.object, each.collection, each.name,
                             {"/secretName", "/secret/name", "/secretRef/name", "/secretKeyRef/name"});
    if (!source)
      return explain_missing(pod.cluster, pod.object, each.collection, each.name,
                             {"/configMap/name", "/configMapRef/name", "/configMapKeyRef/name"});
    if (names_key)
      if (auto found = explain_missing_key(pod, source, each)) return found;
  }
  return std::nullopt;
}

// "128m" is a tenth of a byte.
std::optional<Explanation> explain_memory_unit(const PodCase& pod) {
  const auto limit = pod.container().resources().limits()["memory"];
  if (!limit || limit->value() == 0 || limit->value() >= 100'000) return std::nullopt;
  // Only a fraction of a byte shows which unit was meant: "4" may be 4Mi, 4Gi or 4000m.
  const bool is_fraction = limit->value() < 16 && limit->str().ends_with('m');
  const std::string meant = fmt::format("{}Mi", limit->value() < 16 ? limit->milli_value() : limit->value());
  const Effect effect =
      is_fraction ? proven("corrects the unit") : conditional("if that amount was meant: corrects the unit");
  return Explanation{
      fmt::format("its memory limit {} is {} bytes; mebibytes are written as {}", limit->str(),
                  static_cast<double>(limit->milli_value()) / 1000, meant),
      replace_value(pod.cluster, pod.object,
                    {{"/memory"}, api::text(limit->str()), api::text(meant), pod.status.name()}, effect)
          .value_or(describe(pod.object))};
}

corev1::Volume volume_of(const PodCase& pod, corev1::VolumeMount mount) {
  return pod.pod().spec().volumes().find_if([mount](auto each) { return each.name() == mount.name(); });
}

std::optional<Explanation> explain_mount(const PodCase& pod, std::string_view message) {
  const std::string_view path = between(message, "to rootfs at \"", "\"");
  if (path.empty() || !contains(message, "not a directory")) return std::nullopt;
  return explain_sub_paths(pod).value_or(
      Explanation{fmt::format("the mount at {} puts a directory on a file or a file on a directory; a single "
                              "file needs a subPath",
                              excerpt(path)),
                  describe(pod.object)});
}

// The runtime's message has the values of variables, which may be a Secret's. An option's value may be secret
// too.
std::optional<Explanation> explain_without_values(const PodCase& pod, std::string_view message) {
  const auto command = pod.container().command();
  const std::string_view program = command.empty() ? pod.container().args().front() : command.front();
  if (command.empty() && program.starts_with('-') && contains(message, "exec: \"-"))
    return Explanation{
        fmt::format("its args replace the image's command, so {} is taken as the program; set command too",
                    excerpt(program.substr(0, program.find('=')))),
        describe(pod.object)};
  if (program.starts_with('-') && contains(message, "exec: \"-"))
    return Explanation{fmt::format("its command replaces the image's entrypoint, so {} is taken as the "
                                   "program; flags belong in args",
                                   excerpt(program.substr(0, program.find('=')))),
                       describe(pod.object)};
  const auto expands = [](corev1::VolumeMount mount) { return !mount.sub_path_expr().empty(); };
  const bool has_values = contains(program, "$(") || pod.container().volume_mounts().find_if(expands);
  if (!has_values || pod.status.state().waiting().reason() == "ContainerCreating") return std::nullopt;
  return Explanation{"the node reports an error", describe(pod.object), "it says " + quoted_text(message)};
}

std::optional<Explanation> explain_command(const PodCase& pod, std::string_view message) {
  const auto command = pod.container().command();
  const std::string_view program = between(message, "exec: \"", "\": ");
  if (program.empty()) return std::nullopt;
  Explanation out{"", describe(pod.object)};
  if (command.size() == 1 && contains(command.front(), " ")) {
    out.what = fmt::format("its whole command, which begins with {}, is taken as the name of a program",
                           quoted_text(between(command.front(), "", " ")));
    if (pod.container().args().empty())
      out.advice = replace_value(pod.cluster, pod.object,
                                 {{"/command"},
                                  api::texts(command),
                                  api::JsonArray{"sh", "-c", api::text(command.front())},
                                  pod.status.name()},
                                 conditional("if the image has a shell: runs the command with it"))
                       .value_or(out.advice);
    return out;
  }
  const auto mount = pod.container().volume_mounts().find_if([program](auto each) {
    return program == each.mount_path() || program.starts_with(std::string(each.mount_path()) + "/");
  });
  if (!contains(message, "permission denied")) {
    out.what = mount ? fmt::format("the volume {} hides the image's {}, and has no program {}", mount.name(),
                                   excerpt(mount.mount_path()), excerpt(program))
                     : fmt::format("the image {} has no program {}", excerpt(pod.container().image()),
                                   excerpt(program));
    return out;
  }
  out.what = fmt::format("its program {} is not executable", excerpt(program));
  const auto volume = volume_of(pod, mount);
  const std::int64_t mode = volume.config_map().default_mode().value_or(0644);
  const auto has_own_mode = [](corev1::KeyToPath item) { return item.mode().has_value(); };
  // A subPath that names no key is mounted as a directory too.
  if (auto missing = explain_sub_paths(pod)) return missing;
  const bool is_directory = program == mount.mount_path() && mount.sub_path().empty();
  if (!volume.config_map() || is_directory || (mode & 0111) != 0 ||
      volume.config_map().items().find_if(has_own_mode))
    return out;
  out.what += fmt::format(", because the files of the ConfigMap {} have the mode {:04o}",
                          volume.config_map().name(), mode);
  // A script runs only for a user who may also read it.
  const Effect effect =
      (mode & 0444) == 0444
          ? proven("makes the files executable")
          : conditional("if the container's user may read the files: makes them executable");
  out.advice = replace_value(pod.cluster, pod.object,
                             {{"/configMap/defaultMode"}, mode, mode | 0111, volume.name()}, effect)
                   .value_or(out.advice);
  return out;
}

}  // namespace

Explanation explain_failed_pull(const PodCase& pod) {
  const std::string_view image = pod.container() ? pod.container().image() : pod.status.image();
  const std::string_view message = pod.status.state().waiting().message();
  const std::size_t about_pushes = std::min(message.rfind(api::kAboutPushedImages), message.size());
  const std::string cause = pod.status.state().waiting().reason() == "ErrImageNeverPull"
                                ? "its node does not have it, and its imagePullPolicy is Never; mk images "
                                  "push gives an image to the cluster"
                                : pull_cause(message.substr(0, about_pushes));
  Explanation out{fmt::format("cannot pull image {}: {}", excerpt(image), cause), describe(pod.object)};
  const Names on_node = images_of(pod.cluster.find("nodes", "", pod.pod().spec().node_name()));
  if (on_node.contains(short_image_name(image)) &&
      pod.container().image_pull_policy() == corev1::PullPolicy::kAlways) {
    out.what += "; its node has the image, but its imagePullPolicy is Always";
    out.advice =
        replace_value(pod.cluster, pod.object,
                      {{"/imagePullPolicy"}, "Always", "IfNotPresent", pod.status.name()},
                      conditional("if this pod may use the node's copy, which gets no updates: uses it"))
            .value_or(out.advice);
  } else if (contains(cause, "plain HTTP")) {
    out.what += fmt::format(
        "; the registry answers in plain HTTP, which needs this entry in registries.yaml: "
        R"(mirrors: {{"{0}": {{endpoint: ["http://{0}"]}}}})",
        excerpt(between(image, "", "/")));
    out.advice = decide(AdviceStep::restart_mk(),
                        "after you added that entry, and only if you trust the network to the registry")
                     .on("each node");
  } else if (const std::string similar = similar_images(pod.cluster, short_image_name(image), on_node);
             !similar.empty()) {
    out = {out.what + similar, inspect_on("that node", "mk images list")};
  } else if (const auto refusal = explain_refused_pull(pod, cause)) {
    out = {out.what + "; " + refusal->what, refusal->advice};
  }
  out.what += excerpt(message.substr(about_pushes));
  return out;
}

std::optional<Explanation> explain_sub_paths(const PodCase& pod) {
  for (const auto mount : pod.container().volume_mounts()) {
    const auto volume = volume_of(pod, mount);
    if (mount.sub_path().empty() || !volume.config_map().items().empty() || !volume.secret().items().empty())
      continue;
    const Required file = volume.secret()
                              ? Required{"secrets", volume.secret().secret_name(), mount.sub_path()}
                              : Required{"configmaps", volume.config_map().name(), mount.sub_path()};
    const Object& source = pod.cluster.find(file.collection, pod.object.ns(), file.name);
    if (auto why = source ? explain_missing_key(pod, source, file) : std::nullopt)
      return Explanation{fmt::format("the subPath at {} is an empty directory, because {}",
                                     excerpt(mount.mount_path()), why->what),
                         why->advice, why->output};
  }
  return std::nullopt;
}

Explanation explain_no_start(const PodCase& pod, std::string_view message) {
  constexpr std::size_t kMessageMax = 4096;  // each reference is looked for in it
  message = message.substr(0, kMessageMax);
  auto known = explain_references(pod, message);
  if (!known) known = explain_memory_unit(pod);
  if (!known) known = explain_without_values(pod, message);
  if (!known) known = explain_mount(pod, message);
  if (!known) known = explain_command(pod, message);
  Explanation out = known.value_or(Explanation{quoted_text(message), describe(pod.object)});
  if (!known && contains(message, "runAsNonRoot")) {
    out.what = quoted_text(between(message, "", " (pod: "));
    out.advice = inspect(kubectl("edit", workload_of(pod.cluster, pod.object)),
                         "set runAsUser to a user that the image works with");
  }
  out.what = pod.name() + " does not start: " + out.what;
  return out;
}

}  // namespace mk::doctor
