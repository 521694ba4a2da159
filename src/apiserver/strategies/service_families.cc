#include <fmt/format.h>

#include <algorithm>

#include "mk/base/ip.h"
#include "strategies/ip_fields.h"
#include "strategies/service_rules.h"

// Which addresses a Service gets: one, or one of each family (KEP-563).
namespace mk::apiserver {

using api::Json;

namespace {

constexpr std::string_view kSingle = "SingleStack", kPrefer = "PreferDualStack",
                           kRequire = "RequireDualStack";

std::string_view other_family(std::string_view family) {
  return family == "IPv4" ? "IPv6" : "IPv4";
}

bool is_configured(const std::vector<std::string>& families, std::string_view family) {
  return std::find(families.begin(), families.end(), family) != families.end();
}

// Says the policy alone that there is to be one address, then the second one goes.
void release_second(Json& spec, const Json& old) {
  for (const std::string_view field : {"clusterIPs", "ipFamilies"})
    if (auto* values = edit_list(spec, field);
        values != nullptr && values->size() > 1 && same(spec, old, field))
      values->resize(1);
}

void check_policy(const Json& spec, const Json& old, const Path& path, Report& report) {
  const auto policy = api::str(spec, "ipFamilyPolicy");
  for (const auto& [field, one, several] : {std::tuple("clusterIPs", "cluster IP", "cluster IPs"),
                                            std::tuple("ipFamilies", "IP family", "IP families")}) {
    const auto now = api::list(spec, field).size(), before = api::list(old, field).size();
    if (policy == kSingle && now == 2)
      report.invalid(
          path, policy,
          fmt::format("must be 'RequireDualStack' or 'PreferDualStack' when multiple {} are specified",
                      several));
    if (policy != kSingle && now == 1 && before == 2)
      report.invalid(path, policy, fmt::format("must be 'SingleStack' to release the secondary {}", one));
  }
}

// Those of the addresses that are given.
void infer_families(Json& spec, const std::vector<std::string>& of_cluster, const Path& path,
                    Report& report) {
  const auto& addresses = api::list(spec, "clusterIPs");
  auto families = api::list(spec, "ipFamilies");
  if (is_headless(spec)) return;
  for (std::size_t i = families.size(); i < addresses.size(); ++i) {
    const std::string family = words_of(family_of(text_of(addresses[i]))).name;
    if (!is_configured(of_cluster, family))
      report.invalid(path[i], Json(addresses), family + " is not configured on this cluster");
    families.push_back(api::text(family));
  }
  if (!families.empty()) api::set(spec, "ipFamilies", std::move(families));
}

// An update that leaves a Service as it is does not give it another address, whatever the cluster has got
// since.
bool stays_preferring(const Json& spec, const Json& old) {
  const auto prefers = [](const Json& one) { return api::str(one, "ipFamilyPolicy") == kPrefer; };
  return prefers(spec) && prefers(old) && same(spec, old, "type") && same(spec, old, "clusterIPs") &&
         same(spec, old, "ipFamilies");
}

}  // namespace

void choose_families(Json& spec, const Json& old, const std::vector<std::string>& of_cluster,
                     Report& report) {
  if (!needs_cluster_ip(spec) || stays_preferring(spec, old)) return;
  // Nobody but the owner of its endpoints knows their families.
  const bool free = is_headless(spec) && api::object(spec, "selector").empty();
  if (!api::find(spec, "ipFamilyPolicy"))
    api::set(spec, "ipFamilyPolicy", api::text(api::str(old, "ipFamilyPolicy", free ? kRequire : kSingle)));
  const Path path("spec"), policy = path.child("ipFamilyPolicy"), families_path = path.child("ipFamilies"),
                           addresses = path.child("clusterIPs");
  validate_address_fields(spec, path, report);
  if (report.count() > 0) return;
  const bool single = api::str(spec, "ipFamilyPolicy") == kSingle;
  if (single) release_second(spec, old);
  check_policy(spec, old, policy, report);
  infer_families(spec, of_cluster, addresses, report);
  if (report.count() > 0) return;
  auto families = api::strings(spec, "ipFamilies");
  if (!free && api::str(spec, "ipFamilyPolicy") == kRequire && of_cluster.size() < 2)
    report.invalid(policy, kRequire, "this cluster is not configured for dual-stack services");
  for (std::size_t i = 0; !free && i < families.size(); ++i)
    if (!is_configured(of_cluster, families[i]))
      report.invalid(families_path[i], std::string_view(families[i]), "not configured on this cluster");
  if (report.count() > 0) return;
  if (families.empty()) families.push_back(of_cluster.front());
  if (!single && families.size() == 1 && (free || of_cluster.size() == 2))
    families.emplace_back(other_family(families.front()));
  api::set(spec, "ipFamilies", api::texts(families));
}

void validate_address_fields(const Json& spec, const Path& path, Report& report) {
  const auto& addresses = api::list(spec, "clusterIPs");
  const auto& families = api::list(spec, "ipFamilies");
  const Path addresses_path = path.child("clusterIPs"), families_path = path.child("ipFamilies");
  const auto single = api::str(spec, "clusterIP");
  if (addresses.empty() && !single.empty()) {
    report.required(addresses_path);
  } else if (!addresses.empty() && single.empty()) {
    report.invalid(addresses_path, Json(addresses), "must be empty when `clusterIP` is not specified");
  } else if (!addresses.empty() && text_of(addresses[0]) != single) {
    report.invalid(addresses_path, Json(addresses), "first value must match `clusterIP`");
  }
  for (std::size_t i = 0; i < families.size(); ++i) {
    const auto family = text_of(families[i]);
    if (family != "IPv4" && family != "IPv6")
      report.not_supported(families_path[i], family, {"IPv4", "IPv6"});
    if (std::find(families.begin(), families.begin() + static_cast<std::ptrdiff_t>(i), families[i]) !=
        families.begin() + static_cast<std::ptrdiff_t>(i))
      report.duplicate(families_path[i], family);
  }
  check_enum(spec, "ipFamilyPolicy", {"PreferDualStack", "RequireDualStack", "SingleStack"}, path, report,
             Presence::kOptional);
  const std::size_t before = report.count();
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    const auto address = text_of(addresses[i]);
    if (i > 0 || address != "None") {
      report.check(addresses_path[i], address, check_strict_ip(address));
    } else if (addresses.size() > 1) {
      report.invalid(addresses_path, Json(addresses), "'None' must be the first and only value");
    }
  }
  const bool unreadable = report.count() > before;
  if (addresses.size() > 2) report.invalid(addresses_path, Json(addresses), "may only hold up to 2 values");
  if (unreadable || is_headless(spec)) return;
  const auto family_at = [&](std::size_t i) { return words_of(family_of(text_of(addresses[i]))).name; };
  if (addresses.size() == 2 && std::string_view(family_at(0)) == family_at(1))
    report.invalid(addresses_path, Json(addresses), "may specify no more than one IP for each IP family");
  for (std::size_t i = 0; i < std::min(addresses.size(), families.size()); ++i)
    if (text_of(families[i]) == other_family(family_at(i)))
      report.invalid(
          addresses_path[i], addresses[i],
          fmt::format("expected an {} value as indicated by `ipFamilies[{}]`", text_of(families[i]), i));
}

}  // namespace mk::apiserver
