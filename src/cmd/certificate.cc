#include <cstdio>

#include "admin.h"
#include "json_output.h"
#include "mk/base/files.h"
#include "mk/cmd/verbs.h"
#include "mk/pki/certificate.h"
#include "mk/rt/clock.h"
#include "usage.h"

// `mk certificate`: those in a server's data directory, which mk renews by itself, and the cluster's CAs.
namespace mk::cmd {
namespace {

struct CertificateFile {
  const char* name;
  const char* what;
  bool renewed = false;  // by itself, and so by this verb
};
constexpr CertificateFile kFiles[] = {{"serving", "the Kubernetes API", true},
                                      {"admin", "the administrator's kubeconfig", true},
                                      {"kubelet-client", "the API server's kubelet client", true},
                                      {"ca", "the cluster's CA"},
                                      {"peer-ca", "the servers' peer CA"}};

int check_certificates(const std::string& folder, bool is_json) {
  const std::int64_t now = rt::unix_seconds(rt::make_real_clock()->now());
  int exit_code = 0;
  api::JsonArray items;
  if (!is_json) std::printf("%-16s %-21s %-10s %s\n", "CERTIFICATE", "UNTIL", "DAYS LEFT", "FOR");
  for (const auto& file : kFiles) {
    const auto info = pki::parse_certificate(read_file(folder + file.name + ".crt").value_or(""));
    if (!info.ok()) continue;
    const std::int64_t left = info->not_after - now;
    if (left <= 0) exit_code = 1;
    const std::string expires = rt::format_time(rt::WallTime(std::chrono::seconds(info->not_after)));
    const long long days = left / 86400;
    items.push_back(api::JsonObject{
        {"name", file.name}, {"expires", expires}, {"daysLeft", days}, {"purpose", file.what}});
    if (!is_json) std::printf("%-16s %-21s %-10lld %s\n", file.name, expires.c_str(), days, file.what);
  }
  if (is_json) print_json_items(items);
  if (!items.empty()) return exit_code;
  std::fprintf(stderr, "mk certificate: there are no certificates in %s; run this on a server, as root\n",
               folder.c_str());
  return 1;
}

int rotate_certificates(const std::string& folder) {
  if (!file_exists(folder))
    return fail("certificate",
                Error(Reason::kNotFound, folder + " cannot be opened; run this on a server, as root"));
  for (const auto& file : kFiles)
    for (const char* ending : {".crt", ".key"})
      if (auto gone = file.renewed ? remove_tree(folder + file.name + ending) : ok(); !gone.ok()) {
        std::fprintf(stderr, "mk certificate: %s\n", gone.error().message().c_str());
        return 1;
      }
  std::puts("restart mk to issue new certificates and rewrite the administrator's kubeconfig");
  return 0;
}

Result<api::Json> change_keys(const KubeconfigChoice& kubeconfig, const char* path,
                              const api::JsonObject& body) {
  return ask_server(kubeconfig, Question{"POST", path, api::to_json(body)});
}

// Each backup has the keys of the CAs, so the new ones need a password that no earlier holder knows.
int rotate_authorities(const KubeconfigChoice& kubeconfig) {
  const auto done = change_keys(kubeconfig, "/mk/v1/authorities", {{"retire", false}});
  if (!done.ok()) return fail("certificate", done.error());
  const auto changed = change_keys(kubeconfig, "/mk/v1/backup/change-password", {});
  if (!changed.ok())
    return fail("certificate",
                Error(changed.error())
                    .wrap("the CAs are new, but the backup password is not, so run this command again"));
  std::puts(
      "The cluster has new CAs. Agents switch within ten minutes, and pods receive the CAs in their ca.crt.\n"
      "Existing kubeconfigs stay valid until `mk certificate retire-ca`.\n"
      "After a leak, also run `mk token rotate` and `mk certificate rotate-service-account-key` now.");
  if (api::flag(*changed, "hasBackups"))
    std::puts(
        "The backups have a new password, and the next backup uploads all data again.\n"
        "Run `mk backup password` now, and keep its output outside the cluster. A restore needs it.");
  return 0;
}

int retire_authorities(const KubeconfigChoice& kubeconfig) {
  const auto done = change_keys(kubeconfig, "/mk/v1/authorities", {{"retire", true}});
  if (!done.ok()) return fail("certificate", done.error());
  std::puts(
      "The earlier CAs are retired. Servers close the connections that use their certificates now, and\n"
      "the kubelets of agents within ten minutes.\n"
      "All credentials of `mk kubeconfig` and all bootstrap tokens are revoked. Create new ones.\n"
      "After a leak, also run `mk certificate retire-service-account-keys`.");
  return 0;
}

int replace_account_keys(const KubeconfigChoice& kubeconfig, bool retire, const std::string& algorithm = "") {
  const auto done = change_keys(kubeconfig, "/mk/v1/service-account-keys",
                                {{"retire", retire}, {"algorithm", api::text(algorithm)}});
  if (!done.ok()) return fail("certificate", done.error());
  if (!retire) {
    std::puts(
        "A new key signs service account tokens. Earlier tokens stay valid until\n"
        "`mk certificate retire-service-account-keys`. Pods get new tokens within an hour, or within a day\n"
        "if they ask for long-lived ones.");
    return 0;
  }
  std::puts("Tokens of the earlier keys are invalid. Restart the pods that still use one.");
  const auto stale = api::strings(*done, "staleSecrets");
  if (stale.empty()) return 0;
  std::puts("These Secrets hold an invalid token. Remove their data.token, and mk writes a new one:");
  for (const auto& secret : stale) std::printf("  %s\n", secret.c_str());
  return 0;
}

}  // namespace

int certificate(std::vector<std::string> arguments) {
  AdminFlags flags;
  const Invocation call = read_invocation("certificate", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  const std::string& verb = call.subcommand;
  const std::string folder = flags.options().paths().tls() + "/";
  if (verb == "check") return check_certificates(folder, call.is_json);
  if (verb == "rotate") return rotate_certificates(folder);
  if (verb == "rotate-ca") return rotate_authorities(flags.kubeconfig());
  if (verb == "retire-ca") return retire_authorities(flags.kubeconfig());
  return replace_account_keys(flags.kubeconfig(), verb == "retire-service-account-keys",
                              call.operands.empty() ? "" : call.operands[0]);
}

}  // namespace mk::cmd
