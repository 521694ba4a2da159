#pragma once

#include <optional>
#include <string>
#include <vector>

#include "mk/instance/network_settings.h"

namespace mk::instance {

// This machine's address of each of the families, in their order: --node-ip, or what the machine says. One
// that it has not is left out.
Result<std::vector<std::string>> node_addresses(const Options& options,
                                                const std::vector<IpFamily>& families);

// What has become of the `known` addresses, the first of which was on `interface`. An address that is gone
// without another one in its place, as with a pulled cable, stays.
std::vector<std::string> present_addresses(const Options& options, const std::vector<IpFamily>& families,
                                           const std::vector<std::string>& known,
                                           const std::string& interface);

// --advertise-address, or else a --bind-address of this family that others can reach; "": neither.
std::string fixed_advertised_address(const Options& options, IpFamily family);
// Where other servers find this one: that address, or the node's address of the Services' first family.
Result<std::string> advertised_address(const Options& options);

// Of a server.
struct OwnAddresses {
  std::vector<std::string> node;
  std::string advertised;
  bool placeholder = false;  // the machine has no network yet
};
// Pods must reach the server by them, so none is 127.0.0.1. Without a network, the address of the API's
// service is the one that no other machine can have.
Result<OwnAddresses> choose_addresses(const Options& options, const NetworkSettings& network);
// What replaces a placeholder; nothing while the network is still missing.
std::optional<OwnAddresses> arrived_addresses(const Options& options, const NetworkSettings& network);

}  // namespace mk::instance
