#include <set>

#include "mk/base/strings.h"
#include "rules.h"

namespace mk::doctor {

Advice reset_advice() {
  return decide(
      AdviceStep::on_machine("mk server --cluster-reset"),
      "with mk stopped, on a server with an intact store, and only if the others are lost or damaged");
}

Findings machine_findings(const Cluster& cluster) {
  Findings out;
  // The command, the server and its node may all have examined one machine.
  std::set<std::string> seen, texts;
  for (const api::Json& each : items(cluster, "health")) {
    Finding finding = finding_from_json(each);
    texts.insert(finding.what);
    if (seen.insert(finding.about + finding.what).second) out.push_back(std::move(finding));
  }
  // A node speaks only about itself, and gives no command. A rule reports its network check.
  constexpr std::size_t kOfNodeMax = 32, kTextMax = 1500;
  for (const auto& [node, diagnosis] : cluster.diagnoses)
    for (const api::Json& each : std::views::take(api::list(diagnosis, "problems"), kOfNodeMax)) {
      const std::string about(api::str(each, "about")), what(api::str(each, "what")),
          why(api::str(each, "reason"));
      const std::string rendered = render(Finding("", "OtherProblem", what),
                                          {.start_method = cluster.start_method}, ContainerOutput::kOmitted)
                                       .what;
      if (texts.contains(rendered) || texts.contains(what) || about == "node " + node ||
          why == kReconcileFailed)
        continue;
      const std::string text = replace_all(about.empty() ? what : about + ": " + what, "\n", " ");
      out.push_back(finding_with_reported_reason("node " + node, why, "OtherProblem", excerpt(text, kTextMax),
                                                 inspect_on("that machine", "mk doctor")));
    }
  return out;
}

Findings examine_control_plane(const Cluster& cluster) {
  Findings out;
  int voters = 0, reachable = 0, working = 0;
  for (const api::Json& server : items(cluster, "servers")) {
    const auto role = api::str(server, "role");
    if (role != "voter" && role != "leader") continue;
    ++voters;
    if (!api::flag(server, "reachable")) continue;
    ++reachable;
    if (api::flag(server, "countsForQuorum", true)) ++working;
  }
  if (voters > 0 && 2 * reachable <= voters) {
    out.push_back({"cluster", "QuorumLost",
                   "only " + std::to_string(reachable) + " of " + std::to_string(voters) +
                       " servers can be reached, and writes need more than half. Start mk on the others, "
                       "also on one that you want to remove",
                   reset_advice()});
  } else if (voters > 0 && 2 * working <= voters) {
    out.push_back({"cluster", "QuorumUnhealthy",
                   "only " + std::to_string(working) + " of " + std::to_string(voters) +
                       " servers can store writes, and writes need more than half",
                   inspect("mk members", "repair the servers that it marks")});
  } else if (voters == 2) {
    out.push_back(
        {"cluster", "TwoServers", kTwoServers,
         inspect("mk members", "shows the IDs; mk node remove ID takes a server out while both run")});
  }
  if (!cluster.failure.empty())
    out.push_back({"cluster", "APIUnavailable", "no objects were examined: " + excerpt(cluster.failure),
                   inspect(AdviceStep::show_log()).on("a server")});
  return out;
}

}  // namespace mk::doctor
