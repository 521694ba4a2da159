#include <cstdio>

#include "admin.h"
#include "json_output.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/cmd/verbs.h"
#include "mk/doctor/doctor.h"
#include "mk/instance/witness_files.h"
#include "mk/kubectl/kubectl.h"
#include "mk/node/health.h"
#include "network_checks.h"
#include "protections.h"
#include "usage.h"

// `mk doctor`: what is wrong with the cluster, from its objects and its servers' machines.
namespace mk::cmd {
namespace {

const Usage kUsage{
    "doctor",
    "usage: mk doctor [-o json]    diagnoses the cluster and this machine, and suggests commands\n"
    "       mk doctor --network    the same, after every node has checked its pod network again\n\n"
    "The exit code is 0 if no problem is found, and 1 otherwise. `mk check` tests whether mk can run here.\n",
    {"kubeconfig", "data-dir", "config"}};

// kForbidden and kNotFound are no news: who may not read something is told of the rest.
doctor::Cluster read_cluster(const std::string& kubeconfig) {
  doctor::Cluster out;
  out.now = rt::make_real_clock()->now();
  for (const auto& [name, path] : doctor::collections()) {
    auto list = ask_server(kubeconfig, Question{"GET", path});
    if (list.ok()) {
      out.lists.emplace(name, std::move(list).value());
    } else if (list.error().is(Reason::kForbidden)) {
      std::fprintf(stderr, "mk doctor: %s: not examined, because you lack read permission\n", name);
    } else if (!list.error().is(Reason::kNotFound)) {
      fail("doctor", list.error());
      out.failure = list.error().message();
      break;
    }
  }
  return out;
}

// Adds the findings of this machine, and those of the other servers, to those of the server that was asked.
void add_machines(const AdminFlags& flags, doctor::Cluster& cluster, std::vector<std::string>& unchecked) {
  api::JsonArray all = api::list(cluster.lists["health"], "items");
  const auto add = [&all](const api::JsonArray& more) { all.insert(all.end(), more.begin(), more.end()); };
  if (!flags.flags().is_named("kubeconfig") || flags.flags().is_named("data-dir"))
    add(doctor::findings_json(node::examine_machine(flags.options())));
  const auto& servers = api::list(cluster.lists["servers"], "items");
  for (const api::Json& server : servers) {
    if (servers.size() == 1 || !api::flag(server, "reachable") || api::flag(server, "witness")) continue;
    const std::string url = "https://" + std::string(api::str(server, "apiAddress"));
    const auto health = ask_server(flags.kubeconfig(), Question{"GET", doctor::kHealthPath, "", 10, url});
    if (health.ok()) {
      add(api::list(*health, "items"));
      continue;
    }
    unchecked.push_back("the disks and snapshots of " + url);
    std::fprintf(stderr, "mk doctor: %s were not examined\n", unchecked.back().c_str());
  }
  cluster.lists["health"] = api::JsonObject{{"items", std::move(all)}};
}

std::vector<doctor::Finding> check_networks(const std::string& kubeconfig) {
  std::fputs("mk doctor: waiting for the nodes to check their pod network\n", stderr);
  const auto silent = repeat_network_checks(kubeconfig);
  if (!silent.ok())
    return {{"cluster", "the nodes were not asked to check their network: " + silent.error().message(),
             "mk doctor --network    # on a server, as a user who may patch Nodes", "NetworkNotChecked"}};
  std::vector<doctor::Finding> out;
  for (const std::string& name : *silent)
    out.push_back({"node " + name, "it has not checked its network; it may run an earlier release of mk",
                   "mk kubectl get node " + name, "NetworkNotChecked"});
  return out;
}

void print_verdict(const doctor::Scope& scope) {
  std::puts("no problem found");
  std::puts(terminal_text("checked: " + join(scope.checked, ", ")).c_str());
  std::puts(terminal_text("not checked: " + join(scope.unchecked, "; ")).c_str());
}

}  // namespace

int doctor(std::vector<std::string> arguments) {
  AdminFlags flags;
  const bool is_json = take_json_flag(arguments);
  const bool checks_network = std::erase(arguments, "--network") > 0;
  const auto read = flags.read(std::move(arguments));
  if (!read.ok() || flags.wants_help() || !flags.positional().empty()) return show_usage(kUsage, flags, read);
  if (const auto readable = kubectl::check_server_kubeconfig_readable(flags.kubeconfig()); !readable.ok())
    return fail("doctor", readable.error());
  const std::string& data = flags.options().data_dir;
  const bool has_no_api = instance::is_witness_directory(flags.options().paths()) ||
                          (file_exists(data + "/agent") && !file_exists(data + "/server"));
  const bool is_agent =
      has_no_api && !flags.flags().is_named("kubeconfig") && !file_exists(flags.kubeconfig());
  if (is_agent)
    std::fputs("mk doctor: only this machine is examined; run it on a server for the cluster\n", stderr);
  auto findings = checks_network ? check_networks(flags.kubeconfig()) : std::vector<doctor::Finding>();
  doctor::Cluster cluster = is_agent ? doctor::Cluster() : read_cluster(flags.kubeconfig());
  doctor::Scope scope = is_agent ? doctor::Scope{{"this machine's disks and mk's process"}, {"the cluster"}}
                                 : doctor::scope_of(cluster);
  add_machines(flags, cluster, scope.unchecked);
  for (auto& each : doctor::examine(cluster)) findings.push_back(std::move(each));
  const std::string unapplied = read_file(unapplied_protections_file(flags.options())).value_or("");
  for (auto& each : doctor::unapplied_protections("this server", unapplied))
    findings.push_back(std::move(each));
  if (is_json) {
    print_json_items(doctor::findings_json(findings));
  } else {
    for (const auto& each : findings)
      std::puts(terminal_text(each.about + ": " + each.summary() + "\n    " + each.cure).c_str());
    if (findings.empty()) print_verdict(scope);
  }
  return findings.empty() ? 0 : 1;
}

}  // namespace mk::cmd
