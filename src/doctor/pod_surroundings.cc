#include <fmt/format.h>

#include <algorithm>

#include "mk/api/selector.h"
#include "mk/api/views/networkingv1.h"
#include "mk/base/strings.h"
#include "pod_causes.h"
#include "rules.h"

// Mistakes in the NetworkPolicies, Secrets and ConfigMaps of a pod that has started.
namespace mk::doctor {
namespace {

bool admits_dns(api::networkingv1::NetworkPolicyEgressRule rule) {
  constexpr std::int64_t kDnsPort = 53;
  const auto covers_port = [](api::networkingv1::NetworkPolicyPort each) {
    const auto first = each.port().integer();  // a named port may be that of DNS
    return each.protocol() == corev1::Protocol::kUdp &&
           (!first || (*first <= kDnsPort && kDnsPort <= each.end_port().value_or(*first)));
  };
  return rule.ports().empty() || rule.ports().find_if(covers_port);
}

// What probably is no part of a password; null if there is nothing. A key with several lines, such as a
// certificate, ends with a newline on purpose.
const char* stray_part(const api::Json& encoded) {
  const std::string value = base64_decode(api::str(encoded, "")).value_or("");
  if (!value.empty() && value.find('\n') == value.size() - 1)
    return "ends with a newline, as the output of echo does";
  const bool is_quoted =
      value.size() > 1 && value.front() == value.back() && contains("\"'", value.substr(0, 1));
  return is_quoted ? "begins and ends with quotation marks, which are a part of its value" : nullptr;
}

// When a manager of that key, or of any for the key "", has last written the ConfigMap or Secret; "" if that
// is not recorded.
std::string_view last_write(const Object& map, std::string_view key) {
  std::string_view out;
  for (const api::Json& each : api::list(map.json(), "metadata.managedFields"))
    for (const char* field : {"fieldsV1.f:data", "fieldsV1.f:binaryData", "fieldsV1.f:stringData"})
      if (const api::JsonObject& keys = api::object(each, field);
          key.empty() ? !keys.empty() : keys.contains(fmt::format("f:{}", key)))
        out = std::max(out, api::str(each, "time"));
  return out;
}

Advice replace_pods(const Cluster& cluster, const Object& pod, const char* condition) {
  const Object& workload = workload_of(cluster, pod);
  const bool rolls =
      workload.kind() == "Deployment" || workload.kind() == "StatefulSet" || workload.kind() == "DaemonSet";
  return rolls ? decide(kubectl("rollout restart", workload), condition) : describe(pod);
}

// The keys of Secrets that a container's variables have. The key "" stands for all.
std::map<std::string_view, Names> secrets_in_variables(corev1::Container container) {
  std::map<std::string_view, Names> out;
  for (const auto from : container.env_from())
    if (from.secret_ref()) out[from.secret_ref().name()].emplace("");
  for (const auto variable : container.env())
    if (const auto source = variable.value_from().secret_key_ref()) out[source.name()].emplace(source.key());
  return out;
}

std::optional<Explanation> explain_outdated_secret(const Cluster& cluster, const Object& object) {
  const corev1::Pod pod(object);
  for (const auto status : pod.status().container_statuses()) {
    const std::string_view started = status.state().running().started_at();
    if (started.empty()) continue;
    for (const auto& [name, keys] : secrets_in_variables(container_of(pod, status.name()))) {
      const Object& secret = cluster.find("secrets", object.ns(), name);
      // The start has the time of the node's clock, and the pod's creation that of the server's.
      const auto is_later = [&](const std::string& key) {
        return last_write(secret, key) > std::max(started, pod.metadata().creation_timestamp());
      };
      if (secret && std::ranges::any_of(keys, is_later))
        return Explanation{
            fmt::format("the Secret {} was written after container {} started, whose variables "
                        "keep the earlier values",
                        secret.name(), status.name()),
            replace_pods(cluster, object, "if those values have changed: replaces the pods")};
    }
  }
  return std::nullopt;
}

std::optional<Explanation> explain_outdated_file(const Cluster& cluster, const Object& object) {
  const corev1::Pod pod(object);
  for (const auto status : pod.status().container_statuses())
    for (const auto mount : container_of(pod, status.name()).volume_mounts()) {
      const std::string_view started = status.state().running().started_at();
      if (mount.sub_path().empty() || started.empty()) continue;
      const auto source = pod.spec()
                              .volumes()
                              .find_if([mount](auto each) { return each.name() == mount.name(); })
                              .config_map();
      if (!source) continue;
      const Object& map = cluster.find("configmaps", object.ns(), source.name());
      const auto item =
          source.items().find_if([mount](auto each) { return each.path() == mount.sub_path(); });
      const std::string_view written = map ? last_write(map, item ? item.key() : mount.sub_path()) : "";
      // Times have whole seconds, and a ConfigMap is often written just before its pod is created.
      if (written < started || written <= pod.metadata().creation_timestamp()) continue;
      return Explanation{
          fmt::format("the ConfigMap {} has changed since container {} started, but {} is mounted with a "
                      "subPath, which gets no updates",
                      map.name(), status.name(), excerpt(mount.mount_path())),
          replace_pods(cluster, object, "if that file has changed: replaces the pods")};
    }
  return std::nullopt;
}

}  // namespace

std::string egress_policy_behind(const PodCase& pod, bool is_of_dns) {
  if (pod.pod().spec().host_network()) return "";
  Names isolating;
  for (const Object& each : pod.cluster.in_namespace("networkpolicies", pod.object.ns())) {
    const auto spec = api::networkingv1::NetworkPolicy(each).spec();
    const auto selector = api::LabelSelector::from_view(spec.pod_selector());
    if (!spec.policy_types().contains(api::networkingv1::PolicyType::kEgress) || !selector.ok() ||
        !selector->matches(pod.object))
      continue;
    for (const auto rule : spec.egress())
      if (is_of_dns ? admits_dns(rule) : rule.ports().empty() && rule.to().empty()) return "";
    isolating.emplace(each.name());
  }
  if (isolating.empty()) return "";
  return fmt::format("; the NetworkPolicy {} restricts the pod's outgoing traffic{}", listing(isolating),
                     is_of_dns ? ", and no rule admits DNS on UDP port 53" : "");
}

std::string secret_behind(const PodCase& pod) {
  constexpr std::size_t kReadMax = 8;
  const auto keys_by_secret = secrets_in_variables(pod.container());
  if (keys_by_secret.size() > kReadMax) return "";
  for (const auto& [name, keys] : keys_by_secret) {
    const api::Json& secret = pod.cluster.parsed_detail(
        fmt::format("/api/v1/namespaces/{}/secrets/{}", pod.object.ns(), url_encode(name)));
    for (const auto& [key, value] : api::object(secret, "data"))
      if (const char* stray = stray_part(value);
          stray && (keys.contains("") || keys.contains(std::string(key))))
        return fmt::format("; the key {} of the Secret {} {}", excerpt(key), excerpt(name), stray);
  }
  return "";
}

void examine_outdated_pods(const Cluster& cluster, const Events& /*warnings*/, Report& report) {
  Names told;
  for (const Object& pod : cluster.all("pods")) {
    if (pod.deleting() || is_oversized(pod) || report.mentions(cluster.subject_of(pod))) continue;
    const auto note = [&](const FindingReason& reason, std::optional<Explanation> why) {
      if (why &&
          told.insert(fmt::format("{} {}", reason.name(), cluster.subject_of(workload_of(cluster, pod))))
              .second)
        report.add_alone(finding_about(cluster, pod, reason, std::move(*why)));
    };
    note("SubPathOutdated", explain_outdated_file(cluster, pod));
    note("SecretOutdated", explain_outdated_secret(cluster, pod));
  }
}

}  // namespace mk::doctor
