#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "cluster/kubeconfig.h"
#include "commands/commands.h"
#include "commands/credential_plugin_flags.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "print/object_printer.h"

// `config`: what kubeconfig files say, and changes to them.
namespace mk::kubectl {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

enum class FieldKind { kText, kFile, kBoolean, kData };

struct ConfigField {
  const char* list;  // of the file: "clusters"
  const char* name;  // of the field, and of the flag that sets it
  FieldKind kind;
};

constexpr ConfigField kConfigFields[] = {
    {"clusters", "server", FieldKind::kText},
    {"clusters", "tls-server-name", FieldKind::kText},
    {"clusters", "insecure-skip-tls-verify", FieldKind::kBoolean},
    {"clusters", "certificate-authority", FieldKind::kFile},
    {"clusters", "certificate-authority-data", FieldKind::kData},
    {"clusters", "proxy-url", FieldKind::kText},
    {"contexts", "cluster", FieldKind::kText},
    {"contexts", "user", FieldKind::kText},
    {"contexts", "namespace", FieldKind::kText},
    {"users", "client-certificate", FieldKind::kFile},
    {"users", "client-certificate-data", FieldKind::kData},
    {"users", "client-key", FieldKind::kFile},
    {"users", "client-key-data", FieldKind::kData},
    {"users", "token", FieldKind::kText},
    {"users", "username", FieldKind::kText},
    {"users", "password", FieldKind::kText},
};

// "clusters" has entries {name, cluster: {...}}.
std::string body_of(std::string_view list) {
  return std::string(list.substr(0, list.size() - 1));
}

// The files in use. An entry is changed in the file that has it; a new one goes to the first file.
class ConfigFiles {
 public:
  static Result<ConfigFiles> open(const Globals& globals) {
    MK_ASSIGN(auto files, read_kubeconfigs(globals));
    if (files.empty()) files.push_back({kubeconfig_paths(globals).back(), merged_kubeconfig({}, false)});
    return ConfigFiles(std::move(files));
  }

  const std::string& path() const { return files_[0].path; }
  Json merged() const { return merged_kubeconfig(files_, false); }
  std::string current() const { return std::string(api::str(merged(), "current-context")); }
  // A name goes to the first file. An empty name clears the first file that has a current context.
  void set_current(const std::string& name) {
    if (name == current()) return;
    for (auto& file : files_) {
      if (name.empty() && api::str(file.content, "current-context").empty()) continue;
      api::set(file.content, "current-context", api::text(name));
      return;
    }
  }

  Json* find(std::string_view list, std::string_view name) {
    for (auto& file : files_)
      if (Json* entry = named_entry(file.content, list, name)) return entry;
    return nullptr;
  }
  Json& make(const std::string& list, const std::string& name) {
    if (Json* entry = find(list, name)) return *entry;
    Json& entries = files_[0].content.get_object()[list];
    if (!entries.is_array()) entries = JsonArray();
    JsonObject body;
    if (list == "clusters") body["server"] = "";
    if (list == "contexts") body = {{"cluster", ""}, {"user", ""}};
    entries.get_array().push_back(JsonObject{{body_of(list), std::move(body)}, {"name", api::text(name)}});
    return entries.get_array().back();
  }
  bool remove(std::string_view list, std::string_view name) {
    for (auto& file : files_) {
      if (named_entry(file.content, list, name) == nullptr) continue;
      JsonArray& entries = file.content.get_object()[list].get_array();
      const auto same = [&](const Json& entry) { return api::str(entry, "name") == name; };
      entries.erase(std::find_if(entries.begin(), entries.end(), same));
      return true;
    }
    return false;
  }

  // Each changed file is replaced whole. It may hold keys: only its owner reads it.
  Result<void> save() const {
    for (std::size_t i = 0; i < files_.size(); ++i) {
      if (files_[i].content == before_[i]) continue;
      const std::string path = real_path(files_[i].path);
      struct stat info {};
      const bool existed = sys::stat(path, &info) == 0;
      if (const auto slash = path.rfind('/'); !existed && slash != std::string::npos && slash > 0)
        MK_TRY(make_dirs(path.substr(0, slash)));
      MK_TRY(write_file(path, api::to_yaml(files_[i].content), 0600));
      if (existed && info.st_uid != ::geteuid() && sys::chown(path, info.st_uid, info.st_gid) != 0)
        return usage_error("{} cannot be given back to its owner", path);
    }
    return ok();
  }

 private:
  explicit ConfigFiles(std::vector<KubeconfigFile> files) : files_(std::move(files)) {
    for (const auto& file : files_) before_.push_back(file_is_new(file) ? Json() : file.content);
  }
  static bool file_is_new(const KubeconfigFile& file) { return !file_exists(file.path); }

  std::vector<KubeconfigFile> files_;
  std::vector<Json> before_;
};

Error unexpected_words(const Invocation& call) {
  return usage_error("Unexpected args: [{}]\nSee 'kubectl {} -h' for help and examples",
                     join(call.words, " "), call.path);
}

// "certificate-authority", and whether the file's content is to stand in the kubeconfig.
Result<void> set_file(Json& entry, const std::string& field, const std::string& path, bool embed) {
  api::erase(entry, field);
  api::erase(entry, field + "-data");
  if (path.empty()) return ok();
  if (!embed) {
    char* here = path[0] == '/' ? nullptr : ::getcwd(nullptr, 0);
    const std::string folder = here == nullptr ? "" : std::string(here) + "/";
    std::free(here);  // NOLINT: getcwd() allocates
    api::set(entry, field, api::text(folder + path));
    return ok();
  }
  auto content = read_file(path);
  if (!content.ok())
    return usage_error("could not stat {} file {}: {}", field.substr(field.find('.') + 1), path,
                       content.error().message());
  api::set(entry, field + "-data", api::text(base64_encode(*content)));
  return ok();
}

struct GivenField {
  const ConfigField* field;
  std::vector<std::string> values;
};

Result<void> set_fields(Json& entry, const std::string& body, const std::vector<GivenField>& given,
                        bool embed) {
  for (const auto& [field, values] : given) {
    if (values.empty()) continue;
    const std::string at = body + "." + field->name, &value = values.back();
    const std::string_view name = field->name;
    if (field->kind == FieldKind::kFile) {
      MK_TRY(set_file(entry, at, value, embed));
      if (body == "cluster" && !value.empty()) api::erase(entry, "cluster.insecure-skip-tls-verify");
      continue;
    }
    if (name == "server") api::erase(entry, "cluster.tls-server-name");
    const bool stays = name == "server" || name == "cluster" || name == "user";
    if ((value.empty() && !stays) || (field->kind == FieldKind::kBoolean && value != "true"))
      api::erase(entry, at);
    else
      api::set(entry, at, field->kind == FieldKind::kBoolean ? Json(true) : api::text(value));
    if (name == "insecure-skip-tls-verify" && value == "true")
      for (const char* other : {"cluster.certificate-authority", "cluster.certificate-authority-data"})
        api::erase(entry, other);
    // One way to say who somebody is takes the place of another.
    if (name == "token" && !value.empty())
      for (const char* other : {"user.username", "user.password"}) api::erase(entry, other);
    if ((name == "username" || name == "password") && !value.empty()) api::erase(entry, "user.token");
  }
  return ok();
}

std::string value_of(const std::vector<GivenField>& given, std::string_view name) {
  for (const auto& each : given)
    if (each.field->name == name && !each.values.empty()) return each.values.back();
  return "";
}

Result<void> check_given(const std::vector<GivenField>& given, bool embed) {
  if (value_of(given, "insecure-skip-tls-verify") == "true" &&
      !value_of(given, "certificate-authority").empty())
    return usage_error("you cannot specify a certificate authority and insecure mode at the same time");
  if (!value_of(given, "token").empty() &&
      !(value_of(given, "username") + value_of(given, "password")).empty())
    return usage_error(
        "you cannot specify more than one authentication method at the same time: --token, "
        "--username/--password");
  const bool has_file = std::any_of(given.begin(), given.end(), [](const GivenField& each) {
    return each.field->kind == FieldKind::kFile && !each.values.empty() && !each.values.back().empty();
  });
  if (embed && !has_file)
    return usage_error(given[0].field->list == std::string_view("clusters")
                           ? "you must specify a --certificate-authority to embed"
                           : "you must specify a --client-certificate or --client-key to embed");
  return ok();
}

}  // namespace

// config set-cluster, set-credentials and set-context
Result<int> run_config_set_entry(Invocation& call) {
  const std::string list = call.path.ends_with("cluster")   ? "clusters"
                           : call.path.ends_with("context") ? "contexts"
                                                            : "users";
  std::vector<GivenField> given;
  for (const auto& field : kConfigFields)
    if (field.list == list && field.kind != FieldKind::kData) given.push_back({&field, {}});
  bool embed = false, of_current = false;
  std::string insecure;
  for (auto& each : given) {
    const bool is_namespace = each.field->name == std::string_view("namespace");
    if (each.field->kind == FieldKind::kBoolean)
      call.flags.optional_text(each.field->name, 0, insecure, "true");
    else
      call.flags.array(each.field->name, is_namespace ? 'n' : '\0', each.values);
  }
  CredentialPluginFlags plugin;
  if (list == "users") plugin.bind(call.flags);
  if (list == "contexts")
    call.flags.boolean("current", 0, of_current);
  else
    call.flags.boolean("embed-certs", 0, embed);
  MK_TRY(call.parse());
  for (auto& each : given)
    if (each.field->kind == FieldKind::kBoolean && !insecure.empty()) each.values = {insecure};
  if (call.words.size() > 1 || (call.words.empty() && list != "contexts")) return unexpected_words(call);
  if (call.words.empty() && !of_current)
    return usage_error("you must specify a non-empty context name or --current");
  if (!call.words.empty() && of_current)
    return usage_error("you cannot specify both a context name and --current");
  MK_TRY(check_given(given, embed));
  MK_ASSIGN(ConfigFiles files, ConfigFiles::open(call.globals));
  const std::string name = of_current ? files.current() : call.words[0];
  if (name.empty())
    return usage_error(of_current ? "no current context is set" : "you must specify a non-empty name");
  const bool existed = files.find(list, name) != nullptr;
  MK_TRY(set_fields(files.make(list, name), body_of(list), given, embed));
  MK_TRY(plugin.apply(files.make(list, name)));
  MK_TRY(files.save());
  const char* kind = list == "clusters" ? "Cluster" : list == "contexts" ? "Context" : "User";
  call.io.out << fmt::format("{} \"{}\" {}.\n", kind, name,
                             list != "contexts" ? "set"
                             : existed          ? "modified"
                                                : "created");
  return 0;
}

// config delete-cluster, delete-context and delete-user
Result<int> run_config_delete_entry(Invocation& call) {
  MK_TRY(call.parse());
  if (call.words.size() != 1) return unexpected_words(call);
  const std::string& name = call.words[0];
  const std::string body = call.path.substr(call.path.rfind('-') + 1);
  MK_ASSIGN(ConfigFiles files, ConfigFiles::open(call.globals));
  if (!files.remove(body + "s", name))
    return usage_error("cannot delete {} {}, not in {}", body, name, files.path());
  if (body == "context" && files.current() == name)
    call.io.err
        << "warning: this removed your active context, use \"kubectl config use-context\" to select a "
           "different one\n";
  MK_TRY(files.save());
  call.io.out << fmt::format("deleted {} {} from {}\n", body, name, files.path());
  return 0;
}

Result<int> run_config_rename_context(Invocation& call) {
  MK_TRY(call.parse());
  if (call.words.size() != 2) return unexpected_words(call);
  const std::string &from = call.words[0], &to = call.words[1];
  MK_ASSIGN(ConfigFiles files, ConfigFiles::open(call.globals));
  Json* entry = files.find("contexts", from);
  if (entry == nullptr)
    return usage_error("cannot rename the context \"{}\", it's not in {}", from, files.path());
  if (files.find("contexts", to) != nullptr)
    return usage_error("cannot rename the context \"{}\", the context \"{}\" already exists in {}", from, to,
                       files.path());
  api::set(*entry, "name", api::text(to));
  if (files.current() == from) files.set_current(to);
  MK_TRY(files.save());
  call.io.out << fmt::format("Context \"{}\" renamed to \"{}\".\n", from, to);
  return 0;
}

Result<int> run_config_use_context(Invocation& call) {
  MK_TRY(call.parse());
  if (call.words.size() != 1) return unexpected_words(call);
  MK_ASSIGN(ConfigFiles files, ConfigFiles::open(call.globals));
  if (files.find("contexts", call.words[0]) == nullptr)
    return usage_error("no context exists with the name: \"{}\"", call.words[0]);
  files.set_current(call.words[0]);
  MK_TRY(files.save());
  call.io.out << fmt::format("Switched to context \"{}\".\n", call.words[0]);
  return 0;
}

namespace {

struct Property {
  std::string list, name;  // of an entry; a field of the file itself has no list
  std::string field;       // "" for the entry as a whole
  FieldKind kind = FieldKind::kText;
};

// "current-context", "users.NAME", "clusters.NAME.server"; names may have dots.
Result<Property> find_property(const std::string& path) {
  if (path.empty()) return usage_error("you must specify a property");
  Property out;
  const auto dot = path.find('.');
  out.list = path.substr(0, dot);
  if (dot == std::string::npos && (path == "current-context" || path == "kind" || path == "apiVersion"))
    return Property{"", "", path};
  if (out.list != "clusters" && out.list != "contexts" && out.list != "users")
    return usage_error("unable to parse {}: there is no such property", path);
  if (dot == std::string::npos) return out;
  out.name = path.substr(dot + 1);
  for (const auto& field : kConfigFields) {
    const std::string end = std::string(".") + field.name;
    if (field.list != out.list || !out.name.ends_with(end)) continue;
    out.name.resize(out.name.size() - end.size());
    out.field = field.name, out.kind = field.kind;
    break;
  }
  return out;
}

Result<Json> property_value(const Property& property, const std::string& value, bool raw) {
  if (property.kind == FieldKind::kBoolean) {
    if (value != "true" && value != "false")
      return usage_error("strconv.ParseBool: parsing \"{}\": invalid syntax", value);
    return Json(value == "true");
  }
  if (property.kind != FieldKind::kData) return api::text(value);
  if (raw) return api::text(base64_encode(value));
  std::string unwrapped = value;
  std::erase_if(unwrapped, [](char c) { return c == '\n' || c == '\r'; });
  if (!base64_decode(unwrapped)) return usage_error("error decoding input value: it is not base64");
  return api::text(unwrapped);
}

}  // namespace

// config set and unset
Result<int> run_config_property(Invocation& call) {
  const bool unset = call.path.ends_with("unset");
  bool raw = false;
  if (!unset) call.flags.boolean("set-raw-bytes", 0, raw);
  MK_TRY(call.parse());
  if (call.words.size() != (unset ? 1 : 2)) return unexpected_words(call);
  if (!unset && call.words[1].empty()) return usage_error("you cannot use set to unset a property");
  MK_ASSIGN(const Property property, find_property(call.words[0]));
  MK_ASSIGN(ConfigFiles files, ConfigFiles::open(call.globals));
  if (property.list.empty()) {
    if (property.field != "current-context") return usage_error("{} cannot be changed", property.field);
    files.set_current(unset ? "" : call.words[1]);
  } else if (property.field.empty()) {
    if (!unset) return usage_error("can't set a map to a value: " + call.words[0]);
    if (property.name.empty()) return usage_error("entries are unset one by one: " + property.list + ".NAME");
    files.remove(property.list, property.name);
  } else {
    if (unset && files.find(property.list, property.name) == nullptr)
      return usage_error("current map key `{}` is invalid", property.name);
    Json& entry = files.make(property.list, property.name);
    const std::string at = body_of(property.list) + "." + property.field;
    if (unset) {
      api::erase(entry, at);
    } else {
      MK_ASSIGN(Json value, property_value(property, call.words[1], raw));
      api::set(entry, at, std::move(value));
    }
  }
  MK_TRY(files.save());
  call.io.out << fmt::format("Property \"{}\" {}.\n", call.words[0], unset ? "unset" : "set");
  return 0;
}

Result<int> run_config_get_contexts(Invocation& call) {
  bool no_headers = false;
  std::string output;
  call.flags.boolean("no-headers", 0, no_headers).text("output", 'o', output);
  MK_TRY(call.parse());
  if (!output.empty() && output != "name")
    return usage_error(
        "--output {} is not available in kubectl config get-contexts; resetting to default output format",
        output);
  MK_ASSIGN(ConfigFiles files, ConfigFiles::open(call.globals));
  Json config = files.merged();
  std::vector<std::string> names;
  for (const auto& entry : api::list(config, "contexts")) {
    const std::string name(api::str(entry, "name"));
    if (call.words.empty() || std::find(call.words.begin(), call.words.end(), name) != call.words.end())
      names.push_back(name);
  }
  for (const auto& word : call.words)
    if (files.find("contexts", word) == nullptr)
      call.left_out.push_back(usage_error("context {} not found", word));
  std::sort(names.begin(), names.end());
  TabWriter table;
  if (!no_headers && output.empty()) table.row({"CURRENT", "NAME", "CLUSTER", "AUTHINFO", "NAMESPACE"});
  for (const auto& name : names) {
    const Json& entry = *named_entry(config, "contexts", name);
    const auto field = [&](const char* path) { return std::string(api::str(entry, path)); };
    if (output == "name")
      table.row({name});
    else
      table.row({api::str(config, "current-context") == name ? "*" : "", name, field("context.cluster"),
                 field("context.user"), field("context.namespace")});
  }
  table.flush(call.io.out);
  return 0;
}

// config get-clusters and get-users
Result<int> run_config_get_names(Invocation& call) {
  MK_TRY(call.parse());
  MK_ASSIGN(const ConfigFiles files, ConfigFiles::open(call.globals));
  std::vector<std::string> names;
  const Json config = files.merged();
  for (const auto& entry : api::list(config, call.path.substr(call.path.rfind('-') + 1)))
    names.emplace_back(api::str(entry, "name"));
  std::sort(names.begin(), names.end());
  call.io.out << "NAME\n";
  for (const auto& name : names) call.io.out << name << "\n";
  return 0;
}

Result<int> run_config_current_context(Invocation& call) {
  MK_TRY(call.parse());
  MK_ASSIGN(const ConfigFiles files, ConfigFiles::open(call.globals));
  if (files.current().empty()) return usage_error("current-context is not set");
  call.io.out << files.current() << "\n";
  return 0;
}

namespace {

// Leaves what the current context needs.
Result<void> minify(Json& config, const std::string& wanted) {
  const std::string current(wanted.empty() ? api::str(config, "current-context") : wanted);
  if (current.empty()) return usage_error("current-context must exist in order to minify");
  const Json* context = named_entry(config, "contexts", current);
  if (context == nullptr) return usage_error("cannot locate context {}", current);
  const std::string cluster(api::str(*context, "context.cluster")), user(api::str(*context, "context.user"));
  for (const auto& [list, name] :
       {std::pair("contexts", &current), std::pair("clusters", &cluster), std::pair("users", &user)}) {
    const Json* entry = named_entry(config, list, *name);
    if (entry == nullptr && !name->empty()) return usage_error("cannot locate {} {}", body_of(list), *name);
    JsonArray left;
    if (entry != nullptr) left.push_back(*entry);
    api::set(config, list, std::move(left));
  }
  api::set(config, "current-context", api::text(current));
  return ok();
}

// Secrets never stand in what is shown; certificates are only long.
void hide_values(Json& entry) {
  constexpr std::pair<const char*, const char*> kHidden[] = {
      {"cluster.certificate-authority-data", "DATA+OMITTED"},
      {"user.client-certificate-data", "DATA+OMITTED"},
      {"user.client-key-data", "DATA+OMITTED"},
      {"user.token", "REDACTED"},
      {"user.password", "REDACTED"}};
  for (const auto& [path, shown] : kHidden)
    if (api::find(entry, path) != nullptr) api::set(entry, path, shown);
  JsonObject provider = api::object(entry, "user.auth-provider.config");
  for (auto& field : provider) field.value() = "REDACTED";
  if (!provider.empty()) api::set(entry, "user.auth-provider.config", std::move(provider));
}

}  // namespace

Result<int> run_config_view(Invocation& call) {
  bool raw = false, only_current = false, flatten = false, merge = true;
  PrinterOptions options;
  options.output = "yaml";
  options.bind(call.flags);
  call.flags.boolean("raw", 0, raw)
      .boolean("minify", 0, only_current)
      .boolean("flatten", 0, flatten)
      .boolean("merge", 0, merge);
  MK_TRY(call.parse());
  if (!merge && call.globals.kubeconfig.empty())
    return usage_error("if merge==false a precise file must be specified");
  MK_ASSIGN(const auto files, read_kubeconfigs(call.globals));
  if (files.empty() && !call.globals.kubeconfig.empty()) return read_file(call.globals.kubeconfig).error();
  Json config = merged_kubeconfig(files, flatten);
  if (only_current) MK_TRY(minify(config, call.globals.context));
  for (const char* list : {"clusters", "users"}) {
    JsonArray entries = api::list(config, list);
    for (auto& entry : entries) {
      for (const auto& field : kConfigFields) {
        const std::string at = body_of(list) + "." + field.name;
        const std::string path(api::str(entry, at));
        if (flatten && field.kind == FieldKind::kFile && !path.empty())
          MK_TRY(set_file(entry, at, path, true));
      }
      if (!raw && !flatten) hide_values(entry);
    }
    if (!entries.empty()) api::set(config, list, std::move(entries));
  }
  MK_ASSIGN(auto printer, make_printer(options));
  if (printer) MK_TRY(printer->print(config, call.io.out));
  return 0;
}

}  // namespace mk::kubectl
