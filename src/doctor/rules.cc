#include "rules.h"

#include <algorithm>

#include "mk/api/table.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::doctor {

using api::Json;

namespace {

constexpr Collection kCollections[] = {
    {"servers", "/mk/v1/servers"},  // the first two need no quorum
    {"health", kHealthPath},
    {"nodes", "/api/v1/nodes"},
    {"heartbeats", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"},
    {"pods", "/api/v1/pods"},
    {"deployments", "/apis/apps/v1/deployments"},
    {"replicasets", "/apis/apps/v1/replicasets"},
    {"jobs", "/apis/batch/v1/jobs"},
    {"claims", "/api/v1/persistentvolumeclaims"},
    {"volumes", "/api/v1/persistentvolumes"},
    {"classes", "/apis/storage.k8s.io/v1/storageclasses"},
    {"services", "/api/v1/services"},
    {"slices", "/apis/discovery.k8s.io/v1/endpointslices"},
    {"ingresses", "/apis/networking.k8s.io/v1/ingresses"},
    {"autoscalers", "/apis/autoscaling/v2/horizontalpodautoscalers"},
    {"namespaces", "/api/v1/namespaces"},
    {"apiservices", "/apis/apiregistration.k8s.io/v1/apiservices"},
    {"requests", "/apis/certificates.k8s.io/v1/certificatesigningrequests"},
    {"httproutes", "/apis/gateway.networking.k8s.io/v1/httproutes"},
    {"certificates", "/api/v1/secrets?fieldSelector=type%3Dkubernetes.io%2Ftls"},
    {"damage", "/api/v1/namespaces/kube-system/configmaps?fieldSelector=metadata.name%3Ddamaged-servers"},
};

// Nodes and users write parts of these texts, and a second line would look like a finding or a command.
void keep_on_one_line(std::string& text) {
  constexpr std::size_t kLongest = 4096;
  text.resize(utf8_head(text, kLongest).size());
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' '; }, ' ');
}

}  // namespace

std::span<const Collection> collections() {
  return kCollections;
}

std::vector<Finding> examine(const Cluster& cluster) {
  Findings out = examine_control_plane(cluster);
  if (!cluster.failure.empty()) return out;
  for (const auto rule :
       {examine_nodes, examine_clocks, examine_requests, examine_storage, examine_workloads, examine_pods,
        examine_services, examine_ingresses, examine_routes, examine_gateway_findings}) {
    for (Finding& finding : rule(cluster)) {
      for (std::string* text : {&finding.about, &finding.what, &finding.reason}) keep_on_one_line(*text);
      out.push_back(std::move(finding));
    }
  }
  return out;
}

api::JsonArray findings_json(const Findings& findings) {
  api::JsonArray out;
  for (const Finding& each : findings)
    out.push_back(api::JsonObject{{"about", api::text(each.about)},
                                  {"reason", api::text(each.reason)},
                                  {"what", api::text(each.what)},
                                  {"cure", api::text(each.cure)}});
  return out;
}

std::string name_of(const Json& object) {
  const auto ns = api::str(object, "metadata.namespace");
  const std::string name(api::str(object, "metadata.name"));
  return ns.empty() ? name : std::string(ns) + "/" + name;
}

std::string about(std::string_view kind, const Json& object) {
  return std::string(kind) + " " + name_of(object);
}

std::string shell_word(std::string_view text) {
  constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:/@";
  // No quoting keeps a program from reading a leading dash as a flag, and a terminal may act on a control
  // character while it is pasted.
  const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
  if (text.starts_with('-') || std::ranges::any_of(text, is_control)) return "NAME";
  if (!text.empty() && text.find_first_not_of(kPlain) == std::string_view::npos) return std::string(text);
  return "'" + replace_all(std::string(text), "'", R"('\'')") + "'";
}

std::string argument_of(const Json& object, std::string_view kind) {
  const auto ns = api::str(object, "metadata.namespace");
  std::string name = shell_word(api::str(object, "metadata.name"));
  if (!kind.empty()) name = std::string(kind) + "/" + name;
  return ns.empty() ? name : "-n " + std::string(ns) + " " + name;
}

const api::JsonArray& items(const Cluster& cluster, std::string_view collection) {
  static const api::JsonArray kNone;
  const auto found = cluster.lists.find(collection);
  return found == cluster.lists.end() ? kNone : api::list(found->second, "items");
}

std::string_view entry(const Json& object, std::string_view map, std::string_view key) {
  const Json* found = api::object(object, map).if_contains(key);
  return found != nullptr && found->is_string() ? std::string_view(found->get_string()) : std::string_view();
}

std::int64_t seconds_since(const Cluster& cluster, const Json& object, std::string_view path) {
  const auto then = rt::parse_time(api::str(object, path));
  return then ? rt::unix_seconds(cluster.now) - rt::unix_seconds(*then) : 0;
}

std::string for_how_long(std::int64_t seconds) {
  return seconds < 60 ? "" : " for " + api::human_duration(seconds);
}

std::string reason(std::string_view text) {
  constexpr std::size_t kLongest = 200;
  text = text.substr(0, text.find('\n'));
  while (text.ends_with('.') || text.ends_with(' ')) text.remove_suffix(1);
  if (text.size() <= kLongest) return std::string(text);
  std::size_t end = kLongest;
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;  // whole characters
  return std::string(text.substr(0, end)) + " ...";
}

}  // namespace mk::doctor
