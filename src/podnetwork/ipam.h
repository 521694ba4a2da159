#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/base/result.h"

namespace mk::podnetwork {

// Places in this node's ranges of pod addresses: a pod has the same one in the range of each family. Goes
// round: a place freed a moment ago comes last, so that nobody's stale connection meets a new pod. Every
// change is on disk before it is used. Leases are of one boot.
class Ipam {
 public:
  explicit Ipam(std::string path) : path_(std::move(path)) {}

  // One range of each family; leases are kept while the first one stays.
  Result<void> load(std::vector<IpRange> ranges, const std::string& boot_id);
  // The same addresses for the same owner. kServiceUnavailable when all are taken.
  Result<std::vector<IpAddress>> acquire(const std::string& owner, const std::string& preferred = "");
  // After load(). An owner that does not prefer one of these addresses gets it only when no other is free.
  void reserve(const std::vector<std::string>& addresses);
  // Of the first range; 0 is the last address that a pod can have.
  IpAddress address_from_end(std::size_t count) const { return ranges_.front().at(last_place() - count); }
  Result<void> release(const std::string& owner);
  using Leases = std::map<std::string, std::vector<IpAddress>>;  // by owner
  Leases leases() const;
  // The first addresses of the ranges in the file, separated by commas. It needs no load().
  std::string saved_networks() const;

 private:
  Result<void> save() const;
  std::uint32_t last_place() const;
  std::optional<std::uint32_t> place_of(const std::string& address) const;
  std::optional<std::uint32_t> next_free_place();
  std::vector<IpAddress> addresses_at(std::uint32_t place) const;

  std::string path_, boot_id_;
  std::vector<IpRange> ranges_;
  std::uint32_t next_ = 2;                       // the first is the node's own
  std::map<std::string, std::uint32_t> leases_;  // by owner
  std::set<std::uint32_t> taken_, reserved_;
};

}  // namespace mk::podnetwork
