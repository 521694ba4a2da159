#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "decision.h"
#include "mk/base/ip.h"
#include "mk/base/result.h"

// The requests to DRBD 8.4 that do not go through drbdsetup: the status, which is read twice a second, and
// those with a secret, which drbdsetup takes only as an argument. Blocking.
namespace mk::mirror {

// The blocks of ext4's metadata end with their own CRC32C, so that checksum would find two versions equal.
inline constexpr char kVerifyAlgorithm[] = "sha256";

struct Link {
  IpAddress own, peer;
  int port = 0;
  std::string secret;
  bool operator==(const Link&) const = default;
};

struct DeviceStatus {
  std::string resource;
  Device device;
  std::optional<Link> link;
  std::int64_t bytes = 0, bytes_out_of_sync = 0, bytes_read = 0, bytes_written = 0;
  std::string data_device = {}, metadata_device = {};
  bool can_compare = false, is_comparing = false;
  bool is_shutting_down = false, is_peer_shutting_down = false;  // see Resource::announce_shutdown()
};

// The states in DRBD's state word.
Device device_of_state(std::uint32_t word);

// nullopt: the kernel has no such device.
Result<std::optional<DeviceStatus>> read_device_status(int minor);
// DRBD refuses a peer that disagrees on `can_compare`, and v1.37.3+mk.3 connects without it.
Result<void> connect_resource(const std::string& resource, const Link& link, bool can_compare);
// Replaces the link's secret by one that no peer has, so that every later handshake fails.
Result<void> revoke_secret(const Link& link);

}  // namespace mk::mirror
