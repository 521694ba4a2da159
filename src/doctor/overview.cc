#include <algorithm>

#include "applications.h"
#include "facts.h"
#include "mk/api/node_ready.h"
#include "mk/doctor/examine.h"
#include "mk/doctor/verdicts.h"
#include "mk/rt/all.h"

namespace mk::doctor {
namespace {

constexpr const char* kLacksPermission = "you lack read permission";

api::JsonObject disk_of(const api::Json& diagnosis) {
  const std::int64_t size = api::num(diagnosis, "disk.capacityBytes"),
                     used = api::num(diagnosis, "disk.usedBytes"),
                     available = api::num(diagnosis, "disk.availableBytes");
  // A node of an earlier release does not tell what is used.
  const std::int64_t taken = used > 0 ? used : size - std::clamp<std::int64_t>(available, 0, size);
  return {{"capacityBytes", size},
          {"usedBytes", used},
          {"availableBytes", available},
          {"percent", percent_full(taken, available)},
          {"inodes", api::num(diagnosis, "disk.inodes")},
          {"freeInodes", api::num(diagnosis, "disk.freeInodes")}};
}

api::JsonArray overview_of_nodes(const Cluster& cluster) {
  api::JsonArray out;
  for (const Object& each : cluster.all("nodes")) {
    const corev1::Node node(each);
    const std::string state = api::is_ready_node(each) ? "Ready" : "NotReady";
    api::JsonObject item{
        {"name", api::text(each.name())},
        {"state", api::text(state + (node.spec().unschedulable() ? ",SchedulingDisabled" : ""))},
        {"version", api::text(node.status().node_info().kubelet_version())}};
    const auto told = cluster.diagnoses.find(each.name());
    if (told != cluster.diagnoses.end() && api::num(told->second, "disk.capacityBytes") > 0)
      item["disk"] = disk_of(told->second);
    out.emplace_back(std::move(item));
  }
  return out;
}

}  // namespace

rt::Task<> Examination::read_part(std::string name, std::string path, api::Json& overview) {
  const auto body = co_await get_briefly(std::move(path), "application/json");
  auto parsed = body.ok() ? api::parse_json(*body, charged_data()) : Result<api::Json>(body.error());
  if (parsed.ok())
    api::set(overview, name, std::move(*parsed));
  else
    api::set(overview, "unknown." + name,
             api::text(parsed.error().is(Reason::kForbidden) ? kLacksPermission
                                                             : excerpt(parsed.error().message())));
}

rt::Task<api::Json> Examination::connections(std::string pod) {
  auto judge = [cluster = cluster_, ns = ns_, pod] { return connections_of(*cluster, ns, pod); };
  if (pool_ == nullptr) co_return judge();
  co_return co_await pool_->run(std::move(judge));
}

rt::Task<api::Json> Examination::overview(const std::vector<Finding>& findings) {
  auto describe = [cluster = cluster_] {
    api::JsonArray servers;
    for (const Object& each : cluster->all("servers")) servers.push_back(each.json());
    return api::Json(api::JsonObject{{"servers", std::move(servers)},
                                     {"nodes", overview_of_nodes(*cluster)},
                                     {"applications", applications_of(*cluster)},
                                     {"unknown", api::JsonObject()}});
  };
  api::Json out;
  if (pool_ == nullptr)
    out = describe();
  else
    out = co_await pool_->run(std::move(describe));
  constexpr std::pair<const char*, const char*> kSources[] = {
      {"servers", "servers"}, {"nodes", "nodes"}, {"applications", "deployments"}, {"addresses", "services"}};
  for (const auto& [part, collection] : kSources) {
    const bool is_forbidden = std::ranges::count(cluster_->forbidden, std::string_view(collection)) > 0;
    if (cluster_->has(collection)) continue;
    api::set(out, std::string("unknown.") + part,
             api::text(is_forbidden                ? kLacksPermission
                       : cluster_->failure.empty() ? "the server has no such list"
                                                   : excerpt(cluster_->failure)));
  }
  if (cluster_->is_narrowed) api::set(out, "onlyNamespace", api::text(ns_));
  api::set(out, "problems", std::ranges::count_if(findings, [](const Finding& each) {
             return each.severity != Severity::kNote;
           }));
  std::vector<rt::Task<>> reads;
  reads.push_back(read_part("version", "/version", out));
  reads.push_back(read_part("backups", "/mk/v1/backup", out));
  reads.push_back(read_part("alerts", "/mk/v1/alerts", out));
  reads.push_back(read_part("manifests", "/mk/v1/manifests", out));
  co_await rt::all(std::move(reads));
  co_return out;
}

}  // namespace mk::doctor
