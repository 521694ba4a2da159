#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "admin.h"
#include "json_output.h"
#include "mk/base/terminal_text.h"
#include "mk/client/connection.h"
#include "mk/cmd/verbs.h"
#include "mk/doctor/examine.h"
#include "mk/instance/health_notes.h"
#include "mk/node/own_programs.h"
#include "mk/preflight/open_ports.h"
#include "mk/rt/loop.h"
#include "status_disk.h"
#include "status_screen.h"
#include "usage.h"

namespace mk::cmd {
namespace {

rt::Task<> read_status(doctor::Examination& examination, Result<api::Json>& out) {
  doctor::Cluster& cluster = examination.cluster();
  // A server without a quorum still lists the servers.
  if (const auto read = co_await examination.read(); !read.ok() && !cluster.has("servers")) {
    out = read.error();
    co_return;
  }
  const std::vector<Finding> findings = co_await examination.findings();
  api::Json status = co_await examination.overview(findings);
  std::ranges::sort(cluster.forbidden);
  api::set(status, "unread", api::texts(cluster.forbidden));
  api::set(status, "unchecked", api::texts(cluster.unchecked));
  out = std::move(status);
}

Result<api::Json> ask_for_status(rt::Clock& clock, const pki::Kubeconfig& config) {
  constexpr std::size_t kRequestsAtOnce = 16;
  rt::Loop loop;
  MK_ASSIGN(net::ClientOptions options, client::connection_of(clock, config));
  options.request_timeout = std::chrono::seconds(5);
  MK_ASSIGN(const auto http, net::make_http_client(loop, clock, std::move(options), own_data()));
  auto get = [&http](std::string path, const std::string& accept) {
    net::Request request("GET", std::move(path));
    request.headers.set("Accept", accept);
    return client::body_of(*http, std::move(request));
  };
  doctor::Examination examination(get, clock, config.ns.empty() ? "default" : config.ns, kRequestsAtOnce);
  Result<api::Json> out{api::Json()};
  rt::run_until_done(loop, read_status(examination, out));
  return out;
}

int report_no_status(const std::string& error, const std::string& next, bool is_json) {
  if (is_json) print_json(api::JsonObject{{"error", api::text(error)}, {"next", api::text(next)}});
  fmt::print(stderr, "mk status: {}\nnext: {}\n", terminal_text(error), next);
  return 1;
}

int show_cluster(const AdminFlags& flags, bool is_json) {
  const auto config = read_kubeconfig(flags.kubeconfig());
  if (!config.ok())
    return report_no_status(config.error().message(),
                            "run `mk status` as root on a server; `mk doctor` examines this machine",
                            is_json);
  const auto clock = rt::make_real_clock();
  auto status = ask_for_status(*clock, *config);
  if (!status.ok()) {
    const bool is_refused = status.error().is(Reason::kUnauthorized);
    return report_no_status(
        fmt::format("the server at {} {}: {}", config->server,
                    is_refused ? "refuses your credentials" : "is down or cannot be reached",
                    status.error().message()),
        is_refused ? "`mk kubeconfig` on a server makes a new kubeconfig"
                   : "run `mk doctor` as root on that server",
        is_json);
  }
  api::set(*status, "server", api::text(config->server));
  if (is_json)
    print_json(*status);
  else
    fmt::print("{}", status_screen(*status, clock->now()));
  return 0;
}

int show_ports(const NodeFlags& flags, bool is_json) {
  const std::string& data = flags.options().data_dir;
  const auto note =
      api::parse_json(instance::read_health_note(data, instance::HealthNote::kPorts), own_data());
  if (!note.ok())
    return fail("status", Error(Reason::kNotFound,
                                ::geteuid() == 0 ? "no node has started here with the data directory " + data
                                                 : "only root can list the ports of a node"));
  const auto listeners = netlink::listeners();
  if (!listeners.ok())
    fmt::print(stderr,
               "mk status: the list lacks the ports of programs, because it needs CONFIG_INET_DIAG: {}\n",
               listeners.error().message());
  auto ports =
      preflight::open_ports(*note, netlink::network_devices(),
                            listeners.value_or(std::vector<netlink::Listener>()), netlink::socket_holders());
  // A machine may have no other iptables than the one that comes with mk.
  if (const auto offered = node::offer_own_programs(node::own_programs(), flags.options().prefer_bundled_bin);
      !offered.ok())
    return fail("status", offered.error());
  preflight::ask_firewall(ports);
  if (is_json)
    print_json(api::JsonObject{{"ports", preflight::ports_json(ports)}});
  else
    std::fputs(preflight::ports_text(ports).c_str(), stdout);
  return 0;
}

}  // namespace

int show_status(std::vector<std::string> arguments) {
  const bool lists_ports = std::erase(arguments, "--ports") > 0;
  const bool lists_disks = std::erase(arguments, "--disk") > 0;
  AdminFlags flags;
  const Invocation call = read_invocation("status", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  if (lists_ports && lists_disks) return refuse_usage("status", "give only one of --ports and --disk");
  if (lists_disks) return show_disks(flags, call.is_json);
  if (lists_ports && flags.names_cluster())
    return refuse_usage("status",
                        "--ports works only on this machine, so it takes no --kubeconfig or --context");
  return lists_ports ? show_ports(flags, call.is_json) : show_cluster(flags, call.is_json);
}

}  // namespace mk::cmd
