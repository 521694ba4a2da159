#include "members.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <thread>

#include "admin.h"
#include "image_push.h"
#include "json_output.h"
#include "mk/base/strings.h"
#include "mk/cmd/verbs.h"
#include "mk/doctor/examine.h"
#include "mk/membership/quorum_check.h"
#include "progress.h"
#include "usage.h"

// `mk members`: the servers of this cluster, through the API of the one that runs here
// (mk/apiserver/servers.h).
namespace mk::cmd {
namespace {

constexpr const char* kServers = "/mk/v1/servers";

constexpr auto kServerPause = std::chrono::milliseconds(500);
constexpr int kServerAttempts = 12;

bool stays_and_serves(const apiserver::ServerInfo& server, std::uint64_t leaving) {
  return server.id != leaving && server.voter && server.reachable && !server.witness;
}

Result<void> judge_departure(const ServerList& servers, std::uint64_t id) {
  if (std::ranges::none_of(servers, &apiserver::ServerInfo::leader))
    return Error(Reason::kServiceUnavailable,
                 "the cluster has no leader. Start mk on the servers that `mk members` shows as unreachable, "
                 "also on one that is to leave. If they are gone for good, `mk doctor` shows how to recover");
  return id == 0 ? ok() : membership::check_quorum_without(servers, id);
}

// A change of the members is refused during an election, and during another change.
Result<void> change_members(const KubeconfigChoice& kubeconfig, const Question& question) {
  for (int attempt = 1;; ++attempt) {
    const auto done = ask_server(kubeconfig, question);
    if (done.ok()) return ok();
    const bool may_pass = done.error().is(Reason::kServiceUnavailable) || done.error().is(Reason::kConflict);
    if (!may_pass || attempt == kServerAttempts) return done.error();
    std::this_thread::sleep_for(kServerPause);
  }
}

Result<void> make_leader(const KubeconfigChoice& kubeconfig, std::uint64_t id) {
  MK_TRY(ask_server(kubeconfig, Question{"POST", fmt::format("{}/{}/lead", kServers, id)}));
  return ok();
}

// The machine keeps its Node and its volumes, so that it can rejoin.
Result<void> remove_member(const KubeconfigChoice& given, std::uint64_t id) {
  MK_ASSIGN(const ServerList servers, list_servers(given));
  const auto member = std::ranges::find(servers, id, &apiserver::ServerInfo::id);
  if (member == servers.end()) {
    print_step(fmt::format("the server {} is not a member", id));
    return ok();
  }
  MK_ASSIGN(const ServerList checked, check_departure(given, id));
  const KubeconfigChoice staying = through_other_server(given, checked, id);
  if (member->reachable && !member->witness) MK_TRY(hand_over_images(staying, checked, id));
  return end_membership(staying, id);
}

int change_member(const KubeconfigChoice& kubeconfig, const Invocation& call) {
  const std::int64_t number = parse_int(call.operands[0]).value_or(0);
  if (number <= 0) return refuse_usage("members", "ID must be a number that `mk members` shows");
  const auto id = static_cast<std::uint64_t>(number);
  const auto done = call.subcommand == "lead" ? make_leader(kubeconfig, id) : remove_member(kubeconfig, id);
  return done.ok() ? 0 : fail("members", done.error());
}

// Each server says its own.
std::string version_of(const KubeconfigChoice& kubeconfig, const api::Json& server) {
  if (api::flag(server, "witness")) return "unknown";
  Question question{"GET", "/version"};
  question.server = "https://" + std::string(api::str(server, "apiAddress"));
  question.patience_seconds = 2;
  const auto answer = ask_server(kubeconfig, std::move(question));
  return answer.ok() ? std::string(api::str(*answer, "gitVersion")) : "unknown";
}

void print(const KubeconfigChoice& kubeconfig, const api::Json& list) {
  std::printf("%-18s %-8s %-10s %-14s %-24s %s\n", "ID", "ROLE", "REACHABLE", "VERSION", "PEERS", "API");
  for (const auto& server : api::list(list, "items")) {
    const auto text = [&server](const char* name) { return std::string(api::str(server, name)); };
    const bool reachable = api::flag(server, "reachable");
    std::printf("%-18s %-8s %-10s %-14s %-24s %s\n", text("id").c_str(), text("role").c_str(),
                reachable ? "yes" : "no", reachable ? version_of(kubeconfig, server).c_str() : "unknown",
                text("peerAddress").c_str(),
                api::flag(server, "witness") ? "none (witness)" : text("apiAddress").c_str());
    if (reachable)
      for (const auto& problem : api::strings(server, "problems")) std::printf("  ^ %s\n", problem.c_str());
    if (api::flag(server, "differs"))
      std::printf("  ^ state differs from the other servers: remove it, and rejoin it after `mk leave`\n");
    for (const auto& flag : api::strings(server, "otherFlags"))
      std::printf("  ^ flag differs from the leader's, whose value applies: %s\n", flag.c_str());
  }
}

}  // namespace

Result<ServerList> list_servers(const KubeconfigChoice& kubeconfig) {
  MK_ASSIGN(const api::Json listed, ask_server(kubeconfig, Question{"GET", kServers}));
  ServerList out;
  for (const api::Json& each : api::list(listed, "items")) {
    apiserver::ServerInfo& server = out.emplace_back();
    server.id = static_cast<std::uint64_t>(parse_int(api::str(each, "id")).value_or(0));
    server.peer_address = api::str(each, "peerAddress");
    server.api_address = api::str(each, "apiAddress");
    server.voter = api::str(each, "role") != "learner";
    server.leader = api::str(each, "role") == "leader";
    server.reachable = api::flag(each, "reachable");
    server.witness = api::flag(each, "witness");
    server.serves = api::flag(each, "ready", true);
    server.stores = api::flag(each, "countsForQuorum", true);
  }
  return out;
}

Result<ServerList> check_departure(const KubeconfigChoice& kubeconfig, std::uint64_t id) {
  for (int attempt = 1;; ++attempt) {
    MK_ASSIGN(ServerList servers, list_servers(kubeconfig));
    const auto safe = judge_departure(servers, id);
    if (safe.ok()) return servers;
    if (!safe.error().is(Reason::kServiceUnavailable) || attempt == kServerAttempts) return safe.error();
    std::this_thread::sleep_for(kServerPause);
  }
}

KubeconfigChoice through_other_server(KubeconfigChoice kubeconfig, const ServerList& servers,
                                      std::uint64_t id) {
  for (const apiserver::ServerInfo& server : servers) {
    if (!stays_and_serves(server, id) || !server.serves) continue;
    const Question question{"GET", kServers, "", 5, "https://" + server.api_address};
    if (!ask_server(kubeconfig, question).ok()) continue;
    kubeconfig.server = question.server;
    break;
  }
  return kubeconfig;
}

// A server may have the only copy of a pushed image, for example just after another has joined.
Result<void> hand_over_images(const KubeconfigChoice& kubeconfig, const ServerList& servers,
                              std::uint64_t id) {
  std::vector<std::string> others;
  for (const apiserver::ServerInfo& server : servers)
    if (stays_and_serves(server, id)) others.push_back(server.api_address);
  return have_images_copied(kubeconfig, others);
}

Result<void> end_membership(const KubeconfigChoice& kubeconfig, std::uint64_t id) {
  MK_ASSIGN(const ServerList servers, check_departure(kubeconfig, id));
  const bool leads = std::ranges::find_if(servers, &apiserver::ServerInfo::leader)->id == id;
  const auto successor = std::ranges::find_if(
      servers, [id](const apiserver::ServerInfo& each) { return stays_and_serves(each, id) && each.stores; });
  if (leads && successor != servers.end()) {
    print_step("handing the leadership to " + successor->peer_address);
    // A leader that is asked to remove itself hands over too, so a failure here need not stop the removal.
    (void)make_leader(kubeconfig, successor->id);
  }
  print_step(fmt::format("ending the membership of the server {}", id));
  MK_TRY(change_members(kubeconfig, Question{"DELETE", fmt::format("{}/{}", kServers, id)}));
  const auto stays = [id](const apiserver::ServerInfo& each) { return each.voter && each.id != id; };
  if (std::ranges::count_if(servers, stays) == 2) fmt::print(stderr, "warning: {}\n", doctor::kTwoServers);
  return ok();
}

int members(std::vector<std::string> arguments) {
  AdminFlags flags;
  const Invocation call = read_invocation("members", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  const KubeconfigChoice kubeconfig = flags.kubeconfig();
  if (!call.operands.empty()) return change_member(kubeconfig, call);
  const auto answer = ask_server(kubeconfig, Question{"GET", kServers});
  if (!answer.ok()) return fail("members", answer.error());
  if (call.is_json) {
    api::JsonArray servers = api::list(*answer, "items");
    for (api::Json& each : servers)
      if (api::flag(each, "reachable")) api::set(each, "version", api::text(version_of(kubeconfig, each)));
    print_json_items(std::move(servers));
  } else {
    print(kubeconfig, *answer);
  }
  std::fflush(stdout);
  doctor::Cluster cluster;
  cluster.add("servers", api::list(*answer, "items"));
  for (const auto& each : doctor::examine(cluster))
    if (each.about == "cluster") std::fprintf(stderr, "warning: %s\n", each.what.c_str());
  return 0;
}

}  // namespace mk::cmd
