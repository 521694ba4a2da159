#pragma once

#include <set>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/apiserver/servers.h"

// Which servers are ready endpoints of the Service kubernetes. The others stay listed as not ready, because
// agents and port reservations need all members.
namespace mk::apiserver {

// The members that have an API. The stored addresses may be outdated at a start, so this server is listed at
// `own_address` ("host:port"), and another one at a loopback address is left out.
std::vector<ServerInfo> endpoint_servers(std::vector<ServerInfo> members, const std::string& own_address);

// The leader decides.
bool decides_readiness(const std::vector<ServerInfo>& servers);

// The addresses that are not ready; never all of them. A server that does not decide keeps what `slice`, the
// stored EndpointSlice, says. It may be null.
std::set<std::string> unready_addresses(const std::vector<ServerInfo>& servers, const api::Object& slice);

// The same set as an EndpointSlice or an Endpoints object has it.
std::set<std::string> stored_unready_addresses(const api::Object& object);

}  // namespace mk::apiserver
