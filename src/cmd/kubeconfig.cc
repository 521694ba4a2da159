#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <set>

#include "admin.h"
#include "credential_limits.h"
#include "json_output.h"
#include "mk/api/duration.h"
#include "mk/api/validation.h"
#include "mk/base/c_string.h"
#include "mk/base/ids.h"
#include "mk/base/ip.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys_error.h"
#include "mk/base/terminal_text.h"
#include "mk/cmd/verbs.h"
#include "mk/rt/clock.h"
#include "usage.h"

// `mk kubeconfig`: the credentials of people. Each is a service account of kube-system with one role.
// Its token is bound to a Secret, whose deletion the servers repeat after a restore.
namespace mk::cmd {
namespace {

constexpr const char* kCredentialPrefix = "mk-kubeconfig-";
constexpr const char* kCredentialLabel = "mk.io/kubeconfig";
constexpr const char* kSystemObjects = "/api/v1/namespaces/kube-system/";
constexpr const char* kRbac = "/apis/rbac.authorization.k8s.io/v1/";

struct CredentialFlags {
  std::string name, ttl = "365d", address;
  RoleGrant grant;
};

enum class CredentialForm { kKubeconfig, kToken };

Result<api::Json> post_object(const KubeconfigChoice& kubeconfig, std::string path,
                              const api::JsonObject& object) {
  return ask_server(kubeconfig, Question{"POST", std::move(path), api::to_json(object)});
}

Result<void> delete_if_present(const KubeconfigChoice& kubeconfig, std::string path) {
  const auto deleted = ask_server(kubeconfig, Question{"DELETE", std::move(path)});
  return deleted.ok() || deleted.error().is(Reason::kNotFound) ? ok() : deleted.error();
}

std::string bindings_path(std::string_view ns) {
  return kRbac +
         (ns.empty() ? "clusterrolebindings" : fmt::format("namespaces/{}/rolebindings", url_encode(ns)));
}

// A binding that a restore has left, or that was added by hand, would give a new credential of that name its
// role.
Result<void> delete_bindings(const KubeconfigChoice& kubeconfig, const std::string& name,
                             bool refuses_others) {
  const auto is_account = [account = kCredentialPrefix + name](const api::Json& subject) {
    return api::str(subject, "name") == account && api::str(subject, "namespace") == "kube-system";
  };
  for (const char* resource : {"clusterrolebindings", "rolebindings"}) {
    MK_ASSIGN(const api::Json found, ask_server(kubeconfig, Question{"GET", std::string(kRbac) + resource}));
    for (const api::Json& each : api::list(found, "items")) {
      const api::Object binding(each);
      if (binding.label(kCredentialLabel) == name)
        MK_TRY(delete_if_present(kubeconfig, bindings_path(binding.ns()) + "/" + url_encode(binding.name())));
      else if (refuses_others && std::ranges::any_of(api::list(each, "subjects"), is_account))
        return Error(
            Reason::kConflict,
            fmt::format(
                "the binding {} gives the name {} a further role; delete it, or choose another --name",
                binding.key().str(), name));
    }
  }
  return ok();
}

// The Secret goes first, because that revokes the token. A credential that revokes itself may then do no
// more.
Result<void> revoke_credential(const KubeconfigChoice& kubeconfig, const std::string& name) {
  const std::string object = kCredentialPrefix + url_encode(name);
  const auto deleted = ask_server(kubeconfig, Question{"DELETE", kSystemObjects + ("secrets/" + object)});
  if (!deleted.ok() && deleted.error().is(Reason::kNotFound))
    return Error(Reason::kNotFound, "there is no credential " + name + "; `mk kubeconfig list` shows them");
  MK_TRY(deleted);
  const auto unbound = delete_bindings(kubeconfig, name, false);
  return unbound.ok() || unbound.error().is(Reason::kUnauthorized) ? ok() : unbound;
}

std::string default_credential_name() {
  constexpr std::size_t kUserMax = 24;
  const char* user = std::getenv("SUDO_USER");
  const std::string out = to_lower(user == nullptr ? "" : user).substr(0, kUserMax) + "-" + random_token(5);
  return api::check_dns1123_label(out).empty() ? out : "admin-" + random_token(5);
}

bool is_loopback_url(const std::string& url) {
  const std::string host = net::parse_url(url).value_or(net::Url()).host;
  return host == "localhost" || host == "::1" || host.starts_with("127.");
}

// Returns the kubeconfig without its token. The address is tested against the server's certificate.
Result<pki::Kubeconfig> describe_cluster(const KubeconfigChoice& kubeconfig, const CredentialFlags& wanted) {
  MK_ASSIGN(pki::Kubeconfig own, read_kubeconfig(kubeconfig));
  const auto site = ask_server(kubeconfig, Question{"GET", kSitePath});
  if (!site.ok() && site.error().is(Reason::kNotFound))
    return Error(Reason::kNotFound, "the server runs an earlier release of mk; restart or upgrade it");
  MK_TRY(site);
  if (own.ca_pem.empty()) return Error(Reason::kInvalid, kubeconfig.describe() + " has no CA of the cluster");
  pki::Kubeconfig out;
  out.name = api::str(*site, "name");
  out.ca_pem = own.ca_pem;
  if (!wanted.grant.namespaces.empty()) out.ns = wanted.grant.namespaces.front();
  out.server = is_loopback_url(own.server) ? std::string(api::str(*site, "url")) : own.server;
  if (wanted.address.starts_with("https://")) {
    out.server = wanted.address;
  } else if (!wanted.address.empty()) {
    const bool has_port = !IpAddress::parse(wanted.address) && wanted.address.find(':') != std::string::npos;
    MK_ASSIGN(const net::Url usual, net::parse_url(out.server));
    out.server = "https://" + (has_port ? wanted.address : endpoint_text(wanted.address, usual.port));
  }
  MK_ASSIGN(const net::Url url, net::parse_url(out.server));
  own.tls_server_name = url.host;
  if (const auto tested = ask_with(own, Question{"GET", kSitePath}); !tested.ok())
    return Error(Reason::kInvalid,
                 fmt::format("the server's certificate does not cover {0}; start the servers with "
                             "--tls-san {0}, or choose another --address ({1})",
                             url.host, tested.error().message()));
  return out;
}

// Returns the token, and records its expiry in the Secret. The server may shorten its lifetime.
Result<api::Json> issue_token(const KubeconfigChoice& kubeconfig, const CredentialFlags& wanted,
                              const api::Json& secret, std::int64_t seconds) {
  const std::string object = kCredentialPrefix + wanted.name;
  const api::JsonObject bound{{"apiVersion", "v1"},
                              {"kind", "Secret"},
                              {"name", object},
                              {"uid", api::text(api::str(secret, "metadata.uid"))}};
  api::JsonObject metadata{{"name", object}, {"labels", api::JsonObject{{kCredentialLabel, wanted.name}}}};
  MK_TRY(delete_bindings(kubeconfig, wanted.name, true));
  MK_TRY(delete_if_present(kubeconfig, kSystemObjects + ("serviceaccounts/" + object)));
  const api::JsonObject account{{"kind", "ServiceAccount"}, {"namespace", "kube-system"}, {"name", object}};
  const auto& namespaces = wanted.grant.namespaces;
  for (const std::string& ns : namespaces.empty() ? std::vector<std::string>{""} : namespaces)
    MK_TRY(post_object(kubeconfig, bindings_path(ns),
                       {{"metadata", metadata},
                        {"roleRef", api::JsonObject{{"apiGroup", "rbac.authorization.k8s.io"},
                                                    {"kind", "ClusterRole"},
                                                    {"name", wanted.grant.role}}},
                        {"subjects", api::JsonArray(1, account)}}));
  metadata["ownerReferences"] = api::JsonArray(1, bound);
  MK_TRY(post_object(kubeconfig, std::string(kSystemObjects) + "serviceaccounts", {{"metadata", metadata}}));
  MK_ASSIGN(
      const api::Json request,
      post_object(kubeconfig, kSystemObjects + ("serviceaccounts/" + object + "/token"),
                  {{"spec", api::JsonObject{{"expirationSeconds", seconds}, {"boundObjectRef", bound}}}}));
  api::Json expiry = api::JsonObject();
  api::set(expiry, "stringData.expires", api::text(api::str(request, "status.expirationTimestamp")));
  MK_TRY(ask_server(kubeconfig,
                    Question{"PATCH", kSystemObjects + ("secrets/" + object), api::to_json(expiry)}));
  return api::Json(api::object(request, "status"));
}

// The shell has created the file of a redirection with the user's umask.
Result<void> print_private(const std::string& text) {
  struct stat info {};
  if (::fstat(STDOUT_FILENO, &info) == 0 && S_ISREG(info.st_mode))
    ::fchmod(STDOUT_FILENO, info.st_mode & 0700);
  if (std::fputs(c_string(text), stdout) < 0 || std::fflush(stdout) != 0)
    return sys_error("write", "the standard output");
  return ok();
}

// A step names the cluster, because kubectl may choose another one than this command has.
std::string describe_escapes(const KubeconfigChoice& kubeconfig, const std::vector<Escape>& escapes) {
  const AdviceReader reader{kubeconfig.file.empty() ? "" : real_path(kubeconfig.file), kubeconfig.context};
  std::string out;
  for (const Escape& each : escapes) {
    out += fmt::format("\n  {}.\n  {}{}", each.how, each.remedy, each.step ? ":" : ".");
    if (each.step) out += "\n    " + render(Advice::next_step(*each.step), reader).command;
  }
  return terminal_text(out);
}

Result<void> check_grant(const KubeconfigChoice& kubeconfig, const RoleGrant& grant) {
  if (grant.is_unlimited()) return ok();
  MK_ASSIGN(const AccessPolicy policy, read_access_policy(kubeconfig));
  if (std::ranges::count(policy.cluster_roles, grant.role, &api::Object::name) == 0)
    return Error(Reason::kNotFound, "there is no ClusterRole " + grant.role +
                                        "; the usual ones are cluster-admin, admin, edit and view");
  MK_ASSIGN(const auto escapes, find_escapes(kubeconfig, policy, grant));
  if (escapes.empty()) return ok();
  return Error(Reason::kForbidden, fmt::format("the role {} would not limit this credential:{}", grant.role,
                                               describe_escapes(kubeconfig, escapes)));
}

Result<void> create_credential(const KubeconfigChoice& kubeconfig, const CredentialFlags& wanted,
                               std::int64_t seconds, CredentialForm form) {
  MK_ASSIGN(pki::Kubeconfig out, describe_cluster(kubeconfig, wanted));
  MK_TRY(check_grant(kubeconfig, wanted.grant));
  const std::string namespaces = join(wanted.grant.namespaces, ",");
  const auto secret = post_object(
      kubeconfig, std::string(kSystemObjects) + "secrets",
      {{"metadata", api::JsonObject{{"name", kCredentialPrefix + wanted.name},
                                    {"labels", api::JsonObject{{kCredentialLabel, wanted.name}}}}},
       {"stringData", api::JsonObject{{"role", wanted.grant.role},
                                      {"namespace", namespaces},
                                      {"trusted", join(wanted.grant.trusted, ",")}}}});
  if (!secret.ok() && secret.error().is(Reason::kAlreadyExists))
    return Error(
        Reason::kAlreadyExists,
        fmt::format("the credential {0} exists; choose another --name, or run `mk kubeconfig revoke {0}`",
                    wanted.name));
  MK_TRY(secret);
  const auto token = issue_token(kubeconfig, wanted, *secret, seconds);
  if (token.ok()) out.token = api::str(*token, "token");
  const std::string text = form == CredentialForm::kToken ? out.token + "\n" : pki::write_kubeconfig(out);
  if (auto printed = token.ok() ? print_private(text) : token.error(); !printed.ok()) {
    (void)revoke_credential(kubeconfig,
                            wanted.name);  // The user has no token, and the first error says more.
    return printed;
  }
  fmt::print(stderr,
             "The credential {0} has the role {1}{2} at {3} until {4}. `mk kubeconfig revoke {0}` ends it.\n",
             wanted.name, wanted.grant.role, namespaces.empty() ? "" : " in namespace " + namespaces,
             out.server, terminal_text(api::str(*token, "expirationTimestamp")));
  if (is_loopback_url(out.server))
    fmt::print(stderr, "warning: other machines cannot reach that address; --address names another\n");
  return ok();
}

std::vector<std::string> stored_words(std::string_view text) {
  std::vector<std::string> out;
  for (const std::string_view word : split(text, ','))
    if (!word.empty()) out.emplace_back(word);
  return out;
}

// The cluster may have changed since the credential was issued.
void warn_if_unlimited(const KubeconfigChoice& kubeconfig, const AccessPolicy& policy,
                       const std::string& name, const RoleGrant& grant) {
  const auto escapes = find_escapes(kubeconfig, policy, grant);
  if (escapes.ok() && !escapes->empty())
    fmt::print(stderr, "warning: the credential {} reaches more than it was given:{}\n", name,
               describe_escapes(kubeconfig, *escapes));
  else if (!escapes.ok() && !escapes.error().is(Reason::kNotFound))
    fmt::print(stderr, "warning: cannot check the limits of {}: {}\n", name, escapes.error().message());
}

Result<void> list_credentials(const KubeconfigChoice& kubeconfig, bool is_json) {
  MK_ASSIGN(const api::Json found,
            ask_server(kubeconfig, Question{"GET", fmt::format("{}secrets?labelSelector={}", kSystemObjects,
                                                               kCredentialLabel)}));
  static constexpr char kRow[] = "{:<24} {:<16} {:<16} {}{}\n";
  if (!is_json) fmt::print(kRow, "NAME", "ROLE", "NAMESPACE", "EXPIRES", "");
  const std::string now = rt::format_time(rt::make_real_clock()->now());
  api::JsonArray items;
  std::vector<std::pair<std::string, RoleGrant>> valid;
  for (const api::Json& secret : api::list(found, "items")) {
    const auto value = [&secret](const std::string& key) {
      return terminal_text(base64_decode(api::str(secret, "data." + key)).value_or(""));
    };
    const std::string name(api::Object(secret).label(kCredentialLabel)), ns = value("namespace"),
                                                                         expires = value("expires");
    if (expires >= now)
      valid.push_back({name, {value("role"), stored_words(ns), stored_words(value("trusted"))}});
    items.push_back(
        api::JsonObject{{"name", name}, {"role", value("role")}, {"namespace", ns}, {"expires", expires}});
    if (!is_json)
      fmt::print(kRow, name, value("role"), ns.empty() ? "(all)" : ns, expires,
                 expires < now ? " (expired)" : "");
  }
  if (is_json) print_json_items(std::move(items));
  std::fflush(stdout);
  MK_ASSIGN(const AccessPolicy policy, read_access_policy(kubeconfig));
  for (const auto& [name, grant] : valid) warn_if_unlimited(kubeconfig, policy, name, grant);
  return ok();
}

Result<void> revoke_credentials(const KubeconfigChoice& kubeconfig, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    MK_TRY(revoke_credential(kubeconfig, name));
    fmt::print("revoked {}\n", name);
  }
  return ok();
}

}  // namespace

int kubeconfigs(std::vector<std::string> arguments) {
  constexpr std::int64_t kShortestSeconds = 600;
  constexpr std::size_t kNameMax = 48;
  AdminFlags flags;
  CredentialFlags wanted;
  RoleGrant& grant = wanted.grant;
  flags.flags()
      .text("name", wanted.name, "name of the credential (default: the user's, with a random suffix)")
      .text("role", grant.role,
            "ClusterRole of the credential, such as edit or view (default: cluster-admin, or admin with "
            "--namespace)")
      .list("namespace", grant.namespaces, "give the role only in these namespaces")
      .list("trust-group", grant.trusted,
            "API groups of add-ons whose objects act only within their namespace")
      .text("ttl", wanted.ttl, "time after which the credential expires, for example 8h or 30d")
      .text("address", wanted.address,
            "host or URL at which the other machine reaches the API (default: the virtual IP, or this "
            "server's address)");
  const Invocation call = read_invocation("kubeconfig", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  // An unset variable of a script must not widen the credential.
  if ((flags.flags().is_named("namespace") && grant.namespaces.empty()) ||
      (flags.flags().is_named("role") && grant.role.empty()))
    return refuse_usage("kubeconfig", "--role or --namespace is empty");
  if (wanted.address.find("://") != std::string::npos && !wanted.address.starts_with("https://"))
    return refuse_usage("kubeconfig", "--address must be a host, or a URL that begins with https://");
  // In a namespace, cluster-admin could remove the labels of Pod Security.
  if (grant.role.empty()) grant.role = grant.namespaces.empty() ? "cluster-admin" : "admin";
  std::set<std::string> named;
  std::erase_if(grant.namespaces, [&named](const std::string& ns) { return !named.insert(ns).second; });
  for (const std::string& ns : grant.namespaces)
    if (!api::check_dns1123_label(ns).empty())
      return refuse_usage("kubeconfig", fmt::format("\"{}\" is not the name of a namespace", ns));
  for (const std::string& group : grant.trusted)
    if (!can_be_trusted(group))
      return refuse_usage("kubeconfig",
                          fmt::format("the objects of the group {} act outside of their namespace", group));
  if (wanted.name.empty()) wanted.name = default_credential_name();
  if (wanted.name.size() > kNameMax || !api::check_dns1123_label(wanted.name).empty())
    return refuse_usage("kubeconfig", "--name must have at most 48 lower-case letters, digits and hyphens");
  const std::int64_t seconds = api::parse_schema_duration(wanted.ttl).value_or(0) / 1'000'000'000;
  if (seconds < kShortestSeconds)
    return refuse_usage("kubeconfig", "--ttl must be a duration of at least 10m, such as 8h or 30d");
  const KubeconfigChoice kubeconfig = flags.kubeconfig();
  const CredentialForm form =
      call.subcommand == "token" ? CredentialForm::kToken : CredentialForm::kKubeconfig;
  const auto done = call.subcommand == "list"     ? list_credentials(kubeconfig, call.is_json)
                    : call.subcommand == "revoke" ? revoke_credentials(kubeconfig, call.operands)
                                                  : create_credential(kubeconfig, wanted, seconds, form);
  return done.ok() ? 0 : fail("kubeconfig", done.error());
}

}  // namespace mk::cmd
