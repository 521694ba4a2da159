#include "admin.h"

#include <cstdio>
#include <cstdlib>

#include "mk/api/yaml_file.h"
#include "mk/base/files.h"
#include "mk/base/read_only.h"
#include "mk/base/strings.h"
#include "mk/client/connection.h"
#include "mk/client/https_client.h"
#include "mk/kubectl/kubectl.h"
#include "mk/rt/loop.h"

namespace mk::cmd {
namespace {

rt::Task<Result<api::Json>> ask(rt::Loop& loop, rt::Clock& clock, pki::Kubeconfig config, Question question) {
  if (!question.server.empty()) config.server = question.server;
  MK_CO_ASSIGN(net::ClientOptions options, client::connection_of(clock, config));
  options.request_timeout = std::chrono::seconds(question.patience_seconds);
  MK_CO_ASSIGN(auto http, net::make_http_client(loop, clock, std::move(options), own_data()));
  net::Request request(question.method, question.path);
  if (!question.body.empty())
    request.headers.set("Content-Type",
                        question.method == "PATCH" ? "application/merge-patch+json" : "application/json");
  request.body = std::move(question.body);
  MK_CO_ASSIGN(const std::string body, co_await client::body_of(*http, std::move(request)));
  co_return api::parse_json(body, own_data());
}

rt::Task<> ask_into(rt::Loop& loop, rt::Clock& clock, pki::Kubeconfig config, Question question,
                    Result<api::Json>& out) {
  out = co_await ask(loop, clock, std::move(config), std::move(question));
}

// KUBECONFIG may list several files, and kubectl merges those that exist.
bool lists_several_files() {
  const char* listed = std::getenv("KUBECONFIG");
  return std::ranges::count_if(split(listed == nullptr ? "" : listed, ':'),
                               [](std::string_view each) { return file_exists(std::string(each)); }) > 1;
}

std::string first_listed(std::string_view files) {
  std::string first;
  for (const auto part : split(files, ':')) {
    if (part.empty()) continue;
    if (file_exists(std::string(part))) return std::string(part);
    if (first.empty()) first = part;
  }
  return first;
}

std::string user_kubeconfig() {
  const char* home = std::getenv("HOME");
  return std::string(home == nullptr ? "" : home) + "/.kube/config";
}

std::string directory_of_file(const std::string& path) {
  const auto slash = path.rfind('/');
  return slash == std::string::npos ? "" : path.substr(0, slash);
}

Error explain_bad_kubeconfig(const std::string& text, const Error& error) {
  const auto parsed = api::parse_yaml_file(text);
  if (!parsed.ok()) return parsed.error();
  return parsed->is_null() ? Error(Reason::kInvalid, "the kubeconfig is empty") : error;
}

Error with_place(const Error& error, const std::string& place) {
  return Error(error.reason(),
               error.message() + "\n  (" + place +
                   "; --data-dir, --kubeconfig or the variable KUBECONFIG select another server)");
}

}  // namespace

AdminFlags::AdminFlags() {
  flags()
      .text("kubeconfig", kubeconfig_,
            "kubeconfig of the server to use (default: that of data-dir, then the variable KUBECONFIG, "
            "then /etc/mk/mk.yaml; on a machine without a node, then ~/.kube/config)")
      .text("context", context_, "context of the kubeconfig (default: its current one)");
}

bool AdminFlags::names_cluster() const {
  return !kubeconfig_.empty() || !context_.empty();
}

KubeconfigChoice AdminFlags::kubeconfig() const {
  if (!kubeconfig_.empty()) return {kubeconfig_, context_};
  if (flags().is_named("write-kubeconfig")) return {options().write_kubeconfig, context_};
  if (flags().is_named("data-dir")) return {options().paths().admin_kubeconfig(), context_};
  if (!context_.empty()) return {kubectl::default_kubeconfig(), context_};
  std::string file = lists_several_files() ? "" : default_file();
  if (!std::exchange(has_told_, true)) tell_choice(file);
  return {std::move(file)};
}

std::string AdminFlags::default_file() const {
  const char* listed = std::getenv("KUBECONFIG");
  if (std::string chosen = first_listed(listed == nullptr ? "" : listed); !chosen.empty()) return chosen;
  const std::string& written = options().write_kubeconfig;
  if (file_exists(written)) return written;
  if (!has_node() && file_exists(user_kubeconfig())) return user_kubeconfig();
  return is_on_read_only_file_system(written) ? options().paths().admin_kubeconfig() : written;
}

// A cluster has several addresses, but one CA.
void AdminFlags::tell_choice(const std::string& file) const {
  const std::string text = read_file(file).value_or("");
  const auto chosen =
      file.empty() ? read_kubeconfig({}) : pki::parse_kubeconfig(text, {}, directory_of_file(file));
  if (!chosen.ok()) return;
  const auto is_of_other_cluster = [&chosen](const std::string& other) {
    const auto config = pki::parse_kubeconfig(read_file(other).value_or(""), {}, directory_of_file(other));
    return config.ok() && config->ca_pem != chosen->ca_pem;
  };
  if (file.empty() || api::list(api::parse_yaml_file(text).value_or(api::Json()), "clusters").size() > 1 ||
      is_of_other_cluster(options().write_kubeconfig) || is_of_other_cluster(user_kubeconfig()))
    std::fprintf(stderr, "mk: using the cluster at %s (%s); --kubeconfig or --context selects another\n",
                 chosen->server.c_str(), KubeconfigChoice{file, chosen->name}.describe().c_str());
}

Result<pki::Kubeconfig> read_kubeconfig(const KubeconfigChoice& kubeconfig) {
  const std::string& file = kubeconfig.file;
  if (file.empty()) return kubectl::find_cluster("", kubeconfig.context);
  MK_TRY(kubectl::check_server_kubeconfig_readable(file));
  const auto text = read_file(file);
  if (!text.ok())
    return with_place(text.error(), "a server writes this file when it starts, readable only by root");
  auto config = pki::parse_kubeconfig(*text, kubeconfig.context, directory_of_file(file));
  // Only kubectl's reader runs credential plugins.
  if (!config.ok() || (config->token.empty() && config->client_key_pem.empty()))
    if (auto found = kubectl::find_cluster(file, kubeconfig.context); found.ok()) return found;
  if (!config.ok()) return explain_bad_kubeconfig(*text, config.error()).wrap(file);
  return config;
}

Result<api::Json> ask_with(pki::Kubeconfig config, Question question) {
  rt::Loop loop;
  const auto clock = rt::make_real_clock();
  Result<api::Json> out{api::Json()};
  rt::run_until_done(loop, ask_into(loop, *clock, std::move(config), std::move(question), out));
  return out;
}

Result<api::Json> ask_server(const KubeconfigChoice& kubeconfig, Question question) {
  MK_ASSIGN(pki::Kubeconfig config, read_kubeconfig(kubeconfig));
  if (question.server.empty()) question.server = kubeconfig.server;
  const std::string server = question.server.empty() ? config.server : question.server;
  auto out = ask_with(std::move(config), std::move(question));
  if (!out.ok()) return with_place(out.error(), "asked " + server + " by " + kubeconfig.describe());
  return out;
}

Result<std::vector<api::Object>> list_objects(const KubeconfigChoice& kubeconfig, std::string path) {
  MK_ASSIGN(const api::Json listed, ask_server(kubeconfig, Question{"GET", std::move(path)}));
  std::vector<api::Object> out;
  for (const api::Json& each : api::list(listed, "items")) out.emplace_back(each);
  return out;
}

int fail(const char* verb, const Error& error) {
  std::fprintf(stderr, "mk %s: %s\n", verb, error.message().c_str());
  return 1;
}

}  // namespace mk::cmd
