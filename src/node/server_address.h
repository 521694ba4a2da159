#pragma once

#include "mk/apiserver/servers.h"
#include "mk/instance/own_addresses.h"
#include "mk/instance/server_files.h"
#include "mk/net/client.h"

namespace mk::node {

// Saves the URL that `mk token create --print-join-command` prints.
void write_join_url(const instance::Options& options, const instance::OwnAddresses& own, int api_port);
// GET /mk/v1/site: its name, and where other machines reach the API. The references must outlive the task.
rt::Task<Result<api::Json>> describe_site(const instance::Options& options, const instance::OwnAddresses& own,
                                          int api_port);

std::string site_name_of(const instance::Options& options);
// To this server's own API, as an administrator.
net::ClientOptions admin_connection(const instance::Options& options, const instance::ServerFiles& files);
// "10.0.0.2:6443" of each other server that is no witness, the reachable ones first.
std::vector<std::string> other_api_addresses(const apiserver::Servers& servers);

}  // namespace mk::node
