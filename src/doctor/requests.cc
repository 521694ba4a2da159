#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

AdviceStep remove_member(std::string_view id) {
  return AdviceStep::on_cluster("mk members remove {}", {id});
}

void examine_servers(const Cluster& cluster, Findings& out) {
  for (const Json& server : items(cluster, "servers")) {
    const std::string id(api::str(server, "id")), place(api::str(server, "peerAddress"));
    if (api::flag(server, "differs"))
      out.push_back({"server " + id, "StateDiffers", "its state differs from that of the other servers",
                     decide(remove_member(id), "removes it from the cluster, so that it can rejoin")});
    else if (!api::flag(server, "reachable", true))
      out.push_back({"server " + id, "ServerUnreachable", "the other servers cannot reach it at " + place,
                     inspect(AdviceStep::show_status()).on("that machine")});
    else
      for (auto& problem : api::strings(server, "problems"))
        out.push_back({"server " + id, "ServerUnhealthy", std::move(problem),
                       inspect_on("the machine at " + place, "mk doctor")});
    for (const auto& flag : api::strings(server, "otherFlags"))
      out.push_back({"server " + id, "ServerFlagsDiffer", "a flag differs from the leader's: " + flag,
                     inspect(AdviceStep::restart_mk(), "with the others' flags").on("that machine")});
  }
}

// The entries of servers that were removed are not reported.
void examine_damage(const Cluster& cluster, Findings& out) {
  const auto& servers = items(cluster, "servers");
  for (const Json& report : items(cluster, "damage")) {
    for (const Json& server : servers) {
      const std::string id(api::str(server, "id"));
      const auto damage = entry(report, "data", id);
      if (damage.empty()) continue;
      out.push_back(
          {"server " + id, "StateDamaged",
           "its state is damaged, so it saves no snapshots and may not start again: " + excerpt(damage),
           servers.size() > 1
               ? decide(remove_member(id), "then follow its log to rejoin it")
               : inspect(AdviceStep::on_machine("mk snapshot list"),
                         "save newer objects with kubectl, then stop mk and restore the newest")});
    }
  }
}

// The requester chooses the identity, which need not be its own.
std::string requested_identity(const Json& request) {
  const auto asked = pki::parse_csr(base64_decode(api::str(request, "spec.request")).value_or(""));
  if (!asked.ok()) return "a certificate whose subject cannot be read";
  std::string out = "a certificate as " + quoted_text(asked->common_name);
  if (!asked->organizations.empty()) out += " in the groups " + quoted_text(join(asked->organizations, ", "));
  if (!asked->dns_names.empty()) out += " with the names " + quoted_text(join(asked->dns_names, ", "));
  if (!asked->ip_addresses.empty()) out += " with the addresses " + join(asked->ip_addresses, ", ");
  return out;
}

}  // namespace

Findings examine_requests(const Cluster& cluster) {
  Findings out;
  examine_damage(cluster, out);
  examine_servers(cluster, out);

  for (const Json& service : items(cluster, "apiservices")) {
    const Json* available = api::find_condition(service, "Available");
    if (available != nullptr && api::str(*available, "status") == "False")
      out.push_back(
          {about("apiservice", service), "APIServiceUnavailable",
           "the aggregated API server is unavailable: " + quoted_text(api::str(*available, "message")),
           inspect(kubectl("describe", "apiservice", service))});
  }
  for (const Json& request : items(cluster, "requests")) {
    const std::int64_t age = seconds_since(cluster, request, "metadata.creationTimestamp");
    if (age > kPatience && api::list(request, "status.conditions").empty())
      out.push_back({about("certificate request", request), "ApprovalPending",
                     "it has been pending approval" + for_how_long(age) + "; " +
                         excerpt(api::str(request, "spec.username")) + " asked for " +
                         requested_identity(request),
                     inspect(kubectl("describe", "csr", request),
                             "an approval gives the requester all rights of that identity, so deny a request "
                             "that you do not expect")});
  }
  return out;
}

}  // namespace mk::doctor
