#include "cluster/home.h"

#include <fmt/core.h>
#include <ifaddrs.h>
#include <netdb.h>

#include <algorithm>

#include "mk/api/record.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/volumes/placement.h"

namespace mk::compose {
namespace {

namespace corev1 = api::corev1;

std::set<std::string, std::less<>> own_addresses() {
  std::set<std::string, std::less<>> out;
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) return out;
  for (const ifaddrs* each = first; each != nullptr; each = each->ifa_next) {
    std::array<char, NI_MAXHOST> text{};
    if (each->ifa_addr != nullptr && ::getnameinfo(each->ifa_addr, sizeof(sockaddr_storage), text.data(),
                                                   text.size(), nullptr, 0, NI_NUMERICHOST) == 0)
      out.emplace(text.data());
  }
  ::freeifaddrs(first);
  return out;
}

// Two sites may have the same address, and containers share the ID of a boot, so both must match.
bool is_this_machine(const api::Object& node) {
  static const std::string boot(trim(read_file("/proc/sys/kernel/random/boot_id").value_or("")));
  static const auto addresses = own_addresses();
  const auto status = corev1::Node(node).status();
  return status.node_info().boot_id() == boot && std::ranges::any_of(status.addresses(), [](auto each) {
           return addresses.contains(each.address());
         });
}

Result<api::Object> choose_node(const Space& space, const std::string& name) {
  MK_ASSIGN(const auto nodes, space.list_everywhere(api::resources::kNodes));
  const auto found = std::ranges::find_if(nodes, [&name](const api::Object& each) {
    return name.empty() ? is_this_machine(each) : each.name() == name;
  });
  if (found != nodes.end()) return *found;
  if (!name.empty())
    return Error(Reason::kNotFound, fmt::format("the cluster has no node {}; run `mk doctor`", name));
  if (nodes.size() == 1) return nodes.front();
  return Error(
      Reason::kInvalid,
      fmt::format("the cluster has {} nodes, and a project runs on one; name it with --node", nodes.size()));
}

constexpr std::string_view kDockerRecords = "compose.mk.io/docker";

std::vector<DockerRecord> docker_records_of(const api::Object& claim) {
  return api::record::parse<std::vector<DockerRecord>>(claim.annotation(kDockerRecords), charged_data())
      .value_or({});
}

// A claim whose adoption was interrupted counts as new.
bool has_arrived(const api::Object& claim, const api::Object& volume) {
  if (claim.find_annotation(api::places::kAwaitsAdoption)) return false;
  return volume || corev1::PersistentVolumeClaim(claim).spec().volume_name().empty() ||
         !claim.annotation(api::volume::kBindCompleted).empty();
}

}  // namespace

Result<api::Object> volume_of(const Space& space, const api::Object& claim) {
  const std::string_view name = corev1::PersistentVolumeClaim(claim).spec().volume_name();
  return name.empty() ? api::Object() : space.find(api::volume::kVolumes, name);
}

Result<void> write_docker_record(const Space& space, const std::string& claim, const DockerRecord& record) {
  MK_ASSIGN(const api::Object object, space.find(api::volume::kClaims, claim));
  if (!object) return Error(Reason::kConflict, fmt::format("the claim {} was deleted meanwhile", claim));
  std::vector<DockerRecord> all = docker_records_of(object);
  std::erase_if(all, [&record](const DockerRecord& each) { return each.path == record.path; });
  all.push_back(record);
  return space.annotate(object, kDockerRecords, api::to_json(api::record::encode(all)));
}

Result<Home> find_home(const Space& space, const std::string& wanted_node) {
  Home out;
  std::string node;
  MK_ASSIGN(const auto claims, space.list(api::volume::kClaims));
  for (const api::Object& claim : claims) {
    if (claim.deleting())
      return Error(
          Reason::kConflict,
          fmt::format("the claim {} is being deleted; run `mk compose down`, so that its pods release it",
                      claim.key().str()));
    MK_ASSIGN(const api::Object volume, volume_of(space, claim));
    const std::string_view its_node =
        volume ? api::volume::data_node(volume) : claim.annotation(api::volume::kSelectedNode);
    if (!its_node.empty() && (node.empty() || claim.name() == kAnonymousClaim)) node = its_node;
    if (!has_arrived(claim, volume)) continue;
    const bool has_lost_data =
        volume && volume.annotation(api::volume::kLocalPathData) == api::volume::kDataMissing;
    out.volumes[std::string(claim.name())] = {static_cast<bool>(volume), has_lost_data,
                                              volume ? volumes::directory_of(volume) : "",
                                              docker_records_of(claim)};
    const bool is_adopted = volume && api::places::is_adopted(volume);
    out.site.claims.push_back({std::string(claim.name()), std::string(claim.annotation(kSourceAnnotation)),
                               std::string(is_adopted ? volume.annotation(api::places::kAdopted) : ""), "",
                               true});
  }
  if (!node.empty() && !wanted_node.empty() && node != wanted_node)
    return Error(
        Reason::kConflict,
        fmt::format("the project's data is on the node {}; `mk volume move` moves each claim", node));
  MK_ASSIGN(out.node, choose_node(space, node.empty() ? wanted_node : node));
  out.site.is_this_machine = is_this_machine(out.node);
  // The manifests are made twice, so each answer is kept.
  using api::places::PathFacts;
  out.site.examine =
      [&space, name = std::string(out.node.name()),
       known = std::map<std::string, PathFacts>()](const std::string& path) mutable -> Result<PathFacts> {
    if (const auto found = known.find(path); found != known.end()) return found->second;
    MK_ASSIGN(const api::Json answer, space.access.run_job("examine", {{"node", name}, {"path", path}}));
    MK_ASSIGN(const PathFacts facts, api::record::decode<PathFacts>(answer));
    return known[path] = facts;
  };
  return out;
}

}  // namespace mk::compose
