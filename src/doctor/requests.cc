#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

void examine_servers(const Cluster& cluster, Findings& out) {
  for (const Json& server : items(cluster, "servers")) {
    const std::string id(api::str(server, "id")), place(api::str(server, "peerAddress"));
    if (api::flag(server, "differs"))
      out.push_back(
          {"server " + id, "its state differs from that of the other servers", "mk members remove " + id});
    else if (!api::flag(server, "reachable", true))
      out.push_back({"server " + id, "the other servers cannot reach it at " + place,
                     "systemctl status mk    # on that machine"});
    else
      for (auto& problem : api::strings(server, "problems"))
        out.push_back({"server " + id, std::move(problem), "mk doctor    # on the machine at " + place,
                       "ServerUnhealthy"});
    for (const auto& flag : api::strings(server, "otherFlags"))
      out.push_back({"server " + id, "a flag differs from the leader's: " + flag,
                     "systemctl restart mk    # on that machine, with the others' flags"});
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
          {"server " + id,
           "its state is damaged, so it saves no snapshots and may not start again: " + reason(damage),
           servers.size() > 1
               ? "mk members remove " + id + "    # then follow its log to rejoin it"
               : "mk snapshot list    # save newer objects with kubectl, then stop mk and restore the "
                 "newest"});
    }
  }
}

// The requester chooses the identity, which need not be its own.
std::string requested_identity(const Json& request) {
  const auto asked = pki::parse_csr(base64_decode(api::str(request, "spec.request")).value_or(""));
  if (!asked.ok()) return "a certificate whose subject cannot be read";
  std::string out = "a certificate as " + asked->common_name;
  if (!asked->organizations.empty()) out += " in the groups " + join(asked->organizations, ", ");
  if (!asked->dns_names.empty()) out += " with the names " + join(asked->dns_names, ", ");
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
      out.push_back({about("apiservice", service),
                     "the aggregated API server is unavailable: " + reason(api::str(*available, "message")),
                     "mk kubectl describe " + argument_of(service, "apiservice")});
  }
  for (const Json& request : items(cluster, "requests")) {
    const std::int64_t age = seconds_since(cluster, request, "metadata.creationTimestamp");
    if (age > kPatience && api::list(request, "status.conditions").empty())
      out.push_back({about("certificate request", request),
                     "it has been pending approval" + for_how_long(age) + "; " +
                         std::string(api::str(request, "spec.username")) + " asked for " +
                         requested_identity(request),
                     "mk kubectl describe " + argument_of(request, "csr") +
                         "    # an approval gives the requester all rights of that identity, so deny a "
                         "request that you do not expect"});
  }
  return out;
}

}  // namespace mk::doctor
