#include "server_settings.h"

#include <fmt/format.h>

#include "cluster_network.h"
#include "mk/api/local_names.h"
#include "mk/api/nodes.h"
#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/api/views/networkingv1.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/instance/host.h"
#include "mk/podnetwork/pod_network.h"

namespace mk::node {
namespace {

constexpr Log kSettingsLog("node");

// The flag's range of the same family, if `used` is not inside it.
const IpRange* range_without(const std::vector<IpRange>& ranges, const IpRange& used) {
  const IpRange* range = of_family(ranges, used.family());
  return range != nullptr && (!range->contains(used.address) || range->prefix > used.prefix) ? range
                                                                                             : nullptr;
}

std::optional<std::string> pod_range_mismatch(const std::vector<IpRange>& cluster,
                                              const std::vector<api::Object>& nodes) {
  for (const api::Object& node : nodes)
    for (const IpRange& used : api::pod_ranges(api::corev1::Node(node)))
      if (const IpRange* range = range_without(cluster, used))
        return fmt::format("--cluster-cidr is {}, but the pods of node {} have {}", range->str(), node.name(),
                           used.str());
  return std::nullopt;
}

std::optional<std::string> service_range_mismatch(const std::vector<IpRange>& service,
                                                  api::networkingv1::ServiceCIDR stored) {
  for (const auto text : stored.spec().cidrs()) {
    const auto used = IpRange::parse(text);
    const IpRange* range = used ? of_family(service, used->family()) : nullptr;
    // The API has the first address.
    if (range != nullptr && (range->at(1) != used->at(1) || range->prefix > used->prefix))
      return fmt::format("--service-cidr is {}, but the cluster's Services have {}", range->str(), text);
  }
  return std::nullopt;
}

}  // namespace

Result<void> ServerSettings::recall() {
  MK_ASSIGN(recalled_, instance::recall_settings(options_));
  return ok();
}

rt::Task<Result<std::vector<std::string>>> ServerSettings::range_mismatches() {
  std::vector<std::string> out;
  client::ListOptions cached;  // a report must not wait for a quorum
  cached.resource_version = "0";
  if (options_.flannel_backend != podnetwork::kNetworkPlugins) {
    MK_CO_ASSIGN(const auto nodes, co_await admin_->list(api::resources::kNodes, "", cached));
    if (auto text = pod_range_mismatch(network_.cluster, nodes.items)) out.push_back(std::move(*text));
  }
  cached.field_selector = "metadata.name=kubernetes";
  MK_CO_ASSIGN(const auto ranges, co_await admin_->list(api::resources::kServiceCidrs, "", cached));
  for (const api::Object& stored : ranges.items)
    if (auto text = service_range_mismatch(network_.service, stored)) out.push_back(std::move(*text));
  co_return out;
}

rt::Task<std::vector<Finding>> ServerSettings::invalid_ranges() {
  std::vector<Finding> out;
  if (options_.flannel_backend == podnetwork::kNetworkPlugins) co_return out;
  client::ListOptions cached;
  cached.resource_version = "0";
  const auto nodes = co_await admin_->list(api::resources::kNodes, "", cached);
  if (!nodes.ok()) co_return out;
  for (const auto& [name, problem] : api::invalid_pod_ranges(nodes->items, network_.cluster)) {
    const api::Object& node = *std::ranges::find(nodes->items, name, &api::Object::name);
    const bool is_server = node.find_label("node-role.kubernetes.io/control-plane").has_value();
    out.push_back(
        {"node " + name, "InvalidPodRange", problem + ", so no other node reaches its pods",
         Advice::decision(
             {AdviceStep::on_cluster("mk kubectl delete node {}", {name})},
             std::string("it gets a valid range when it registers again") +
                 (is_server ? "; with several servers this removes the server, which must then rejoin"
                            : ""))});
  }
  co_return out;
}

rt::Task<> ServerSettings::store(client::Client& admin) {
  admin_ = &admin;
  if (const std::string ignored = ignored_network_flag(options_); !ignored.empty())
    kSettingsLog.warn(ignored);
  for (const std::string* token : {&files_.token, &files_.agent_token})
    if (!instance::check_new_token("", *token).ok())
      kSettingsLog.warn("a join token is short enough to be guessed; `mk token rotate` replaces it");
  if (!recalled_.were_stored) {
    const auto mismatches = co_await range_mismatches();
    if (!mismatches.ok()) co_return;  // the next start stores them
    for (const std::string& text : *mismatches)
      kSettingsLog.error("a setting was changed after the first start; change it back", "why", text);
    if (!mismatches->empty()) co_return;
    recalled_.were_stored = true;  // from here on, a mismatch is not the fault of a setting
  }
  if (const auto stored = instance::store_settings(options_, recalled_); !stored.ok())
    kSettingsLog.warn("cannot store the cluster's settings", "error", stored.error().message());
}

void ServerSettings::require_restart(const std::string& what, const Error& why) {
  kSettingsLog.error("this server cannot use " + what + "; restart it", "error", why.message());
  restart_reason_ = "mk cannot use " + what + " without a restart: " + why.message();
}

rt::Task<std::vector<Finding>> ServerSettings::findings() {
  const std::string machine = "machine " + instance::host_name();
  std::vector<Finding> out;
  const auto restart = [](const char* condition) {
    return Advice::next_step(AdviceStep::restart_mk(), condition);
  };
  out.reserve(recalled_.ignored.size());
  for (const std::string& flag : recalled_.ignored)
    out.push_back({machine, "SettingIgnored",
                   flag + " as the cluster has stored it, so the flag has no effect",
                   restart("after you removed that setting")});
  if (const std::string ignored = ignored_network_flag(options_); !ignored.empty())
    out.push_back({machine, "SettingIgnored", ignored, restart("after you removed that setting")});
  if (!restart_reason_.empty())
    out.push_back({machine, "RestartDue", restart_reason_, restart("after you removed the cause")});
  for (const auto& [kind, token] :
       {std::pair("server", &files_.token), std::pair("agent", &files_.agent_token)})
    if (!instance::check_new_token("", *token).ok())
      out.push_back({"cluster", "WeakToken", fmt::format("the {} token is short enough to be guessed", kind),
                     Advice::next_step(AdviceStep::on_cluster("mk token rotate {}", {kind}))});
  if (admin_ == nullptr) co_return out;
  if (recalled_.were_stored) {
    std::ranges::move(co_await invalid_ranges(), std::back_inserter(out));
    co_return out;
  }
  const auto mismatches = co_await range_mismatches();
  for (const std::string& text : mismatches.value_or(std::vector<std::string>()))
    out.push_back(
        {machine, "SettingChanged", text, restart("after you gave that setting its first value again")});
  co_return out;
}

rt::Task<> publish_mdns_setting(client::Client& admin, const instance::Options& options,
                                bool is_new_cluster) {
  const bool is_off = options.mdns == "off" || (options.mdns == "auto" && options.cis());
  if (options.is_throwaway || (options.mdns == "auto" && !is_off && !is_new_cluster)) co_return;
  api::Json patch;
  api::set(patch, "metadata.annotations",
           api::JsonObject{{api::kMulticastDnsAnnotation, is_off ? api::Json() : api::Json("true")}});
  const auto patched =
      co_await admin.patch(api::resources::kServices, api::Key("default", "kubernetes"), "",
                           client::PatchType::kMerge, std::move(patch), client::WriteOptions());
  if (!patched.ok())
    kSettingsLog.warn("cannot tell the nodes the setting --mdns", "error", patched.error().message());
}

}  // namespace mk::node
