#include "server/configuration.h"

#include "settings/flag_table.h"

namespace mk::kubelet {

namespace {

// `path` may be nested, as in "memorySwap.swapBehavior".
api::Json& field_at(api::JsonObject& map, std::string_view path) {
  const auto dot = path.find('.');
  api::Json& field = map[path.substr(0, dot)];
  if (dot == std::string_view::npos) return field;
  return field_at(field.is_object() ? field.get_object() : field.emplace_object(), path.substr(dot + 1));
}

}  // namespace

api::Json configuration_of(const KubeletOptions& options) {
  const KubeletSettings settings = parse_kubelet_arguments(options.arguments).value();
  api::JsonObject out{
      {"kind", "KubeletConfiguration"},
      {"apiVersion", "kubelet.config.k8s.io/v1beta1"},
      {"address", options.bind_address},
      {"port", options.port},
      {"authentication", {{"anonymous", {{"enabled", false}}}, {"webhook", {{"enabled", true}}}}},
      {"authorization", {{"mode", "Webhook"}}},
      {"cgroupDriver", "cgroupfs"},
      {"clusterDNS", api::texts(options.cluster_dns)},
      {"clusterDomain", options.cluster_domain},
      {"maxPods", options.max_pods},
      {"resolvConf", options.resolv_conf},
      {"staticPodPath", options.static_pods_dir}};
  for (const KubeletFlag& flag : kubelet_flags()) {
    if (flag.field.empty() || flag.report == nullptr) continue;
    if (api::Json value = flag.report(settings); !value.is_null())
      field_at(out, flag.field) = std::move(value);
  }
  return api::JsonObject{{"kubeletconfig", std::move(out)}};
}

}  // namespace mk::kubelet
