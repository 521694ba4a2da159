#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "commands/commands.h"
#include "commands/unsupported_flags.h"
#include "commands/write.h"
#include "mk/api/build_info.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::kubectl {

using api::Json;
using api::JsonObject;

Result<int> run_api_resources(Invocation& call) {
  bool no_headers = false;
  std::string namespaced, output, sort_by;
  std::vector<std::string> verbs, categories, groups;
  call.flags.boolean("no-headers", 0, no_headers)
      .array("api-group", 0, groups)
      .optional_text("namespaced", 0, namespaced, "true")
      .text("output", 'o', output)
      .list("verbs", 0, verbs)
      .ignored("cached", 0, false)
      .text("sort-by", 0, sort_by)
      .list("categories", 0, categories);
  MK_TRY(call.parse());
  if (!sort_by.empty() && sort_by != "name" && sort_by != "kind")
    return usage_error("--sort-by accepts only name or kind");
  if (!output.empty() && output != "name" && output != "wide")
    return usage_error("--output {} is not supported: use name or wide", output);
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const Discovery* discovery, session->discovery());
  TabWriter table;
  if (!no_headers && output.empty()) table.row({"NAME", "SHORTNAMES", "APIVERSION", "NAMESPACED", "KIND"});
  if (!no_headers && output == "wide")
    table.row({"NAME", "SHORTNAMES", "APIVERSION", "NAMESPACED", "KIND", "VERBS", "CATEGORIES"});
  std::vector<const api::ResourceInfo*> sorted;
  for (const auto& resource : discovery->resources()) sorted.push_back(&resource);
  const auto key = [&](const api::ResourceInfo* each) {
    return std::tie(sort_by == "name"   ? each->gvr.resource
                    : sort_by == "kind" ? each->kind
                                        : each->gvr.group,
                    each->gvr.resource);
  };
  std::stable_sort(sorted.begin(), sorted.end(),
                   [&](const auto* a, const auto* b) { return key(a) < key(b); });
  for (const auto* each : sorted) {
    const auto& resource = *each;
    if (!discovery->preferred(resource) || (!groups.empty() && resource.gvr.group != groups.back())) continue;
    if (!std::all_of(categories.begin(), categories.end(), [&](const std::string& category) {
          return std::ranges::count(resource.categories, category) > 0;
        }))
      continue;
    if (!namespaced.empty() && (namespaced == "true") != resource.namespaced) continue;
    if (!std::all_of(verbs.begin(), verbs.end(),
                     [&](const std::string& verb) { return resource.has_verb(verb); }))
      continue;
    if (output == "name") {
      call.io.out << resource.gvr.qualified() << "\n";
      continue;
    }
    std::vector<std::string> cells{resource.gvr.resource, join(resource.short_names, ","),
                                   resource.gvr.api_version(), resource.namespaced ? "true" : "false",
                                   resource.kind};
    if (output == "wide") {
      cells.push_back(join(resource.verbs, ","));
      cells.push_back(join(resource.categories, ","));
    }
    table.row(std::move(cells));
  }
  table.flush(call.io.out);
  return 0;
}

Result<int> run_api_versions(Invocation& call) {
  MK_TRY(call.parse());
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const Discovery* discovery, session->discovery());
  auto versions = discovery->versions();
  std::sort(versions.begin(), versions.end());
  for (const auto& version : versions) call.io.out << version << "\n";
  return 0;
}

Result<int> run_version(Invocation& call) {
  bool client_only = false;
  std::string output;
  call.flags.boolean("client", 0, client_only).text("output", 'o', output);
  MK_TRY(call.parse());
  Json versions(JsonObject{{"clientVersion", api::build_info()}});
  if (!client_only) {
    MK_ASSIGN(Session * session, call.connect());
    MK_ASSIGN(const Json server, session->get("/version"));
    versions.as_object()["serverVersion"] = server;
  }
  if (output == "json") {
    call.io.out << trim(api::to_pretty_json(versions)) << "\n";
  } else if (output == "yaml") {
    call.io.out << api::to_yaml(versions);
  } else if (!output.empty()) {
    return usage_error("--output must be 'yaml' or 'json'");
  } else {
    call.io.out << "Client Version: " << api::str(versions, "clientVersion.gitVersion") << "\n";
    if (!client_only)
      call.io.out << "Server Version: " << api::str(versions, "serverVersion.gitVersion") << "\n";
  }
  return 0;
}

Result<int> run_cluster_info(Invocation& call) {
  MK_TRY(call.parse());
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const Json services, session->get("/api/v1/namespaces/kube-system/services?labelSelector=" +
                                              url_encode("kubernetes.io/cluster-service=true")));
  const std::string url = "https://" + session->server();
  call.io.out << "Kubernetes control plane is running at " << url << "\n";
  for (const auto& service : api::list(services, "items")) {
    const auto name = api::str(service, "metadata.name");
    std::string port;
    const auto& ports = api::list(service, "spec.ports");
    if (!ports.empty()) port = std::string(":") + std::string(api::str(ports[0], "name"));
    call.io.out << fmt::format("{} is running at {}/api/v1/namespaces/kube-system/services/{}{}/proxy\n",
                               name == "kube-dns" ? "CoreDNS" : name, url, name, port);
  }
  call.io.out << "\nTo further debug and diagnose cluster problems, use 'kubectl cluster-info dump'.\n";
  return 0;
}

Result<int> run_kustomize_build(Invocation& call) {
  std::string output, restrictor;
  bool helm = false;
  call.flags.text("output", 'o', output)
      .text("load-restrictor", 0, restrictor)
      .boolean("enable-helm", 0, helm);
  MK_TRY(call.parse());
  if (call.words.size() > 1) return usage_error("specify one path to a kustomization directory");
  std::vector<std::string> options;
  if (!output.empty()) options.push_back("--output=" + output);
  if (!restrictor.empty()) options.push_back("--load-restrictor=" + restrictor);
  if (helm) options.emplace_back("--enable-helm");
  MK_ASSIGN(const std::string text, run_kustomize(call.words.empty() ? "." : call.words[0], options));
  call.io.out << text;
  return 0;
}

Result<int> run_options(Invocation& call) {
  const std::map<std::string_view, std::string_view> descriptions{
      {"kubeconfig", "Path to the kubeconfig file to use for CLI requests."},
      {"context", "The name of the kubeconfig context to use."},
      {"namespace", "If present, the namespace scope for this CLI request."},
      {"server", "The address and port of the Kubernetes API server."},
      {"token", "Bearer token for authentication to the API server."},
      {"as", "Username to impersonate for the operation."},
      {"as-group",
       "Group to impersonate for the operation, this flag can be repeated to specify multiple groups."},
      {"as-user-extra",
       "Extra field to impersonate for the operation, as key=value. This flag can be repeated."},
      {"as-uid", "UID to impersonate for the operation."},
      {"certificate-authority", "Path to a cert file for the certificate authority."},
      {"client-certificate", "Path to a client certificate file for TLS."},
      {"client-key", "Path to a client key file for TLS."},
      {"tls-server-name", "Server name to use for server certificate validation."},
      {"request-timeout",
       "The length of time to wait before giving up on a single server request (1s, 2m, 3h); 0 waits on."},
      {"insecure-skip-tls-verify", "If true, the server's certificate will not be checked for validity."},
      {"warnings-as-errors",
       "Treat warnings received from the server as errors and exit with a non-zero exit code."},
      {"v", "The level of the log: 6 shows each request, and 7 and 8 add the headers."},
      {"cluster", "The name of the kubeconfig cluster to use."},
      {"user", "The name of the kubeconfig user to use."}};
  auto flags = call.flags.shown();
  std::erase_if(flags, [](const auto& flag) { return flag.support != FlagSupport::kImplemented; });
  MK_TRY(call.parse());
  call.io.out << "The following options can be passed to any command:\n";
  for (const auto& flag : flags)
    call.io.out << (flag.shorthand != 0 ? fmt::format("\n    -{}, ", flag.shorthand) : "\n    ") << "--"
                << flag.name << (flag.takes_value ? "=''" : "=false") << ":\n\t" << descriptions.at(flag.name)
                << "\n";
  print_unsupported_flags(call.flags.shown(), call.io.out);
  return 0;
}

namespace {

// All that one may do in a namespace.
Result<int> list_access(Invocation& call, bool no_headers) {
  MK_ASSIGN(Session * session, call.connect());
  Json review(JsonObject{{"apiVersion", "authorization.k8s.io/v1"}, {"kind", "SelfSubjectRulesReview"}});
  api::set(review, "spec.namespace", api::text(session->ns()));
  MK_ASSIGN(const Json answer,
            session->send("POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", review));
  if (const std::string why(api::str(answer, "status.evaluationError")); !why.empty())
    call.io.err << "Warning: the list may be incomplete: " << why << "\n";
  const auto all = [](const std::vector<std::string>& words) { return "[" + join(words, " ") + "]"; };
  std::map<std::vector<std::string>, std::vector<std::string>> verbs;  // of group, resource and names
  for (const auto& rule : api::list(answer, "status.resourceRules"))
    for (const auto& group : api::strings(rule, "apiGroups"))
      for (const auto& resource : api::strings(rule, "resources")) {
        auto& known = verbs[{group, resource, all(api::strings(rule, "resourceNames"))}];
        for (auto& verb : api::strings(rule, "verbs"))
          if (std::find(known.begin(), known.end(), verb) == known.end()) known.push_back(std::move(verb));
      }
  // Resources have one line each; of URLs there is one for each rule and verb, as kubectl has it.
  std::vector<std::vector<std::string>> rows;
  for (const auto& [what, may] : verbs) rows.push_back({all(may), what[0], what[1], what[2], "[]"});
  for (const auto& rule : api::list(answer, "status.nonResourceRules"))
    for (const auto& url : api::strings(rule, "nonResourceURLs"))
      for (const auto& verb : api::strings(rule, "verbs"))
        rows.push_back({all({verb}), "", "", "[]", all({url})});
  std::sort(rows.begin(), rows.end());
  TabWriter table;
  if (!no_headers) table.row({"Resources", "Non-Resource URLs", "Resource Names", "Verbs"});
  for (const auto& row : rows)
    table.row({row[1].empty() ? row[2] : row[2] + "." + row[1], row[4], row[3], row[0]});
  table.flush(call.io.out);
  return 0;
}

}  // namespace

Result<int> run_auth_can_i(Invocation& call) {
  bool quiet = false, all_namespaces = false, list = false, no_headers = false;
  std::string subresource;
  call.flags.boolean("quiet", 'q', quiet)
      .boolean("all-namespaces", 'A', all_namespaces)
      .text("subresource", 0, subresource)
      .boolean("list", 0, list)
      .boolean("no-headers", 0, no_headers);
  MK_TRY(call.parse());
  if (list && !call.words.empty()) return usage_error("list option must be specified with no arguments");
  if (list && (quiet || all_namespaces || !subresource.empty()))
    return usage_error(
        "list option can't be specified with neither quiet, all-namespaces nor subresource options");
  if (list) return list_access(call, no_headers);
  if (call.words.size() < 2 || call.words.size() > 3)
    return usage_error(
        "you must specify two arguments: verb resource or verb resource/resourceName.\nSee 'kubectl auth "
        "can-i -h' for help and examples.");
  MK_ASSIGN(Session * session, call.connect());
  Json review(JsonObject{{"apiVersion", "authorization.k8s.io/v1"}, {"kind", "SelfSubjectAccessReview"}});
  const std::string& what = call.words[1];
  if (what[0] == '/') {
    api::set(review, "spec.nonResourceAttributes",
             JsonObject{{"path", api::text(what)}, {"verb", api::text(call.words[0])}});
  } else {
    const auto slash = what.find('/');
    std::string type = what.substr(0, slash), group;
    MK_ASSIGN(const Discovery* discovery, session->discovery());
    const auto* known = discovery->find(type);
    if (known == nullptr && type != "*")
      call.io.err << fmt::format("Warning: the server doesn't have a resource type '{}'\n\n", type);
    if (known) group = known->gvr.group, type = known->gvr.resource;
    JsonObject attributes{
        {"verb", api::text(call.words[0])}, {"group", api::text(group)}, {"resource", api::text(type)}};
    if (slash != std::string::npos)
      attributes["name"] = api::text(what.substr(slash + 1));
    else if (call.words.size() == 3)
      attributes["name"] = api::text(call.words[2]);
    if (!subresource.empty()) attributes["subresource"] = api::text(subresource);
    if (!all_namespaces && (known == nullptr || known->namespaced))
      attributes["namespace"] = api::text(session->ns());
    api::set(review, "spec.resourceAttributes", std::move(attributes));
  }
  MK_ASSIGN(const Json answer,
            session->send("POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review));
  const bool allowed = api::flag(answer, "status.allowed");
  const auto reason = api::str(answer, "status.reason");
  if (!quiet)
    call.io.out << (allowed ? "yes" : reason.empty() ? "no" : fmt::format("no - {}", reason)) << "\n";
  return allowed ? 0 : 1;
}

Result<int> run_auth_whoami(Invocation& call) {
  PrinterOptions options;
  options.bind(call.flags);
  MK_TRY(call.parse());
  MK_ASSIGN(const auto printer, make_printer(options));
  MK_ASSIGN(Session * session, call.connect());
  const Json review(JsonObject{{"apiVersion", "authentication.k8s.io/v1"}, {"kind", "SelfSubjectReview"}});
  MK_ASSIGN(const Json answer,
            session->send("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", review));
  if (printer) {
    MK_TRY(printer->print(answer, call.io.out));
    return 0;
  }
  TabWriter table;
  table.row({"ATTRIBUTE", "VALUE"});
  table.row({"Username", std::string(api::str(answer, "status.userInfo.username"))});
  if (const std::string uid(api::str(answer, "status.userInfo.uid")); !uid.empty()) table.row({"UID", uid});
  std::vector<std::string> groups;
  for (const auto& group : api::list(answer, "status.userInfo.groups")) groups.push_back(plain_text(group));
  table.row({"Groups", "[" + join(groups, " ") + "]"});
  for (const auto& extra : api::object(answer, "status.userInfo.extra")) {
    std::vector<std::string> values;
    if (extra.value().is_array())
      for (const auto& value : extra.value().get_array()) values.push_back(plain_text(value));
    table.row({"Extra: " + std::string(extra.key()), "[" + join(values, " ") + "]"});
  }
  table.flush(call.io.out);
  return 0;
}

}  // namespace mk::kubectl
