#include "env/environment.h"

#include <fmt/core.h>

#include <algorithm>

#include "env/env_file.h"
#include "mk/base/strings.h"

namespace mk::kubelet {

namespace {

// Linux starts no program whose arguments and environment have more than 6 MiB together.
constexpr std::size_t kExecMebibytes = 8;

std::string upper_name(std::string_view name) {
  std::string out(name);
  for (char& c : out) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    if (c == '-' || c == '.') c = '_';
  }
  return out;
}

void add_service(Variables& out, const Json& service) {
  const auto ip = api::str(service, "spec.clusterIP");
  const auto& ports = api::list(service, "spec.ports");
  if (ip.empty() || ip == "None" || ports.empty()) return;
  const std::string prefix = upper_name(api::str(service, "metadata.name"));
  const auto host = ip.find(':') == std::string_view::npos ? std::string(ip) : fmt::format("[{}]", ip);
  out[prefix + "_SERVICE_HOST"] = ip;
  out[prefix + "_SERVICE_PORT"] = std::to_string(api::num(ports.front(), "port"));
  bool first = true;
  for (const Json& port : ports) {
    const auto number = api::num(port, "port");
    const auto protocol = api::str(port, "protocol", "TCP");
    const auto name = api::str(port, "name");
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

void add_services(Variables& out, const EnvironmentInputs& in) {
  const Json& pod = *in.downward.pod;
  const bool links = api::flag(pod, "spec.enableServiceLinks", true);
  const auto ns = api::str(pod, "metadata.namespace");
  const api::Object* kubernetes = nullptr;
  for (const auto& service : in.services) {
    if (service.ns() == "default" && service.name() == "kubernetes")
      kubernetes = &service;
    else if (links && service.ns() == ns)
      add_service(out, service.json());
  }
  if (kubernetes != nullptr) add_service(out, kubernetes->json());
}

Result<void> add_env_from(Variables& out, const Json& container, const EnvironmentInputs& in,
                          ByteBudget& budget) {
  for (const Json& source : api::list(container, "envFrom")) {
    const auto prefix = api::str(source, "prefix");
    for (const auto& [field, kind] :
         {std::pair<const char*, const char*>{"configMapRef", "configmap"}, {"secretRef", "secret"}}) {
      const Json* ref = api::find(source, field);
      if (ref == nullptr) continue;
      const std::string name(api::str(*ref, "name"));
      const auto found = in.objects.find(fmt::format("{}s/{}", kind, name));
      if (found == in.objects.end()) {
        if (api::flag(*ref, "optional")) continue;
        return Error(Reason::kInvalid, fmt::format("{} \"{}\" not found", kind, name));
      }
      for (const auto& [key, value] : object_data(found->second)) {
        MK_TRY(budget.take(prefix.size() + key.size() + value.size()));
        out[std::string(prefix) + key] = value;
      }
    }
  }
  return ok();
}

// The value of one key of a ConfigMap or Secret; nullopt: optional and not there.
Result<std::optional<std::string>> key_value(const Json& ref, std::string_view kind,
                                             const EnvironmentInputs& in) {
  const std::string name(api::str(ref, "name")), key(api::str(ref, "key"));
  const bool optional = api::flag(ref, "optional");
  const auto found = in.objects.find(fmt::format("{}s/{}", kind, name));
  if (found == in.objects.end()) {
    if (optional) return std::optional<std::string>();
    return Error(Reason::kInvalid, fmt::format("{} \"{}\" not found", kind, name));
  }
  auto value = object_value(found->second, key);
  if (!value) {
    if (optional) return std::optional<std::string>();
    const auto& object = found->second;
    return Error(Reason::kInvalid,
                 fmt::format("couldn't find key {} in {} {}/{}", key,
                             kind == "secret" ? "Secret" : "ConfigMap", object.ns(), object.name()));
  }
  return value;
}

Result<std::optional<std::string>> file_value(const Json& ref, const EnvironmentInputs& in) {
  const std::string key(api::str(ref, "key"));
  const auto file = in.files.find(fmt::format("{}/{}", api::str(ref, "volumeName"), api::str(ref, "path")));
  std::optional<std::string> value;
  if (file != in.files.end()) {
    MK_ASSIGN(value, env_file_value(file->second, key));
  }
  if (!value && !api::flag(ref, "optional"))
    return Error(Reason::kInvalid, fmt::format("environment variable key \"{}\" not found in file \"{}\"",
                                               key, api::str(ref, "path")));
  return value;
}

Result<std::optional<std::string>> value_from(const Json& source, const Json& container,
                                              const EnvironmentInputs& in) {
  if (const Json* ref = api::find(source, "configMapKeyRef")) return key_value(*ref, "configmap", in);
  if (const Json* ref = api::find(source, "secretKeyRef")) return key_value(*ref, "secret", in);
  if (const Json* ref = api::find(source, "fileKeyRef")) return file_value(*ref, in);
  Result<std::string> value = std::string();
  if (const Json* ref = api::find(source, "fieldRef"))
    value = field_value(in.downward, api::str(*ref, "fieldPath"));
  else if (const Json* resource = api::find(source, "resourceFieldRef"))
    value = resource_value(in.downward, *resource, api::str(container, "name"));
  if (!value.ok()) return std::move(value).error();
  return std::optional<std::string>(std::move(*value));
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

std::optional<std::string> object_value(const api::Object& object, std::string_view key) {
  for (const std::string_view field : {"binaryData", "data"}) {
    const Json* value = api::object(object.json(), field).if_contains(key);
    if (value == nullptr) continue;
    const bool encoded = field == "binaryData" || object.kind() == "Secret";
    return encoded ? base64_decode(text_of(value)).value_or("") : text_of(value);
  }
  return std::nullopt;
}

std::map<std::string, std::string> object_data(const api::Object& object) {
  std::map<std::string, std::string> out;
  const bool secret = object.kind() == "Secret";
  for (const auto& entry : api::object(object.json(), "data")) {
    const std::string value = text_of(&entry.value());
    out[std::string(entry.key())] = secret ? base64_decode(value).value_or("") : value;
  }
  for (const auto& entry : api::object(object.json(), "binaryData"))
    out[std::string(entry.key())] = base64_decode(text_of(&entry.value())).value_or("");
  return out;
}

std::vector<std::string> referenced_objects(const Json& container) {
  std::vector<std::string> out;
  const auto add = [&](const Json* ref, std::string_view kind) {
    if (ref == nullptr) return;
    std::string key = fmt::format("{}/{}", kind, api::str(*ref, "name"));
    if (std::find(out.begin(), out.end(), key) == out.end()) out.push_back(std::move(key));
  };
  for (const Json& source : api::list(container, "envFrom")) {
    add(api::find(source, "configMapRef"), "configmaps");
    add(api::find(source, "secretRef"), "secrets");
  }
  for (const Json& variable : api::list(container, "env")) {
    add(api::find(variable, "valueFrom.configMapKeyRef"), "configmaps");
    add(api::find(variable, "valueFrom.secretKeyRef"), "secrets");
  }
  return out;
}

Result<Variables> make_environment(const Json& container, const EnvironmentInputs& in) {
  Variables services, out;
  add_services(services, in);
  ByteBudget budget("the container's environment", kExecMebibytes);
  MK_TRY(add_env_from(out, container, in, budget));
  // Service variables serve "$(...)" references, but never replace what the container defines itself.
  Variables known = services;
  for (const auto& [name, value] : out) known[name] = value;
  for (const Json& variable : api::list(container, "env")) {
    const std::string name(api::str(variable, "name"));
    std::string value;
    if (const Json* source = api::find(variable, "valueFrom")) {
      MK_ASSIGN(auto found, value_from(*source, container, in));
      if (!found) continue;
      MK_TRY(budget.take(found->size()));
      value = std::move(*found);
    } else {
      MK_ASSIGN(value, expand(api::str(variable, "value"), known, budget));
    }
    known[name] = value;
    out[name] = std::move(value);
  }
  for (const auto& [name, value] : services) out.emplace(name, value);
  for (const auto& [name, value] : in.image) out.emplace(name, value);
  return out;
}

Result<std::vector<std::string>> make_argv(const Json& container, const ImageInfo& image,
                                           const Variables& variables) {
  ByteBudget budget("the container's command and arguments", kExecMebibytes);
  std::vector<std::string> out;
  const auto& command = api::list(container, "command");
  const auto& args = api::list(container, "args");
  if (command.empty()) out = image.entrypoint;
  if (args.empty() && command.empty()) out.insert(out.end(), image.command.begin(), image.command.end());
  for (const auto* words : {&command, &args}) {
    for (const Json& word : *words) {
      MK_ASSIGN(std::string expanded, expand(text_of(&word), variables, budget));
      out.push_back(std::move(expanded));
    }
  }
  return out;
}

}  // namespace mk::kubelet
