#include "ingress/host_owners.h"

#include <algorithm>

#include "cluster/world.h"
#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kStoredBytesMax = 768 << 10, kStoredBytesOfNamespace = 32 << 10;  // in one Secret

std::string reservation_line(const HostClaim& claim) {
  return claim.host + " " + claim.ns;
}

}  // namespace

void HostOwners::decide(std::vector<HostClaim> claims, std::string_view stored) {
  std::ranges::stable_sort(claims, is_older, &HostClaim::about);
  const auto lines = split(stored, '\n');
  const std::set<std::string_view> kept(lines.begin(), lines.end());
  for (const HostClaim& claim : claims)
    if (!kept.empty() && kept.contains(reservation_line(claim)) && !first_.contains(claim.host)) grant(claim);
  for (const HostClaim& claim : claims) {
    const HostClaim* rival = rival_of(claim);
    const bool is_refused =
        rival != nullptr && settings_.reservation() != Enforcement::kOff && !settings_.is_trusted(claim.ns);
    if (is_refused || (rival != nullptr && rival->host == claim.host))
      conflicts_.push_back({claim, *rival, is_refused});
    if (!is_refused || settings_.reservation() != Enforcement::kEnforce) grant(claim);
  }
}

// The first claim of the host, or else of a wildcard for it, if that is another tenant's. The wildcards of
// the operator reserve nothing.
const HostClaim* HostOwners::rival_of(const HostClaim& claim) const {
  const auto* found = find_by_host(first_, claim.host);
  // A Gateway's wildcard covers all names of the equal wildcard of an Ingress, which has another key.
  if (const auto equal = first_.find("*" + claim.host);
      equal != first_.end() && (found == nullptr || found->first != claim.host))
    found = &*equal;
  if (found == nullptr) return nullptr;
  const HostClaim& first = found->second;
  const bool yields = first.host != claim.host && settings_.is_trusted(first.ns);
  return yields || tenant_of(first.ns) == tenant_of(claim.ns) ? nullptr : &first;
}

void HostOwners::grant(const HostClaim& claim) {
  if (const auto [first, is_new] = first_.try_emplace(claim.host, claim); is_new)
    granted_.push_back(&first->second);
  TenantOrder& tenants = by_host_[claim.host];
  // An Ingress's wildcard must not hide the equal one of a Gateway, which has another key.
  if (tenants.empty() && claim.host.starts_with('*'))
    if (const auto wider = by_host_.find(claim.host.substr(1)); wider != by_host_.end())
      tenants = wider->second;
  tenants.try_emplace(tenant_of(claim.ns), tenants.size());
  if (!claim.host.starts_with('.')) return;
  if (const auto narrower = by_host_.find("*" + claim.host); narrower != by_host_.end())
    narrower->second.try_emplace(tenant_of(claim.ns), narrower->second.size());
}

std::string HostOwners::reservations() const {
  std::map<std::string_view, std::size_t> used;
  std::vector<std::string> lines;
  std::size_t total = 0;
  for (const HostClaim* claim : granted_) {
    std::string line = reservation_line(*claim);
    std::size_t& of_namespace = used[claim->ns];
    of_namespace += line.size();
    if (line.find('\n') != std::string::npos || total + line.size() > kStoredBytesMax ||
        of_namespace > kStoredBytesOfNamespace)
      continue;
    total += line.size() + 1;
    lines.push_back(std::move(line));
  }
  std::ranges::sort(lines);
  return join(lines, "\n");
}

std::string HostOwners::tenant_of(std::string_view ns) const {
  return settings_.is_trusted(ns) ? "" : std::string(ns);
}

std::size_t HostOwners::place_of(const std::string& tenant, const std::string& host) const {
  const auto* found = find_by_host(by_host_, host);
  if (found == nullptr) return 0;
  const auto place = found->second.find(tenant);
  return place == found->second.end() ? SIZE_MAX : place->second;
}

api::Object HostOwners::first_object(const std::string& host) const {
  const auto* found = find_by_host(first_, host);
  return found == nullptr ? api::Object() : found->second.about;
}

bool HostOwners::may_serve(std::string_view ns, const std::string& host) const {
  return settings_.reservation() != Enforcement::kEnforce || settings_.is_trusted(ns) ||
         place_of(std::string(ns), host) != SIZE_MAX;
}

bool HostOwners::is_first(std::string_view ns, const std::string& host) const {
  return settings_.ranking() != Enforcement::kEnforce || settings_.is_trusted(ns) ||
         place_of(std::string(ns), host) == 0;
}

}  // namespace mk::gateway
