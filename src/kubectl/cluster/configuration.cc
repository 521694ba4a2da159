#include <unistd.h>
#include <algorithm>

#include <cerrno>
#include <cstdlib>

#include "cluster/kubeconfig.h"
#include "mk/api/yaml_file.h"
#include "mk/base/files.h"
#include "mk/base/read_only.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/user_directories.h"
#include "mk/kubectl/kubectl.h"
#include "mk/rt/process.h"

namespace mk::kubectl {

using api::Json;

namespace {

constexpr const char* kAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount";
constexpr const char* kServerConfig = "/etc/mk/mk.yaml";
constexpr const char* kConfigInDataDirectory = "/var/lib/mk/server/admin.yaml";

std::string environment(const char* name) {
  const char* value = std::getenv(name);
  return value ? value : "";
}

// What a process in a pod finds: its service account's files and the API's address in the environment.
std::optional<pki::Kubeconfig> pod_configuration() {
  std::string host = environment("KUBERNETES_SERVICE_HOST");
  const std::string port = environment("KUBERNETES_SERVICE_PORT");
  const std::string dir = kAccountDir;
  auto token = read_file(dir + "/token");
  if (host.empty() || port.empty() || !token.ok()) return std::nullopt;
  if (host.find(':') != std::string::npos) host = "[" + host + "]";
  pki::Kubeconfig out;
  out.server = "https://" + host + ":" + port;
  out.token = trim(*token);
  out.ca_pem = read_file(dir + "/ca.crt").value_or("");
  out.ns = trim(read_file(dir + "/namespace").value_or(""));
  return out;
}

Result<void> override_fields(const Globals& globals, pki::Kubeconfig& config) {
  if (!globals.server.empty()) config.server = globals.server;
  if (!globals.token.empty()) config.token = globals.token;
  if (!globals.tls_server_name.empty()) config.tls_server_name = globals.tls_server_name;
  if (globals.insecure) config.insecure = true;
  if (!globals.as.empty()) config.as.user = globals.as;
  if (!globals.as_uid.empty()) config.as.uid = globals.as_uid;
  if (!globals.as_groups.empty()) config.as.groups = globals.as_groups;
  if (!globals.as_extra.empty()) config.as.extra.clear();
  for (const auto& pair : globals.as_extra) {
    const auto equals = pair.find('=');
    if (equals == 0 || equals == std::string::npos)
      return Error(Reason::kInvalid, "--as-user-extra takes key=value, not " + pair);
    config.as.extra[pair.substr(0, equals)].push_back(pair.substr(equals + 1));
  }
  const auto read_into = [](const std::string& path, std::string& target) -> Result<void> {
    if (path.empty()) return ok();
    MK_ASSIGN(target, read_file(path));
    return ok();
  };
  MK_TRY(read_into(globals.ca_file, config.ca_pem));
  MK_TRY(read_into(globals.client_certificate, config.client_certificate_pem));
  return read_into(globals.client_key, config.client_key_pem);
}

}  // namespace

Result<void> check_server_kubeconfig_readable(const std::string& path) {
  if (sys::access(path, R_OK) == 0 || errno != EACCES) return ok();
  return Error(
      Reason::kInternalError,
      "open " + path +
          ": Permission denied. Use sudo, or copy the file for this user: `mkdir -p ~/.kube && "
          "(umask 077; sudo cat " +
          path +
          " > ~/.kube/config)`, and set KUBECONFIG to the copy. The server's --write-kubeconfig-group with "
          "--write-kubeconfig-mode 640 opens it to a group");
}

std::vector<std::string> kubeconfig_paths(const Globals& globals) {
  if (!globals.kubeconfig.empty()) return {globals.kubeconfig};
  std::vector<std::string> out;
  const std::string listed = environment("KUBECONFIG");
  for (const auto part : split(listed, ':'))
    if (!part.empty() && std::find(out.begin(), out.end(), part) == out.end()) out.emplace_back(part);
  if (!out.empty()) return out;
  const std::string own = environment("HOME") + "/.kube/config";
  if (file_exists(own) || pod_configuration()) return {own};
  if (const std::string user = user_config_directory(); !user.empty() && file_exists(user + "/mk.yaml"))
    return {user + "/mk.yaml"};
  if (file_exists(kServerConfig)) return {kServerConfig};
  if (is_on_read_only_file_system(kServerConfig) && file_exists(kConfigInDataDirectory))
    return {kConfigInDataDirectory};
  return {own};
}

Result<std::vector<KubeconfigFile>> read_kubeconfigs(const Globals& globals) {
  std::vector<KubeconfigFile> out;
  for (const auto& path : kubeconfig_paths(globals)) {
    if (path == kServerConfig) MK_TRY(check_server_kubeconfig_readable(path));
    const auto text = read_file(path);
    if (!text.ok() && text.error().is(Reason::kNotFound)) continue;
    if (!text.ok()) return text.error();
    auto content = api::parse_yaml_file(*text);
    if (!content.ok()) return std::move(content).error().wrap("error loading config file \"" + path + "\"");
    if (content->is_null()) *content = api::JsonObject();
    if (!content->is_object())
      return Error(Reason::kInvalid, "error loading config file \"" + path + "\": the file is not a mapping");
    if (const auto version = api::str(*content, "apiVersion"); !version.empty() && version != "v1")
      return Error(Reason::kInvalid, "error loading config file \"" + path + "\": its apiVersion is " +
                                         std::string(version) + ", not v1");
    out.push_back({path, std::move(*content)});
  }
  return out;
}

Json* named_entry(Json& config, std::string_view list, std::string_view name) {
  Json* entries = config.is_object() ? config.get_object().if_contains(list) : nullptr;
  if (entries == nullptr || !entries->is_array()) return nullptr;
  for (auto& entry : entries->get_array())
    if (api::str(entry, "name") == name) return &entry;
  return nullptr;
}

namespace {

// Paths in a kubeconfig start at its folder.
void make_absolute(Json& entry, const std::string& body, const std::string& file) {
  const auto slash = file.rfind('/');
  if (slash == std::string::npos) return;
  for (const char* field : {"certificate-authority", "client-certificate", "client-key", "tokenFile"}) {
    const std::string at = body + "." + field;
    const std::string path(api::str(entry, at));
    if (!path.empty() && path[0] != '/') api::set(entry, at, api::text(file.substr(0, slash + 1) + path));
  }
}

}  // namespace

Json merged_kubeconfig(const std::vector<KubeconfigFile>& files, bool absolute_paths) {
  Json out(api::JsonObject{{"apiVersion", "v1"},
                           {"clusters", nullptr},
                           {"contexts", nullptr},
                           {"current-context", ""},
                           {"kind", "Config"},
                           {"users", nullptr}});
  for (const auto& file : files) {
    for (const auto& field : file.content.get_object()) {
      const std::string key(field.key());
      Json& target = out.get_object()[key];
      if (!field.value().is_array()) {
        if (target.is_null() || target == Json("")) target = field.value();
        continue;
      }
      for (Json entry : field.value().get_array()) {
        if (named_entry(out, key, api::str(entry, "name")) != nullptr) continue;
        if (absolute_paths) make_absolute(entry, key.substr(0, key.size() - 1), file.path);
        if (!target.is_array()) target = api::JsonArray();
        target.get_array().push_back(std::move(entry));
      }
    }
  }
  return out;
}

namespace {

// --cluster and --user stand for what the context says.
void override_context(const Globals& globals, Json& config) {
  const std::string current(globals.context.empty() ? api::str(config, "current-context") : globals.context);
  Json* context = named_entry(config, "contexts", current);
  if (context == nullptr) return;
  if (!globals.cluster.empty()) api::set(*context, "context.cluster", api::text(globals.cluster));
  if (!globals.user.empty()) api::set(*context, "context.user", api::text(globals.user));
}

// The user of the context; null where there is none.
Json user_of(const Globals& globals, Json& config) {
  const std::string current(globals.context.empty() ? api::str(config, "current-context") : globals.context);
  const Json* context = named_entry(config, "contexts", current);
  const Json* user =
      context == nullptr ? nullptr : named_entry(config, "users", api::str(*context, "context.user"));
  return user == nullptr ? Json() : *user;
}

// Runs the program that a user's `exec` names and takes the credentials that it prints (an ExecCredential).
Result<void> ask_credential_plugin(const Json& plugin, pki::Kubeconfig& config) {
  rt::Command command({std::string(api::str(plugin, "command"))});
  for (auto& word : api::strings(plugin, "args")) command.argv.push_back(std::move(word));
  const Json question(api::JsonObject{{"apiVersion", api::text(api::str(plugin, "apiVersion"))},
                                      {"kind", "ExecCredential"},
                                      {"spec", api::JsonObject{{"interactive", false}}}});
  std::vector<std::string> variables = {"KUBERNETES_EXEC_INFO=" + api::to_json(question)};
  for (const auto& variable : api::list(plugin, "env"))
    variables.push_back(std::string(api::str(variable, "name")) + "=" +
                        std::string(api::str(variable, "value")));
  command.env = rt::environment_with(variables);
  MK_ASSIGN(const rt::ProcessResult done, rt::run_process_blocking(command));
  if (!done.success())
    return Error(Reason::kUnauthorized, "getting credentials: exec: executable " + command.argv[0] +
                                            " failed with exit code " + std::to_string(done.exit_code) +
                                            "\n" + std::string(trim(done.err)));
  auto answer = api::parse_json(done.out, {limits::kPluginOutput, ""});
  if (!answer.ok()) return std::move(answer).error().wrap("getting credentials: decoding stdout");
  config.token = api::str(*answer, "status.token");
  config.client_certificate_pem = api::str(*answer, "status.clientCertificateData");
  config.client_key_pem = api::str(*answer, "status.clientKeyData");
  return ok();
}

}  // namespace

Result<pki::Kubeconfig> load_configuration(const Globals& globals) {
  MK_ASSIGN(const auto files, read_kubeconfigs(globals));
  if (files.empty() && !globals.kubeconfig.empty())
    return Error(Reason::kNotFound, "stat " + globals.kubeconfig + ": no such file or directory");
  pki::Kubeconfig config;
  const bool says_nothing = std::all_of(files.begin(), files.end(),
                                        [](const auto& file) { return file.content.get_object().empty(); });
  if (!says_nothing) {
    Json merged = merged_kubeconfig(files, true);
    override_context(globals, merged);
    // --server alone needs no context: the file may lack one.
    auto parsed = pki::parse_kubeconfig(api::to_json(merged), globals.context);
    if (parsed.ok()) {
      config = std::move(*parsed);
      const Json user = user_of(globals, merged);
      const Json* plugin = api::find(user, "user.exec");
      const bool has_credentials = !config.token.empty() || !config.client_key_pem.empty() ||
                                   !globals.token.empty() || !globals.client_key.empty();
      if (plugin != nullptr && !has_credentials) MK_TRY(ask_credential_plugin(*plugin, config));
    } else if (globals.server.empty() || !globals.context.empty()) {
      return std::move(parsed).error();
    }
  } else if (!globals.context.empty()) {
    return Error(Reason::kInvalid, "context was not found for specified context: " + globals.context);
  } else if (auto pod = pod_configuration()) {
    config = std::move(*pod);
  }
  MK_TRY(override_fields(globals, config));
  return config;
}

std::string explain_missing_server(const Globals& globals) {
  std::string out;
  for (const std::string& path : kubeconfig_paths(globals))
    out += "the kubeconfig " + path + (file_exists(path) ? " is empty; " : " does not exist; ");
  return out + "a server writes " + kServerConfig +
         ", and --kubeconfig or the variable KUBECONFIG selects a file";
}

Result<pki::Kubeconfig> find_cluster(const std::string& kubeconfig, const std::string& context) {
  Globals globals;
  globals.kubeconfig = kubeconfig;
  globals.context = context;
  MK_ASSIGN(pki::Kubeconfig config, load_configuration(globals));
  if (config.server.empty()) return Error(Reason::kNotFound, explain_missing_server(globals));
  return config;
}

std::string default_kubeconfig() {
  const auto paths = kubeconfig_paths(Globals());
  return paths.size() == 1 && file_exists(paths.front()) ? paths.front() : "";
}

}  // namespace mk::kubectl
