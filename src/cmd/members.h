#pragma once

#include <cstdint>
#include <vector>

#include "kubeconfig_choice.h"
#include "mk/apiserver/servers.h"

// The steps by which a server leaves. `mk members remove` runs only these, and `mk node remove` has more.
namespace mk::cmd {

using ServerList = std::vector<apiserver::ServerInfo>;

// This needs no quorum.
Result<ServerList> list_servers(const KubeconfigChoice& kubeconfig);

// Returns the servers once the cluster has a leader, and would have a quorum without the server `id`. The id
// 0 asks only for the leader. A server that has just started gets a few seconds.
Result<ServerList> check_departure(const KubeconfigChoice& kubeconfig, std::uint64_t id);

// The choice that asks a server other than `id`, if this machine reaches one.
KubeconfigChoice through_other_server(KubeconfigChoice kubeconfig, const ServerList& servers,
                                      std::uint64_t id);

// Waits until a voter other than `id` has each pushed image.
Result<void> hand_over_images(const KubeconfigChoice& kubeconfig, const ServerList& servers,
                              std::uint64_t id);

// Hands over the leadership if the server has it, and ends its membership.
Result<void> end_membership(const KubeconfigChoice& kubeconfig, std::uint64_t id);

}  // namespace mk::cmd
