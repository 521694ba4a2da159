#include "env/environment.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "env/env_file.h"
#include "mk/api/pod_references.h"
#include "mk/base/strings.h"
#include "view/owned.h"

namespace mk::kubelet {

namespace {

// Linux starts no program whose arguments and environment have more than 6 MiB together.
constexpr std::size_t kExecMebibytes = 8;
constexpr std::size_t kVariableBytes = 48;  // besides its text, which bounds the number of short variables

using ValuesByObject = std::map<std::string, ObjectValues>;

std::string upper_name(std::string_view name) {
  std::string out(name);
  for (char& c : out) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    if (c == '-' || c == '.') c = '_';
  }
  return out;
}

bool has_variables(corev1::ServiceSpec spec) {
  return !spec.cluster_ip().empty() && spec.cluster_ip() != "None" && !spec.ports().empty();
}

void add_service(Variables& out, corev1::Service service) {
  const auto ip = service.spec().cluster_ip();
  const auto ports = service.spec().ports();
  if (!has_variables(service.spec())) return;
  const std::string prefix = upper_name(service.metadata().name());
  const auto host = ip.find(':') == std::string_view::npos ? std::string(ip) : fmt::format("[{}]", ip);
  out[prefix + "_SERVICE_HOST"] = ip;
  out[prefix + "_SERVICE_PORT"] = std::to_string(ports.front().port());
  bool first = true;
  for (const auto port : ports) {
    const auto number = port.port();
    const auto protocol = port.protocol().value_or(corev1::Protocol::kTcp).text();
    const auto name = port.name();
    const std::string link = fmt::format("{}_PORT_{}_{}", prefix, number, protocol);
    const std::string url = fmt::format("{}://{}:{}", to_lower(protocol), host, number);
    if (!name.empty()) out[prefix + "_SERVICE_PORT_" + upper_name(name)] = std::to_string(number);
    if (first) out[prefix + "_PORT"] = url;
    out[link] = url;
    out[link + "_PROTO"] = to_lower(protocol);
    out[link + "_PORT"] = std::to_string(number);
    out[link + "_ADDR"] = ip;
    first = false;
  }
}

Result<void> add_services(Variables& out, const EnvironmentInputs& in) {
  constexpr std::size_t kPortBytes = 256;  // of its five variables
  ByteBudget budget("the variables of the namespace's Services (enableServiceLinks)", kExecMebibytes);
  const corev1::Pod pod = in.downward.pod;
  const bool links = pod.spec().enable_service_links().value_or(true);
  const auto ns = pod.metadata().ns();
  const api::Object* kubernetes = nullptr;
  for (const auto& service : in.services) {
    if (service.ns() == "default" && service.name() == "kubernetes") {
      kubernetes = &service;
    } else if (links && service.ns() == ns) {
      const auto spec = corev1::Service(service).spec();
      if (has_variables(spec)) MK_TRY(budget.take(kPortBytes * spec.ports().size()));
      add_service(out, service);
    }
  }
  if (kubernetes != nullptr) add_service(out, *kubernetes);
  return ok();
}

// `ref` names a ConfigMap or a Secret.
Result<void> add_all_keys(Variables& out, auto ref, std::string_view kind, std::string_view prefix,
                          const EnvironmentInputs& in, ByteBudget& budget) {
  if (!ref) return ok();
  const auto found = in.objects.find(fmt::format("{}s/{}", kind, ref.name()));
  if (found == in.objects.end()) {
    if (ref.optional().is_true()) return ok();
    return Error(Reason::kInvalid, fmt::format("{} \"{}\" not found", kind, ref.name()));
  }
  auto data = object_data(found->second);
  if (kind == "configmap")  // as in Kubernetes, binary files are no variables
    for (const auto& [key, value] : corev1::ConfigMap(found->second).binary_data())
      data.erase(std::string(key));
  for (const auto& [key, value] : data) {
    MK_TRY(budget.take(kVariableBytes + prefix.size() + key.size() + value.size()));
    out[std::string(prefix) + key] = value;
  }
  return ok();
}

Result<void> add_env_from(Variables& out, corev1::Container container, const EnvironmentInputs& in,
                          ByteBudget& budget) {
  for (const auto source : container.env_from()) {
    MK_TRY(add_all_keys(out, source.config_map_ref(), "configmap", source.prefix(), in, budget));
    MK_TRY(add_all_keys(out, source.secret_ref(), "secret", source.prefix(), in, budget));
  }
  return ok();
}

// The value of one key of a ConfigMap or Secret; nullopt: optional and not there.
Result<std::optional<std::string>> key_value(auto ref, std::string_view kind, const EnvironmentInputs& in,
                                             ValuesByObject& values) {
  const std::string name(ref.name()), key(ref.key());
  const bool optional = ref.optional().is_true();
  const auto found = in.objects.find(fmt::format("{}s/{}", kind, name));
  if (found == in.objects.end()) {
    if (optional) return std::optional<std::string>();
    return Error(Reason::kInvalid, fmt::format("{} \"{}\" not found", kind, name));
  }
  auto value = values.try_emplace(found->first, found->second).first->second.find(key);
  if (!value) {
    if (optional) return std::optional<std::string>();
    const auto& object = found->second;
    return Error(Reason::kInvalid,
                 fmt::format("couldn't find key {} in {} {}/{}", key,
                             kind == "secret" ? "Secret" : "ConfigMap", object.ns(), object.name()));
  }
  return value;
}

Result<std::optional<std::string>> file_value(corev1::FileKeySelector ref, const EnvironmentInputs& in) {
  const std::string key(ref.key());
  const auto file = in.files.find(fmt::format("{}/{}", ref.volume_name(), ref.path()));
  std::optional<std::string> value;
  if (file != in.files.end()) {
    MK_ASSIGN(value, env_file_value(file->second, key));
  }
  if (!value && !ref.optional().is_true())
    return Error(Reason::kInvalid,
                 fmt::format("environment variable key \"{}\" not found in file \"{}\"", key, ref.path()));
  return value;
}

Result<std::optional<std::string>> value_from(corev1::EnvVarSource source, corev1::Container container,
                                              const EnvironmentInputs& in, ValuesByObject& values) {
  if (const auto ref = source.config_map_key_ref()) return key_value(ref, "configmap", in, values);
  if (const auto ref = source.secret_key_ref()) return key_value(ref, "secret", in, values);
  if (const auto ref = source.file_key_ref()) return file_value(ref, in);
  Result<std::string> value = std::string();
  if (const auto ref = source.field_ref())
    value = field_value(in.downward, ref.field_path());
  else if (const auto resource = source.resource_field_ref())
    value = resource_value(in.downward, resource, container.name());
  if (!value.ok()) return std::move(value).error();
  return std::optional<std::string>(std::move(*value));
}

api::Map<std::string_view> plain_data(const api::Object& object MK_INSIDE) {
  return object.kind() == corev1::Secret::kKind ? api::Map<std::string_view>()
                                                : corev1::ConfigMap(object).data();
}

api::Map<std::string_view> encoded_data(const api::Object& object MK_INSIDE) {
  return object.kind() == corev1::Secret::kKind ? corev1::Secret(object).data()
                                                : corev1::ConfigMap(object).binary_data();
}

}  // namespace

Result<std::string> expand(std::string_view text, const Variables& variables, ByteBudget& budget) {
  const auto last_close = text.rfind(')');
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto rest = text.substr(i);
    std::string_view piece = rest.substr(0, 1);
    if (rest.starts_with("$$")) {
      ++i;
    } else if (rest.starts_with("$(") && last_close != std::string_view::npos && i < last_close) {
      const auto end = rest.find(')');
      const auto found = variables.find(std::string(rest.substr(2, end - 2)));
      piece = found != variables.end() ? std::string_view(found->second) : rest.substr(0, end + 1);
      i += end;
    }
    MK_TRY(budget.take(piece.size()));
    out += piece;
  }
  return out;
}

api::Object with_kind(const api::Object& object, bool secret) {
  if (!object.kind().empty()) return object;
  api::Draft out(api::view_of<corev1::ConfigMap>(object));  // either kind has the field
  out.kind().set(secret ? corev1::Secret::kKind : corev1::ConfigMap::kKind);
  return out.finish();
}

ObjectValues::ObjectValues(const api::Object& object) {
  for (const auto& [key, value] : plain_data(object)) plain_.emplace(key, value);
  for (const auto& [key, value] : encoded_data(object)) encoded_.emplace(key, value);
}

std::optional<std::string> ObjectValues::find(std::string_view key) const {
  if (const auto found = encoded_.find(key); found != encoded_.end()) {
    const auto [decoded, is_new] = decoded_.try_emplace(found->first);
    if (is_new) decoded->second = base64_decode(found->second).value_or("");
    return decoded->second;
  }
  if (const auto found = plain_.find(key); found != plain_.end()) return std::string(found->second);
  return std::nullopt;
}

std::map<std::string, std::string> object_data(const api::Object& object) {
  std::map<std::string, std::string> out;
  for (const auto& [key, value] : plain_data(object)) out[std::string(key)] = value;
  for (const auto& [key, value] : encoded_data(object))
    out[std::string(key)] = base64_decode(value).value_or("");
  return out;
}

std::vector<std::string> referenced_objects(corev1::Container container) {
  std::vector<std::string> out;
  std::set<std::string> seen;
  for (const auto& each : api::references_of(container))
    if (std::string key = fmt::format("{}s/{}", each.kind, each.name); seen.insert(key).second)
      out.push_back(std::move(key));
  return out;
}

Result<Variables> make_environment(corev1::Container container, const EnvironmentInputs& in) {
  Variables services, out;
  MK_TRY(add_services(services, in));
  ByteBudget budget("the container's environment", kExecMebibytes);
  MK_TRY(add_env_from(out, container, in, budget));
  // Service variables serve "$(...)" references, but never replace what the container defines itself.
  Variables known = services;
  ValuesByObject values;
  for (const auto& [name, value] : out) known[name] = value;
  for (const auto variable : container.env()) {
    const std::string name(variable.name());
    std::string value;
    if (const auto source = variable.value_from()) {
      MK_ASSIGN(auto found, value_from(source, container, in, values));
      if (!found) continue;
      MK_TRY(budget.take(found->size()));
      value = std::move(*found);
    } else {
      MK_ASSIGN(value, expand(variable.value(), known, budget));
    }
    known[name] = value;
    out[name] = std::move(value);
  }
  for (const auto& [name, value] : services) out.emplace(name, value);
  return out;
}

Result<std::vector<std::string>> make_argv(corev1::Container container, const ImageInfo& image,
                                           const Variables& variables) {
  ByteBudget budget("the container's command and arguments", kExecMebibytes);
  std::vector<std::string> out;
  const auto command = container.command(), args = container.args();
  // ENTRYPOINT [""] removes the entry point of a base image.
  if (command.empty() && image.entrypoint != std::vector<std::string>{""}) out = image.entrypoint;
  if (args.empty() && command.empty()) out.insert(out.end(), image.command.begin(), image.command.end());
  for (const auto words : {command, args}) {
    for (const auto word : words) {
      MK_ASSIGN(std::string expanded, expand(word, variables, budget));
      out.push_back(std::move(expanded));
    }
  }
  return out;
}

}  // namespace mk::kubelet
