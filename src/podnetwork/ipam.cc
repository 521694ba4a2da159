#include "ipam.h"

#include <algorithm>

#include "mk/api/json.h"
#include "mk/base/files.h"
#include "mk/host/fs.h"
#include "names/podnetwork.h"

namespace mk::podnetwork {

Result<void> Ipam::load(std::vector<IpRange> ranges, const std::string& boot_id) {
  for (const auto& range : ranges)
    if (range.size() < 8)
      return Error(Reason::kInvalid,
                   "the pod CIDR " + range.str() + " is too small: it has to have 8 addresses");
  ranges_ = std::move(ranges);
  boot_id_ = boot_id;
  next_ = 2;
  leases_.clear();
  taken_.clear();
  const auto text = read_file(path_);
  if (!text.ok()) return text.error().is(Reason::kNotFound) ? ok() : Result<void>(text.error());
  const auto json = api::parse_json(*text, own_data());
  if (!json.ok() || api::str(*json, "network") != ranges_.front().at(0).str())
    return ok();  // another CIDR: start anew
  next_ = static_cast<std::uint32_t>(api::num(*json, "next", 2));
  if (api::str(*json, "boot") != boot_id) return ok();
  for (const auto& lease : api::object(*json, "leases")) {
    if (!lease.value().is_string()) continue;
    const auto address = IpAddress::parse(lease.value().get_string());
    if (!address || !ranges_.front().contains(*address)) continue;
    const auto place = ranges_.front().piece_of(*address, words_of(address->family()).bits);
    leases_[std::string(lease.key())] = static_cast<std::uint32_t>(place);
    taken_.insert(static_cast<std::uint32_t>(place));
  }
  return ok();
}

std::string Ipam::saved_networks() const {
  const api::Json json = api::parse_json(read_file(path_).value_or(""), own_data()).value_or(nullptr);
  const std::string second(api::str(json, "secondNetwork"));
  return std::string(api::str(json, "network")) + (second.empty() ? "" : "," + second);
}

Result<void> Ipam::save() const {
  api::JsonObject out, leases;
  for (const auto& [owner, place] : leases_) leases[owner] = ranges_.front().at(place).str();
  out["network"] = ranges_.front().at(0).str();
  if (ranges_.size() > 1) out["secondNetwork"] = ranges_[1].at(0).str();
  out["boot"] = boot_id_;
  out["next"] = next_;
  out["leases"] = std::move(leases);
  // Not flushed: a power cut ends all pods, and with them their leases.
  return replace_file(path_, api::to_json(out));
}

std::vector<IpAddress> Ipam::addresses_at(std::uint32_t place) const {
  std::vector<IpAddress> out;
  out.reserve(ranges_.size());
  for (const auto& range : ranges_) out.push_back(range.at(place));
  return out;
}

std::uint32_t Ipam::last_place() const {
  std::uint64_t size = 1U << 20;  // more pods than any node runs
  for (const auto& range : ranges_) size = std::min(size, range.size());
  return static_cast<std::uint32_t>(size) - 2;  // the broadcast address is behind it
}

std::optional<std::uint32_t> Ipam::place_of(const std::string& address) const {
  const auto parsed = IpAddress::parse(address);
  for (const auto& range : ranges_) {
    if (!parsed || !range.contains(*parsed)) continue;
    const auto place = range.piece_of(*parsed, words_of(parsed->family()).bits);
    if (place >= 2 && place <= last_place()) return static_cast<std::uint32_t>(place);
  }
  return std::nullopt;
}

void Ipam::reserve(const std::vector<std::string>& addresses) {
  reserved_.clear();
  for (const auto& address : addresses)
    if (const auto place = place_of(address)) reserved_.insert(*place);
}

std::optional<std::uint32_t> Ipam::next_free_place() {
  const std::uint32_t last = last_place();
  std::optional<std::uint32_t> reserved;
  for (std::uint32_t tried = 0; tried < last; ++tried) {
    if (next_ < 2 || next_ > last) next_ = 2;
    const std::uint32_t place = next_++;
    if (taken_.contains(place)) continue;
    if (!reserved_.contains(place)) return place;
    reserved = place;
  }
  return reserved;
}

Result<std::vector<IpAddress>> Ipam::acquire(const std::string& owner, const std::string& preferred) {
  if (const auto lease = leases_.find(owner); lease != leases_.end()) return addresses_at(lease->second);
  auto place = place_of(preferred);
  if (!place || taken_.contains(*place)) place = next_free_place();
  if (!place) return Error(Reason::kServiceUnavailable, "no free pod address in " + ranges_text(ranges_));
  leases_[owner] = *place;
  if (auto saved = save(); !saved.ok()) {
    leases_.erase(owner);
    return std::move(saved).error();
  }
  taken_.insert(*place);
  return addresses_at(*place);
}

Ipam::Leases Ipam::leases() const {
  Leases out;
  for (const auto& [owner, place] : leases_) out[owner] = addresses_at(place);
  return out;
}

Result<void> Ipam::release(const std::string& owner) {
  const auto lease = leases_.find(owner);
  if (lease == leases_.end()) return ok();
  taken_.erase(lease->second);
  leases_.erase(lease);
  return save();
}

}  // namespace mk::podnetwork
