#include "support/redact.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <span>
#include <utility>

#include "mk/api/resource.h"

namespace mk::cmd {

using api::Json;

namespace {

struct Pattern {
  Pattern(const char* secret_, const char* instead_) : secret(secret_), instead(instead_) {}
  re2::RE2 secret;
  const char* instead;
};

std::span<const Pattern> patterns() {
  static const Pattern kPatterns[] = {
      {R"((?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?-----END [A-Z ]*PRIVATE KEY-----)", "(removed)"},
      {R"(K10[0-9a-f]{16,}::[^\s"']+)", "(removed)"},                                // join tokens
      {R"(eyJ[\w-]{8,}\.[\w-]+\.[\w-]*)", "(removed)"},                              // JSON web tokens
      {R"((://[^/\s:@]*:)[^/\s@]+@)", R"(\1(removed)@)"},                            // in URLs
      {R"((?i)(_proxy["']?\s*[=:]\s*["']?[^/\s:@]*:)[^/\s]+@)", R"(\1(removed)@)"},  // without a scheme
      {R"((/[^\s"'?]*\?)[^\s"']*=[^\s"']*)", R"(\1(removed))"},                      // the query of a URL
      {R"((\bexec: ).*)", R"(\1(removed))"},  // the runtime quotes a container's command
      {R"((?i)(\bbearer\s+)[\w.~+/=-]{16,})", R"(\1(removed))"},
      {R"((?i)(\bauthorization:\s*\w+\s+)\S+)", R"(\1(removed))"},  // in HTTP
      {R"re((?i)((?:password|passwd|secret|token|(?:api|secret|access)[_-]?key)["']?\s*[=:]\s*))re"
       R"re((?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|["']?[^\s"',;&]+))re",
       R"(\1(removed))"},
      {R"((?i)(--[\w-]*(?:password|secret|token|key)["']?\s+["']?)[^\s"']+)", R"(\1(removed))"},  // flags
  };
  return kPatterns;
}

// Kinds whose fields mk knows. Any field of another kind may hold a secret.
bool is_known_kind(const api::Gvk& gvk) {
  return api::find_builtin(gvk) != nullptr || gvk.group == "gateway.networking.k8s.io" ||
         gvk.group.ends_with(".mk.io");
}

// The fields of known kinds whose texts are names, addresses, times or states. All other texts are removed.
constexpr std::string_view kKeptFields[] = {"accessModes",
                                            "action",
                                            "add",
                                            "address",
                                            "addresses",
                                            "apiGroup",
                                            "apiGroups",
                                            "apiVersion",
                                            "averageValue",
                                            "cidr",
                                            "claim",
                                            "component",
                                            "controller",
                                            "cpu",
                                            "drop",
                                            "driver",
                                            "effect",
                                            "except",
                                            "fieldPath",
                                            "finalizers",
                                            "fsType",
                                            "group",
                                            "holderIdentity",
                                            "host",
                                            "hostname",
                                            "hostnames",
                                            "hosts",
                                            "image",
                                            "ip",
                                            "ipFamilies",
                                            "key",
                                            "kind",
                                            "medium",
                                            "memory",
                                            "mode",
                                            "name",
                                            "names",
                                            "namespace",
                                            "node",
                                            "nonResourceURLs",
                                            "operations",
                                            "operator",
                                            "path",
                                            "phase",
                                            "plural",
                                            "policyTypes",
                                            "port",
                                            "protocol",
                                            "provisioner",
                                            "qosClass",
                                            "reason",
                                            "reportingComponent",
                                            "reportingController",
                                            "reportingInstance",
                                            "resource",
                                            "resources",
                                            "schedule",
                                            "scheme",
                                            "scope",
                                            "server",
                                            "service",
                                            "singular",
                                            "sizeLimit",
                                            "state",
                                            "status",
                                            "strategy",
                                            "time",
                                            "timeZone",
                                            "topologyKey",
                                            "type",
                                            "uid",
                                            "verbs",
                                            "version",
                                            "volume",
                                            "whenDeleted",
                                            "whenScaled",
                                            "whenUnsatisfiable"};
constexpr std::string_view kKeptEndings[] = {
    "Affinity", "At",    "CIDR",      "CIDRs",  "ID",          "IP",       "IPs",    "Mode",
    "Name",     "Names", "Path",      "Policy", "Port",        "Protocol", "Ranges", "Revision",
    "Surge",    "Time",  "Timestamp", "Type",   "Unavailable", "Version"};
// These are kept with all that they contain.
constexpr std::string_view kKeptMaps[] = {
    "allocatable", "allocatedResources", "capacity",     "hard",     "labels",   "limits",
    "matchLabels", "nodeInfo",           "nodeSelector", "requests", "selector", "used"};
// Users choose the keys of these, so a key says nothing about its value.
constexpr std::string_view kFreeMaps[] = {"annotations", "binaryData",      "config",  "data",
                                          "extra",       "openAPIV3Schema", "options", "parameters",
                                          "stringData",  "volumeAttributes"};
// The warnings whose messages stay. Others, such as Unhealthy, may repeat what a container has printed.
constexpr std::string_view kKeptWarnings[] = {"BackOff",
                                              "BackoffLimitExceeded",
                                              "DeadlineExceeded",
                                              "DrainBlocked",
                                              "ErrImageNeverPull",
                                              "Evicted",
                                              "EvictionThresholdMet",
                                              "Failed",
                                              "FailedAttachVolume",
                                              "FailedBinding",
                                              "FailedCreate",
                                              "FailedCreatePodSandBox",
                                              "FailedKillPod",
                                              "FailedMount",
                                              "FailedScheduling",
                                              "FreeDiskSpaceFailed",
                                              "InspectFailed",
                                              "NetworkNotReady",
                                              "NodeNotReady",
                                              "PlanRefused",
                                              "ProvisioningFailed",
                                              "TrashEmptied",
                                              "UnexpectedAdmissionError",
                                              "UpgradeDelayed",
                                              "VolumeDelete",
                                              "VolumeResizeFailed"};
constexpr std::string_view kKeptAnnotations[] = {
    "deployment.kubernetes.io", "ingressclass.kubernetes.io", "meta.helm.sh",
    "pv.kubernetes.io",         "storageclass.kubernetes.io", "volume.kubernetes.io"};

bool is_among(std::string_view word, std::span<const std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

bool is_kept_text(std::string_view parent, std::string_view key) {
  if (key == "message") return parent == "conditions" || parent == "waiting" || parent == "status";
  if (key == "value") return parent == "path" || parent == "taints" || parent == "tolerations";
  if (key == "values") return parent == "matchExpressions" || parent == "matchFields";
  return is_among(key, kKeptFields) ||
         std::ranges::any_of(kKeptEndings, [key](std::string_view end) { return key.ends_with(end); });
}

void for_each_leaf(Json& value, void (*change)(Json&)) {
  if (value.is_object()) {
    for (auto& member : value.get_object()) for_each_leaf(member.value(), change);
  } else if (value.is_array()) {
    for (Json& each : value.get_array()) for_each_leaf(each, change);
  } else {
    change(value);
  }
}

void remove_leaf(Json& value) {
  if (value.is_number())
    value = api::text("(a number removed)");
  else if (value.is_string() && !value.get_string().empty())
    value = api::text(fmt::format("({} characters removed)", value.get_string().size()));
}

void keep_leaf(Json& value) {
  if (value.is_string()) value = api::text(redact_text(std::string(value.get_string())));
}

// The elements of a list count as values of the list's field.
void redact_field(std::string_view parent, std::string_view key, Json& value) {
  if (is_among(key, kFreeMaps)) {
    for_each_leaf(value, remove_leaf);
  } else if (is_among(key, kKeptMaps)) {
    for_each_leaf(value, keep_leaf);
  } else if (value.is_object()) {
    for (auto& member : value.get_object()) redact_field(key, member.key(), member.value());
  } else if (value.is_array()) {
    for (Json& each : value.get_array()) redact_field(parent, key, each);
  } else if (value.is_string()) {
    is_kept_text(parent, key) ? keep_leaf(value) : remove_leaf(value);
  }
}

// mk's annotations of a namespaced object may have commands; those of Nodes and volumes have states.
bool is_kept_annotation(const api::Gvk& gvk, std::string_view key) {
  const std::string_view domain = key.substr(0, key.find('/'));
  if (domain == "mk.io" || domain.ends_with(".mk.io"))
    return gvk.kind == "Node" || gvk.kind == "PersistentVolume";
  return is_among(domain, kKeptAnnotations);
}

// Gives `redacted` the member at `path` of the original, without what looks like a secret.
void restore(Json& redacted, const Json& original, std::string_view path) {
  const Json* const found = api::find(original, path);
  if (found == nullptr) return;
  Json value = *found;
  for_each_leaf(value, keep_leaf);
  api::set(redacted, path, std::move(value));
}

// The controller of an unknown kind may quote anything in a message, so only the states remain.
void redact_unknown_kind(Json& object) {
  const api::JsonArray conditions = api::list(object, "status.conditions");
  for (auto& member : object.get_object()) {
    if (member.key() == "metadata" || member.key() == "kind" || member.key() == "apiVersion")
      redact_field("", member.key(), member.value());
    else
      for_each_leaf(member.value(), remove_leaf);
  }
  api::JsonArray states;
  for (const Json& each : conditions) {
    Json& state = states.emplace_back(api::JsonObject());
    for (const char* field : {"type", "status", "reason", "lastTransitionTime"}) restore(state, each, field);
  }
  if (!states.empty()) api::set(object, "status.conditions", std::move(states));
}

}  // namespace

std::string redact_text(std::string text) {
  for (const Pattern& pattern : patterns()) re2::RE2::GlobalReplace(&text, pattern.secret, pattern.instead);
  return text;
}

void redact_object(const api::Gvk& gvk, Json& object) {
  api::erase(object, "metadata.managedFields");
  const Json original = object;
  if (is_known_kind(gvk))
    redact_field("", "", object);
  else
    redact_unknown_kind(object);
  const bool is_kept_event =
      api::str(original, "type") == "Normal" || is_among(api::str(original, "reason"), kKeptWarnings);
  if (gvk.kind == "Event" && is_known_kind(gvk) && is_kept_event)
    for (const char* field : {"message", "note"}) restore(object, original, field);
  for (const auto& each : api::object(original, "metadata.annotations")) {
    if (!is_kept_annotation(gvk, each.key())) continue;
    Json& kept = object.at("metadata").at("annotations").at(each.key());
    kept = each.value();
    keep_leaf(kept);
  }
}

}  // namespace mk::cmd
