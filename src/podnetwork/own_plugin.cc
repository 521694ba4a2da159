#include "own_plugin.h"

#include <cstdio>
#include <cstdlib>

#include "mk/base/files.h"
#include "mk/podnetwork/added_plugins.h"
#include "pod_link.h"

namespace mk::podnetwork {
namespace {

using cni::Json;

constexpr int kPluginFailed = 999;  // CNI's code for an error of the plugin's own

std::string cni_variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<RoutedNetwork::Lease> read_lease(const Json& link) {
  RoutedNetwork::Lease out;
  out.plan.mtu = static_cast<int>(api::num(link, "mtu"));
  for (const Json& each : api::list(link, "addresses")) {
    const auto address = IpRange::parse(api::str(each, "address"));
    const auto cluster = IpRange::parse(api::str(each, "cluster"));
    if (!address || !cluster) return Error(Reason::kInvalid, "the node's description of eth0 is damaged");
    out.addresses.push_back(address->address);
    out.plan.ranges.push_back({address->network(), *cluster, {}});
  }
  return out;
}

Result<Json> add_own_link(const std::string& links, const Json& request) {
  const std::string container = cni_variable("CNI_CONTAINERID"), space = cni_variable("CNI_NETNS");
  const auto text = read_file(links + "/" + container);
  if (container.find('/') != std::string::npos || !text.ok() || cni_variable("CNI_IFNAME") != cni::kInterface)
    return Error(Reason::kInvalid, "this plugin only creates eth0 of a pod that mk is starting");
  if (!cni::is_since(request, "0.3.0"))
    return Error(Reason::kInvalid, "this plugin needs a cniVersion from 0.3.0 to 1.1.0");
  MK_ASSIGN(const Json link, api::parse_json(*text, own_data()));
  MK_ASSIGN(const auto lease, read_lease(link));
  const std::string sandbox_id(api::str(link, "sandbox"));
  MK_TRY(connect_pod(lease.plan, lease.addresses, sandbox_id, space));
  MK_ASSIGN(Netlink pod, Netlink::open_in(space));
  api::JsonArray interfaces, ips, routes;
  interfaces.push_back(api::JsonObject{{"name", api::text(pod_link_name(sandbox_id))}});
  interfaces.push_back(api::JsonObject{{"name", cni::kInterface},
                                       {"mac", api::text(pod.link(cni::kInterface).value_or(LinkInfo()).mac)},
                                       {"sandbox", api::text(space)}});
  for (std::size_t i = 0; i < lease.addresses.size(); ++i) {
    const IpRange& pods = lease.plan.ranges[i].pods;
    const Json gateway = api::text(pods.at(1).str());
    api::JsonObject ip{{"address", api::text(IpRange{lease.addresses[i], pods.prefix}.str())},
                       {"gateway", gateway},
                       {"interface", 1}};
    if (!cni::is_since(request, "1.0.0")) ip["version"] = pods.address.is_v4() ? "4" : "6";
    ips.push_back(std::move(ip));
    for (const IpRange& to : {lease.plan.ranges[i].cluster, IpRange{pods.address, 0}})
      routes.push_back(api::JsonObject{{"dst", api::text(to.network().str())}, {"gw", gateway}});
  }
  return Json(api::JsonObject{{"interfaces", interfaces}, {"ips", ips}, {"routes", routes}});
}

// Null is an answer without output.
Result<Json> answer_cni_command(const std::string& links, const Json& request) {
  const std::string command = cni_variable("CNI_COMMAND");
  if (command == "ADD") return add_own_link(links, request);
  if (command == "VERSION")
    return Json(
        api::JsonObject{{"supportedVersions", api::JsonArray{"0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"}}});
  // The node removes eth0 after the DEL, whatever its outcome, and repairs the link while the pod runs.
  if (command == "DEL" || command == "CHECK" || command == "GC" || command == "STATUS") return Json();
  return Error(Reason::kInvalid, "CNI_COMMAND is not a command of CNI");
}

}  // namespace

Json cni::describe_link(const std::string& sandbox_id, const RoutedNetwork::Lease& lease) {
  api::JsonArray addresses;
  for (std::size_t i = 0; i < lease.addresses.size(); ++i) {
    const auto& ranges = lease.plan.ranges[i];
    addresses.push_back(
        api::JsonObject{{"address", api::text(IpRange{lease.addresses[i], ranges.pods.prefix}.str())},
                        {"cluster", api::text(ranges.cluster.str())}});
  }
  return api::JsonObject{
      {"sandbox", api::text(sandbox_id)}, {"mtu", lease.plan.mtu}, {"addresses", addresses}};
}

int run_cni_plugin(const std::string& links) {
  std::string input(std::size_t{1} << 20, '\0');
  input.resize(std::fread(input.data(), 1, input.size(), stdin));
  const Json request = api::parse_json(input, own_data()).value_or(Json());
  const auto answer = answer_cni_command(links, request);
  Json out =
      answer.ok()
          ? *answer
          : Json(api::JsonObject{{"code", kPluginFailed}, {"msg", api::text(answer.error().message())}});
  if (out.is_null()) return 0;
  out.as_object()["cniVersion"] = api::text(api::str(request, "cniVersion", "1.0.0"));
  std::puts(api::to_json(out).c_str());
  return answer.ok() ? 0 : 1;
}

}  // namespace mk::podnetwork
