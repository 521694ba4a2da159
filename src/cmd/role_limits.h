#pragma once

#include <optional>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/base/advice_steps.h"

// Whether a role lets its holder reach more of the cluster than it was given for. All pure.
namespace mk::cmd {

struct RoleGrant {
  std::string role;                       // a ClusterRole
  std::vector<std::string> namespaces;    // empty: the whole cluster
  std::vector<std::string> trusted = {};  // API groups of add-ons that act only within a namespace

  // The owner has asked for an administrator, so there is no limit to keep.
  bool is_unlimited() const { return role == "cluster-admin" && namespaces.empty(); }
};

struct AccessPolicy {
  std::vector<api::Object> cluster_roles, roles;
  std::vector<api::Object> bindings;  // of both kinds
};

// One way out of a grant, and what closes it.
struct Escape {
  std::string how;
  std::string remedy;  // If there is a step, this text leads up to it.
  std::optional<AdviceStep> step = {};
};

// False for the groups whose objects are known to act outside of their namespace.
bool can_be_trusted(const std::string& group);

// Whether the role allows more than to look. Its holder then has what the pods and the service accounts of
// its namespaces have.
bool controls_namespaces(const AccessPolicy& policy, const RoleGrant& grant);

// The ways out through the rules of the role.
std::vector<Escape> escapes_by_role(const AccessPolicy& policy, const RoleGrant& grant);
// The ways out through the bindings of the service accounts that the holder can use.
std::vector<Escape> escapes_by_bindings(const AccessPolicy& policy, const RoleGrant& grant);

}  // namespace mk::cmd
