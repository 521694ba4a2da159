#include "cluster_network.h"

#include "mk/api/endpoints.h"
#include "mk/base/files.h"
#include "mk/instance/settings.h"
#include "mk/podnetwork/pod_network.h"

namespace mk::node {
namespace {

constexpr const char* kForeignProxyLabel = "mk.io/disable-kube-proxy";
constexpr const char* kExternalIpLabel = "mk.io/flannel-external-ip";
constexpr const char* kSharedImagesLabel = "mk.io/embedded-registry";
constexpr const char* kAlwaysPullLabel = "mk.io/always-pull-images";
constexpr const char* kCopyLabel = "mk.io/runs-as-copy";

std::string saved_network_path(const instance::Options& options) {
  return options.paths().agent() + "/cluster-network";
}

}  // namespace

ClusterNetwork ClusterNetwork::of(const instance::Options& options) {
  const bool plugins = options.flannel_backend == podnetwork::kNetworkPlugins;
  return {plugins,
          plugins && options.disable_kube_proxy,
          !plugins && options.flannel_external_ip,
          options.flannel_backend == podnetwork::kHostGateway,
          options.flannel_backend == podnetwork::kWireGuard && options.disable_agent,
          options.embedded_registry,
          false,
          options.is_copy};
}

ClusterNetwork ClusterNetwork::of(const api::Object& api_slice) {
  const std::string_view backend = api_slice.label(api::kPodNetworkLabel);
  return {backend == podnetwork::kNetworkPlugins,      api_slice.label(kForeignProxyLabel) == "true",
          api_slice.label(kExternalIpLabel) == "true", backend == podnetwork::kHostGateway,
          backend == podnetwork::kWireGuard,           api_slice.label(kSharedImagesLabel) == "true",
          api_slice.label(kAlwaysPullLabel) == "true", api_slice.label(kCopyLabel) == "true"};
}

std::map<std::string, std::string> ClusterNetwork::labels() const {
  std::map<std::string, std::string> out;
  if (has_plugins) out.emplace(api::kPodNetworkLabel, podnetwork::kNetworkPlugins);
  if (routes_directly) out.emplace(api::kPodNetworkLabel, podnetwork::kHostGateway);
  if (encrypts) out.emplace(api::kPodNetworkLabel, podnetwork::kWireGuard);
  if (has_foreign_proxy) out.emplace(kForeignProxyLabel, "true");
  if (uses_external_ips) out.emplace(kExternalIpLabel, "true");
  if (shares_images) out.emplace(kSharedImagesLabel, "true");
  if (always_pulls_images) out.emplace(kAlwaysPullLabel, "true");
  if (is_copy) out.emplace(kCopyLabel, "true");
  return out;
}

instance::Options ClusterNetwork::applied_to(instance::Options options) const {
  std::string& backend = options.flannel_backend;  // --vpn-auth changes its default to WireGuard
  if (routes_directly && backend == "vxlan" && !instance::is_given(options, "flannel-backend"))
    backend = podnetwork::kHostGateway;
  if (encrypts && (backend == "vxlan" || backend == podnetwork::kHostGateway))
    backend = podnetwork::kWireGuard;
  if (has_plugins) backend = podnetwork::kNetworkPlugins;
  options.disable_kube_proxy = has_foreign_proxy;
  options.flannel_external_ip = uses_external_ips;
  options.is_copy = is_copy;
  if (!instance::is_given(options, "embedded-registry")) options.embedded_registry |= shares_images;
  return options;
}

// Earlier releases have no such file, and leave only the records of the plugins.
ClusterNetwork ClusterNetwork::load(const instance::Options& options) {
  const std::string saved = read_file(saved_network_path(options)).value_or("");
  const auto has = [&saved](std::string_view word) { return saved.find(word) != std::string::npos; };
  return {file_exists(options.paths().cni()),
          has(kForeignProxyLabel),
          has(kExternalIpLabel),
          has(podnetwork::kHostGateway),
          has(podnetwork::kWireGuard),
          has(kSharedImagesLabel),
          has(kAlwaysPullLabel),
          has(kCopyLabel)};
}

Result<void> ClusterNetwork::save(const instance::Options& options) const {
  const std::string path = saved_network_path(options);
  std::string text;
  for (const auto& [key, value] : labels()) text.append(key).append("=").append(value).append("\n");
  return read_file(path).value_or("") == text ? ok() : write_file(path, text, 0600);
}

std::string ignored_network_flag(const instance::Options& options) {
  const ClusterNetwork network = ClusterNetwork::of(options);
  if (options.disable_kube_proxy && !network.has_foreign_proxy)
    return "--disable-kube-proxy has no effect without --flannel-backend none, because mk's pod network "
           "needs "
           "mk's Service rules";
  if (options.flannel_external_ip && !network.uses_external_ips)
    return "--flannel-external-ip has no effect with --flannel-backend none, because the plugins choose the "
           "addresses of their tunnels";
  return "";
}

}  // namespace mk::node
