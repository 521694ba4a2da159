#include "mk/compose/project.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "file/service.h"
#include "mk/base/c_string.h"
#include "mk/base/crc32c.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::compose {
namespace {

// What Compose finds out before it reads a project.
struct Setting {
  std::vector<std::string> files;
  std::string directory;
  Values variables;
  Interpolator interpolator;
};

std::string first_existing(const std::string& directory, std::initializer_list<const char*> names) {
  for (const char* name : names)
    if (std::string path = path_from(directory, name); file_exists(path)) return path;
  return "";
}

std::vector<std::string> default_files(std::string directory) {
  for (;; directory = parent_of(directory)) {
    std::vector<std::string> out{
        first_existing(directory,
                       {"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}),
        first_existing(directory, {"compose.override.yml", "compose.override.yaml",
                                   "docker-compose.override.yml", "docker-compose.override.yaml"})};
    if (out[0].empty() && directory != "/") continue;
    if (out[0].empty()) return {};
    std::erase(out, "");
    return out;
  }
}

// The variables of the shell, and those that were read before, take precedence.
Result<void> add_variables(const Sources& sources, const std::vector<std::string>& files, Setting& setting) {
  Values values;
  for (const std::string& path : files) {
    MK_ASSIGN(const std::string content, read_foreign_file(path, kFileBytesMax));
    if (const auto done = setting.interpolator.read_env_file(content, lookup_in(setting.variables), values);
        !done.ok())
      return Error(Reason::kInvalid,
                   shown_from(sources.working_directory, path) + ":" + done.error().message());
  }
  setting.variables.merge(values);
  return ok();
}

Result<void> add_dot_env(const Sources& sources, const std::string& directory, Setting& setting) {
  const std::string path = path_from(directory, ".env");
  std::error_code ignored;
  if (!sources.env_files.empty() || !file_exists(path) ||
      std::filesystem::is_directory(c_string(path), ignored))
    return ok();
  return add_variables(sources, {path}, setting);
}

std::string variable_or_empty(const Setting& setting, std::string_view name) {
  const std::string* value = lookup_in(setting.variables)(name);
  return value == nullptr ? "" : *value;
}

Result<Setting> find_setting(const Sources& sources) {
  const std::string& here = sources.working_directory;
  Setting out;
  out.variables = sources.environment;
  out.variables.emplace("PWD", here);  // A shell sets it, and sudo drops it.
  std::vector<std::string> env_files = sources.env_files;
  for (std::string& name : env_files) name = path_from(here, name);
  MK_TRY(add_variables(sources, env_files, out));
  for (const std::string& name : sources.files) out.files.push_back(path_from(here, name));
  const std::string first_directory = out.files.empty() ? here : parent_of(out.files.front());
  MK_TRY(add_dot_env(sources, first_directory, out));
  if (const std::string listed = variable_or_empty(out, "COMPOSE_FILE");
      out.files.empty() && !listed.empty()) {
    const std::string separator = variable_or_empty(out, "COMPOSE_PATH_SEPARATOR");
    for (const std::string_view name : split(listed, separator.empty() ? ':' : separator[0]))
      out.files.push_back(path_from(here, name));
  }
  if (out.files.empty()) out.files = default_files(here);
  if (out.files.empty())
    return Error(Reason::kNotFound,
                 "neither this directory nor one above it has a compose.yaml or a docker-compose.yml; -f "
                 "names another file");
  out.directory = parent_of(out.files.front());
  if (out.directory != first_directory) MK_TRY(add_dot_env(sources, out.directory, out));
  return out;
}

std::string normal_project_name(const std::string& name) {
  std::string out = to_lower(name);
  std::erase_if(
      out, [](unsigned char letter) { return std::isalnum(letter) == 0 && letter != '_' && letter != '-'; });
  return out.erase(0, out.find_first_not_of("_-"));
}

Result<std::string> checked_project_name(std::string name) {
  if (!name.empty() && name == normal_project_name(name)) return name;
  return Error(
      Reason::kInvalid,
      "the project needs a name of lower-case letters, digits, dashes and underscores; give one with -p");
}

Result<std::string> name_of_project(const Sources& sources, Setting& setting) {
  if (!sources.name.empty()) return checked_project_name(sources.name);
  if (std::string name = variable_or_empty(setting, "COMPOSE_PROJECT_NAME"); !name.empty())
    return checked_project_name(std::move(name));
  MK_ASSIGN(
      std::string name,
      TreeLoader(setting.variables, setting.interpolator, sources.working_directory).name_in(setting.files));
  if (name.empty()) name = std::filesystem::path(setting.directory).filename();
  return checked_project_name(normal_project_name(name));
}

bool is_active(Reader& read, const Node& service, const std::vector<std::string>& profiles) {
  const std::vector<Node>& own = read.list(service["profiles"]);
  return own.empty() || std::ranges::count(profiles, "*") > 0 ||
         std::ranges::any_of(
             own, [&](const Node& each) { return std::ranges::count(profiles, read.text(each)) > 0; });
}

using Services = std::map<std::string, Service>;

void check_dependencies(Reader& read, Services& services, const std::set<std::string>& inactive) {
  for (auto& [name, service] : services) {
    for (const auto& [other, dependency] : service.dependencies) {
      const auto found = services.find(other);
      if (found == services.end() && (dependency.is_required || !inactive.contains(other)))
        read.refuse(dependency.place,
                    fmt::format("the project has no service {}, or its profile is not active", other));
      if (found == services.end()) continue;
      using enum Dependency::Condition;
      if (dependency.condition == kHealthy && found->second.health == Service::Health::kDisabled)
        read.refuse(dependency.place, fmt::format("{} has no health check; use service_started", other));
      if (dependency.condition == kCompleted && found->second.restart == Service::Restart::kAlways)
        read.refuse(dependency.place,
                    fmt::format("{} never completes, because it is always restarted", other));
    }
    std::erase_if(service.dependencies,
                  [&services](const auto& each) { return !services.contains(each.first); });
    // The alias of a link becomes a name of that service for the whole project.
    for (const Node& link : read.root["services"][name]["links"].children)
      if (const auto [other, alias] = cut_at(link.text, ":"); !alias.empty() && services.contains(other))
        services[other].aliases.insert(alias);
  }
}

// A name leads to one service, whichever network asks. That of a service wins over a host name or an alias.
void check_names(Reader& read, Services& services) {
  Values owners;
  std::set<std::string> networks;
  for (const auto& [name, service] : services) {
    if (!api::docker::is_host_name(name))
      read.refuse(service.place,
                  "the name of a service may have letters, digits, dots, dashes and underscores");
    if (const auto [owner, is_new] = owners.emplace(object_name(name), name); !is_new)
      read.refuse(service.place, fmt::format("{} and {} would both become {}; rename one", owner->second,
                                             name, owner->first));
    networks.insert(service.networks.begin(), service.networks.end());
  }
  for (auto& [name, service] : services) {
    std::set<std::string> aliases;
    for (const std::string& written : service.networks.empty() ? std::set<std::string>() : service.aliases) {
      const std::string alias = to_lower(written);
      if (alias.empty() || alias == object_name(name)) continue;
      if (!api::docker::is_host_name(alias))
        read.refuse(service.place, fmt::format("the alias {} is no host name", alias));
      if (const std::string& owner = owners.emplace(alias, name).first->second; owner != name)
        read.refuse(service.place,
                    fmt::format("{} and {} both have the name {}; give it to only one", owner, name, alias));
      aliases.insert(alias);
    }
    if (aliases.size() > api::docker::kAliasesMax)
      read.refuse(service.place, fmt::format("a service may have {} aliases", api::docker::kAliasesMax));
    service.aliases = std::move(aliases);
  }
  Values labels;
  for (const std::string& network : networks)
    if (const auto [other, is_new] = labels.emplace(object_name(network), network); !is_new)
      read.refuse(read.root.place(),
                  fmt::format("the networks {} and {} would become one; rename one", other->second, network));
}

void check_published_ports(Reader& read, const Services& services) {
  std::map<std::pair<int, std::string>, std::set<std::string>> addresses;  // by number and protocol
  for (const auto& [name, service] : services)
    for (const Port& port : service.ports) {
      if (port.published == 0 || service.replicas == 0) continue;
      auto& taken = addresses[{port.published, port.protocol}];
      const bool is_ipv6 = port.address.find(':') != std::string::npos;
      const bool overlaps = !is_ipv6 && (taken.contains("") || (port.address.empty() && !taken.empty()));
      if (overlaps || service.replicas > 1 || !taken.insert(port.address).second)
        read.refuse(service.place,
                    fmt::format("several containers publish the port {}; give each its own", port.published));
    }
}

std::vector<Service> in_start_order(Reader& read, Services services) {
  std::vector<Service> out;
  while (!services.empty()) {
    std::vector<std::string> ready;
    const auto is_waiting = [&services](const auto& dependency) {
      return services.contains(dependency.first);
    };
    for (const auto& [name, service] : services)
      if (std::ranges::none_of(service.dependencies, is_waiting)) ready.push_back(name);
    if (ready.empty()) {
      read.refuse(services.begin()->second.place, "`depends_on` leads from this service into a circle");
      break;
    }
    for (const std::string& name : ready) out.push_back(std::move(services.extract(name).mapped()));
  }
  return out;
}

}  // namespace

bool Project::is_awaited(const Service& service, Dependency::Condition condition) const {
  return std::ranges::any_of(services, [&](const Service& each) {
    const auto found = each.dependencies.find(service.name);
    return found != each.dependencies.end() && found->second.condition == condition;
  });
}

std::string object_name(std::string_view name) {
  constexpr std::size_t kLengthMax = 50;  // The names of Secrets and of pods add to it.
  std::string out;
  for (const char letter : to_lower(name)) {
    if (std::isalnum(static_cast<unsigned char>(letter)) != 0)
      out += letter;
    else if (!out.empty() && (letter == '-' || !out.ends_with('-')))
      out += '-';
  }
  out.erase(out.find_last_not_of('-') + 1);
  if (!out.empty() && out.size() <= kLengthMax) return out;
  return fmt::format("{}{:08x}", out.substr(0, kLengthMax - 8), crc32c(name));
}

std::string variables_secret(const Service& service) {
  return object_name(service.name) + "-env";
}

std::string files_secret(const Service& service) {
  return object_name(service.name) + "-files";
}

Result<std::string> project_name(const Sources& sources) {
  if (!sources.name.empty()) return checked_project_name(sources.name);
  MK_ASSIGN(Setting setting, find_setting(sources));
  return name_of_project(sources, setting);
}

Result<Project> load_project(const Sources& sources) {
  MK_ASSIGN(Setting setting, find_setting(sources));
  Project out;
  out.directory = setting.directory;
  out.home = variable_or_empty(setting, "HOME");
  MK_ASSIGN(out.name, name_of_project(sources, setting));
  setting.variables["COMPOSE_PROJECT_NAME"] = out.name;
  TreeLoader loader(setting.variables, setting.interpolator, sources.working_directory);
  MK_ASSIGN(const Node root, loader.load(setting.files, setting.directory));
  Reader read(root, setting.variables, setting.interpolator);
  for (const auto& [name, place] : loader.unset_variables()) {
    read.note(place, fmt::format("the variable {} is not set, so it is empty", name));
    out.unset_variables.insert(name);
  }
  for (const char* key : {"name", "version"}) read.text(root[key]);
  for (const char* key : {"volumes", "networks", "secrets", "configs"}) read.map(root[key]);
  std::vector<std::string> profiles = sources.profiles;
  if (const std::string listed = variable_or_empty(setting, "COMPOSE_PROFILES"); profiles.empty())
    for (const std::string_view profile : split(listed, ',')) profiles.emplace_back(trim(profile));
  Services services;
  for (const Node& node : read.map(root["services"]).children) {
    node.is_read = is_active(read, node, profiles);
    if (node.is_read)
      services[node.key] = read_service(read, node, out.name, out.internal_networks);
    else
      out.inactive.insert(node.key);
  }
  // An empty project would remove all services.
  if (services.empty())
    read.refuse(root.place(), out.inactive.empty() ? "the project has no `services`"
                                                   : "all services have profiles; choose one with --profile");
  if (services.size() > kServicesMax)
    read.refuse(root.place(), fmt::format("a project may have {} services", kServicesMax));
  check_dependencies(read, services, out.inactive);
  check_names(read, services);
  check_published_ports(read, services);
  out.services = in_start_order(read, std::move(services));
  MK_ASSIGN(out.notes, read.finish());
  return out;
}

}  // namespace mk::compose
