#include "examiner.h"

#include <fmt/format.h>

#include "mk/api/node_ready.h"
#include "mk/api/pods.h"
#include "mk/base/finding_reasons.h"
#include "mk/client/connection.h"
#include "mk/doctor/examine.h"
#include "mk/rt/all.h"
#include "mk/rt/contain.h"
#include "survey.h"

namespace mk::alerts {
namespace {

constexpr auto kRequestPatience = std::chrono::seconds(20);
constexpr auto kExaminationPatience = std::chrono::minutes(3);

struct Machines {
  api::JsonArray findings;
  Reporters reporters;
  std::set<std::string> silent;
  std::string start_method;  // of this server
};

// An empty URL is this server, whose API does not listen before it has found a quorum.
rt::Task<> examine_server(Context& context, Server::Peer server, Machines& out) {
  auto question = server.url.empty() ? context.server.health()
                                     : context.ask(server.url, std::string(kAlertsPath) + "/health", "");
  const auto health = co_await rt::with_timeout(context.clock, kRequestPatience, std::move(question));
  const std::string source = fmt::format("server {}", server.id);
  if (!health || !health->ok()) {
    out.silent.insert(source);
    co_return;
  }
  if (server.url.empty()) out.start_method = api::str(**health, "startMethod");
  for (const api::Json& item : api::list(**health, "items")) {
    const Finding finding = doctor::finding_from_json(item);
    out.reporters.try_emplace({finding.about, finding.reason}, source);
    out.findings.push_back(item);
  }
}

// The machines are asked separately. A log that no message may quote is not even read.
rt::Task<Result<std::string>> read_for_doctor(Context& context, net::HttpClient& http, std::string path,
                                              std::string accept) {
  const bool is_log = path.find("/log?") != std::string::npos;
  if (path == doctor::kHealthPath || (is_log && !context.settings.sends_container_output))
    co_return Error(Reason::kNotFound, "alerts do not read this path");
  net::Request request("GET", std::move(path));
  request.headers.set("Accept", std::move(accept));
  co_return co_await client::body_of(http, std::move(request));
}

DiskWatch::Nodes nodes_of(const doctor::Cluster& cluster) {
  DiskWatch::Nodes out;
  for (const api::Object& node : cluster.all("nodes")) {
    out.all.emplace(node.name());
    if (api::is_ready_node(node)) out.ready.emplace(node.name());
  }
  return out;
}

rt::Task<Result<Examined>> run_doctor(Context& context) {
  Machines machines;
  std::vector<Server::Peer> servers = context.server.peers();
  servers.push_back({context.server.id(), ""});
  std::vector<rt::Task<>> questions;
  questions.reserve(servers.size());
  for (Server::Peer& each : servers) questions.push_back(examine_server(context, std::move(each), machines));
  co_await rt::all(std::move(questions));

  MK_CO_ASSIGN(const auto http, context.connect("", kRequestPatience));
  auto get = [&context, &http](std::string path, std::string accept) {
    return read_for_doctor(context, *http, std::move(path), std::move(accept));
  };
  doctor::Examination examination(get, context.clock, context.pool);
  doctor::Cluster& cluster = examination.cluster();
  cluster.start_method = parse_start_method(machines.start_method).value_or(cluster.start_method);
  const bool has_objects = (co_await examination.read()).ok() && cluster.failure.empty();
  cluster.add("health", std::move(machines.findings));
  const std::vector<Finding> findings = co_await examination.findings();

  Examined out;
  out.survey = survey_of(
      cluster, findings, machines.reporters,
      context.settings.sends_container_output ? ContainerOutput::kShown : ContainerOutput::kOmitted);
  out.survey.silent_sources.merge(machines.silent);
  if (has_objects) out.nodes = nodes_of(cluster);
  co_return out;
}

Examined failed_examination(const std::string& why) {
  doctor::Cluster cluster;
  cluster.failure = why;
  const Finding finding("cluster", "APIUnavailable", "mk cannot examine the cluster: " + excerpt(why),
                        Advice::next_step(AdviceStep::on_cluster("mk doctor")));
  return {survey_of(cluster, {finding}, {}, ContainerOutput::kOmitted), std::nullopt};
}

}  // namespace

rt::Task<Examined> examine_site(Context& context) {
  auto outcome = co_await rt::with_timeout(context.clock, kExaminationPatience,
                                           rt::contain("alerts", "examination", run_doctor(context)));
  if (!outcome) co_return failed_examination("it has not ended in three minutes");
  if (!outcome->ok()) co_return failed_examination(outcome->error().message());
  co_return std::move(**outcome);
}

}  // namespace mk::alerts
