#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/rt/clock.h"

// What is wrong with a cluster, read off its objects.
namespace mk::doctor {

struct Finding {
  std::string about;        // "pod shop/front", "node van-2"
  std::string what;         // one sentence
  std::string cure;         // one command
  std::string reason = {};  // Kubernetes' own where it has one: "CrashLoopBackOff"

  std::string summary() const { return reason.empty() ? what : reason + ": " + what; }
};

api::JsonArray findings_json(const std::vector<Finding>& findings);

inline constexpr const char* kHealthPath =
    "/mk/v1/health";  // {"items": findings about that server's machine}
inline constexpr const char* kTwoServers =
    "the cluster has two servers, so the loss of either stops all writes; add a third server or a witness, "
    "or remove one";
inline constexpr const char* kQuorumCure =
    "mk server --cluster-reset    # with mk stopped, on a server with an intact store, and only if the "
    "others "
    "are lost or damaged";

// Lists that the rules read.
struct Collection {
  const char* name;  // "pods"
  const char* path;  // "/api/v1/pods"
};
std::span<const Collection> collections();

struct Cluster {
  std::map<std::string, api::Json, std::less<>>
      lists;  // by a collection's name; one that is missing is not judged
  rt::WallTime now;
  std::string failure;  // why the API gave no further lists; then only the servers are judged
};

// One finding for each line, which names a setting that asks for protection and is not in force.
std::vector<Finding> unapplied_protections(const std::string& machine, std::string_view lines);

// What examine() has judged, and what it has not: "pods", "the pod network of van-2 (no result yet)".
struct Scope {
  std::vector<std::string> checked, unchecked;
};
Scope scope_of(const Cluster& cluster);

// Causes before what follows from them; the same trouble of several pods of one owner is told once.
std::vector<Finding> examine(const Cluster& cluster);

}  // namespace mk::doctor
