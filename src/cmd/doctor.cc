#include "doctor.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "admin.h"
#include "history.h"
#include "json_output.h"
#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/client/connection.h"
#include "mk/cmd/verbs.h"
#include "mk/doctor/examine.h"
#include "mk/instance/host.h"
#include "mk/instance/witness_files.h"
#include "mk/kubectl/kubectl.h"
#include "mk/node/health.h"
#include "mk/rt/loop.h"
#include "network_checks.h"
#include "protections.h"
#include "usage.h"

// `mk doctor`: what is wrong with the cluster, from its objects and its servers' machines.
namespace mk::cmd {
namespace {

struct Verdict {
  std::vector<Finding> findings;
  doctor::Scope scope;
  bool has_api = false;
};

// The findings of this machine, unless the flags name another cluster.
std::vector<Finding> examine_this_machine(const AdminFlags& flags) {
  std::vector<Finding> out;
  if (!flags.names_cluster() || flags.flags().is_named("data-dir"))
    out = node::examine_machine(flags.options());
  const std::string unapplied = read_file(unapplied_protections_file(flags.options())).value_or("");
  for (auto& each : doctor::unapplied_protections("this server", unapplied))
    out.emplace_back(std::move(each)).advice.start_method = node::start_method(flags.options().data_dir);
  return out;
}

// Adds the findings of the other servers to those of the server that was asked.
void add_other_servers(const KubeconfigChoice& kubeconfig, doctor::Cluster& cluster) {
  const auto servers = cluster.all("servers");
  for (const api::Object& each : servers) {
    const api::Json& server = each.json();
    if (servers.size() == 1 || !api::flag(server, "reachable") || api::flag(server, "witness")) continue;
    const std::string url = "https://" + std::string(api::str(server, "apiAddress"));
    const auto health = ask_server(kubeconfig, Question{"GET", doctor::kHealthPath, "", 10, url});
    if (health.ok())
      cluster.add("health", api::list(*health, "items"));
    else
      cluster.unchecked.push_back("the disks and snapshots of " + url);
  }
}

rt::Task<> run_examination(const AdminFlags& flags, std::string server, doctor::Examination& examination,
                           rt::BlockingPool& pool, Verdict& out) {
  doctor::Cluster& cluster = examination.cluster();
  cluster.start_method = node::start_method(flags.options().data_dir);
  // These come first, because a server's copies of them are written for a reader on another machine.
  cluster.add("health", doctor::findings_for_mk(examine_this_machine(flags)));
  if (auto read = co_await examination.read(); !read.ok())
    fail("doctor", std::move(read).error().wrap(server));
  auto ask_others = [&] { add_other_servers(flags.kubeconfig(), cluster); };  // nothing cancels this task
  co_await pool.run(std::move(ask_others));
  out.findings = co_await examination.findings();
  out.scope = doctor::scope_of(cluster);
  out.has_api = cluster.failure.empty();
  if (!cluster.forbidden.empty())
    cluster.unchecked.push_back(join(cluster.forbidden, ", ") + " (you lack read permission)");
  for (const std::string& each : cluster.unchecked) {
    std::fprintf(stderr, "mk doctor: not examined: %s\n", terminal_text(each).c_str());
    out.scope.unchecked.push_back(each);
  }
}

// An error means that the kubeconfig names no cluster.
Result<Verdict> examine_cluster(const AdminFlags& flags) {
  MK_ASSIGN(const pki::Kubeconfig config, read_kubeconfig(flags.kubeconfig()));
  rt::Loop loop;
  const auto clock = rt::make_real_clock();
  MK_ASSIGN(net::ClientOptions options, client::connection_of(*clock, config));
  options.request_timeout = std::chrono::minutes(1);
  MK_ASSIGN(const auto http, net::make_http_client(loop, *clock, std::move(options), own_data()));
  auto get = [&http](std::string path, std::string accept) {
    net::Request request("GET", std::move(path));
    request.headers.set("Accept", accept);
    return client::body_of(*http, std::move(request));
  };
  rt::BlockingPool pool(1);
  doctor::Examination examination(get, *clock, pool, config.ns.empty() ? "default" : config.ns);
  Verdict out;
  rt::run_until_done(loop, run_examination(flags, config.server, examination, pool, out));
  return out;
}

Verdict examine_all(const AdminFlags& flags, bool is_agent) {
  if (is_agent)
    return {examine_this_machine(flags), {{"this machine's disks and mk's process"}, {"the cluster"}}};
  auto examined = examine_cluster(flags);
  if (examined.ok()) return std::move(*examined);
  fail("doctor", examined.error());
  Verdict out{examine_this_machine(flags), {}};
  if (out.findings.empty())
    out.findings.push_back(
        {"cluster", "NoCluster",
         "no cluster was found, because the kubeconfig " + flags.kubeconfig().describe() +
             " is missing or unusable",
         Advice::next_step(AdviceStep::on_machine("mk check"),
                           "tests whether mk can run here; --kubeconfig names another cluster")});
  return out;
}

// A command has a line of its own, because zsh would pass a pasted comment to it as arguments.
std::string advice_lines(Advice::Kind kind, const RenderedAdvice& advice) {
  const char* label = kind == Advice::Kind::kRepair     ? "repair"
                      : kind == Advice::Kind::kDecision ? "decision"
                                                        : "next step";
  std::string out;
  if (!advice.comment.empty() || kind != Advice::Kind::kNextStep)
    out = fmt::format("\n  {}: {}", label, advice.comment);
  return advice.command.empty() ? out : out + "\n    " + advice.command;
}

void print_finding(const Finding& finding, const AdviceReader& reader) {
  constexpr std::size_t kShown = 8;
  const auto& consequences = finding.consequences;
  const RenderedFinding shown = render(finding, reader, ContainerOutput::kShown);
  std::string text =
      fmt::format("{}{}: {}: {}{}", finding.severity == Severity::kNote ? "note: " : "", shown.about,
                  shown.reason, shown.what, advice_lines(finding.advice.kind, shown.advice));
  for (const auto& each : std::span(consequences).first(std::min(consequences.size(), kShown))) {
    const RenderedFinding affected = render(each, reader, ContainerOutput::kShown);
    text += "\n  affects " + affected.about + ": " + affected.what;
  }
  if (consequences.size() > kShown)
    text += "\n  affects " + std::to_string(consequences.size() - kShown) + " more, which -o json lists";
  std::puts(terminal_text(text).c_str());
}

std::vector<Finding> check_networks(const KubeconfigChoice& kubeconfig) {
  std::fputs("mk doctor: waiting for the nodes to check their pod network\n", stderr);
  const auto silent = repeat_network_checks(kubeconfig);
  if (!silent.ok())
    return {{"cluster", "NetworkNotChecked",
             "the nodes were not asked to check their network: " + silent.error().message(),
             Advice::next_step(AdviceStep::on_cluster("mk doctor --network"), "as a user who may patch Nodes")
                 .on("a server")}};
  std::vector<Finding> out;
  for (const std::string& name : *silent)
    out.push_back({"node " + name, "NetworkNotChecked",
                   "it has not checked its network; it may run an earlier release of mk",
                   Advice::next_step(AdviceStep::on_cluster("mk kubectl get node {}", {name}))});
  return out;
}

void print_verdict(const doctor::Scope& scope) {
  std::puts("no problem found");
  std::puts(terminal_text("checked: " + join(scope.checked, ", ")).c_str());
  std::puts(terminal_text("not checked: " + join(scope.unchecked, "; ")).c_str());
}

}  // namespace

preflight::CheckResults check_blocked_routes(const std::string& data_dir) {
  AdminFlags flags;
  if (read_invocation("doctor", flags, {"--data-dir", data_dir}).exit_code ||
      !file_exists(data_dir + "/server") || !file_exists(flags.kubeconfig().file))
    return {};
  preflight::CheckResults out;
  // The finding about a Service that admits nobody has only a next step.
  for (const Finding& each : examine_cluster(flags).value_or(Verdict()).findings)
    if (each.reason == "BlockedByPolicy" && each.advice.kind == Advice::Kind::kDecision) {
      const RenderedFinding shown =
          render(each, {.kubeconfig = flags.kubeconfig().file}, ContainerOutput::kOmitted);
      out.push_back({preflight::CheckResult::Mark::kMissing, "upgrade", shown.about + ": " + shown.what,
                     shown.advice.command});
    }
  return out;
}

int doctor(std::vector<std::string> arguments) {
  AdminFlags flags;
  const bool checks_network = std::erase(arguments, "--network") > 0;
  const Invocation call = read_invocation("doctor", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  const bool is_json = call.is_json;
  const KubeconfigChoice kubeconfig = flags.kubeconfig();
  if (const auto readable = kubectl::check_server_kubeconfig_readable(kubeconfig.file); !readable.ok())
    return fail("doctor", readable.error());
  const std::string& data = flags.options().data_dir;
  const bool has_no_api = instance::is_witness_directory(flags.options().paths()) ||
                          (file_exists(data + "/agent") && !file_exists(data + "/server"));
  const bool is_agent = has_no_api && !flags.names_cluster() && !file_exists(kubeconfig.file);
  if (is_agent)
    std::fputs("mk doctor: only this machine is examined; run it on a server for the cluster\n", stderr);
  auto findings = checks_network ? check_networks(flags.kubeconfig()) : std::vector<Finding>();
  Verdict verdict = examine_all(flags, is_agent);
  std::ranges::move(verdict.findings, std::back_inserter(findings));
  AdviceReader reader{.context = kubeconfig.context, .host = instance::host_name()};
  if (!is_agent && !kubeconfig.file.empty())
    reader.kubeconfig = std::filesystem::absolute(kubeconfig.file).string();
  const bool is_healthy =
      std::ranges::all_of(findings, [](const Finding& each) { return each.severity == Severity::kNote; });
  if (is_json) {
    print_json_items(doctor::findings_json(findings, reader));
  } else {
    if (is_healthy) print_verdict(verdict.scope);
    for (const auto& each : findings) print_finding(each, reader);
    if (verdict.has_api) std::fputs(recent_failures(kubeconfig).c_str(), stdout);
  }
  return is_healthy ? 0 : 1;
}

}  // namespace mk::cmd
