#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "mk/api/conditions.h"
#include "mk/api/nodes.h"
#include "mk/base/strings.h"
#include "table/cells.h"

namespace mk::api {
namespace {

using Values = std::initializer_list<std::string>;

// Name, the values, age: what most kinds show.
void plain(const RowContext& row, JsonArray& out, Values values) {
  out.emplace_back(object_name(row));
  for (const auto& value : values) out.emplace_back(value);
  out.emplace_back(age_of(row));
}

std::string text_at(const Json& object, std::string_view path) {
  return std::string(str(object, path));
}

std::string node_status(const Json& node) {
  std::string status = "Unknown";
  for (const auto& condition : list(node, "status.conditions")) {
    if (str(condition, "type") == "Ready") status = str(condition, "status") == "True" ? "Ready" : "NotReady";
  }
  return flag(node, "spec.unschedulable") ? status + ",SchedulingDisabled" : status;
}

std::string node_roles(const Json& node) {
  constexpr std::string_view kPrefix = "node-role.kubernetes.io/";
  std::vector<std::string> roles;
  for (const auto& label : object(node, "metadata.labels")) {
    const std::string_view key = label.key();
    const auto* value = label.value().if_string();
    if (key.starts_with(kPrefix) && key.size() > kPrefix.size())
      roles.emplace_back(key.substr(kPrefix.size()));
    if (key == "kubernetes.io/role" && value && !value->empty()) roles.emplace_back(*value);
  }
  std::sort(roles.begin(), roles.end());
  roles.erase(std::unique(roles.begin(), roles.end()), roles.end());
  return or_none(join(roles, ","));
}

std::string or_unknown(std::string_view value) {
  return value.empty() ? "<unknown>" : std::string(value);
}

void node(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  out.emplace_back(object_name(row));
  out.emplace_back(node_status(o));
  out.emplace_back(node_roles(o));
  out.emplace_back(age_of(row));
  out.emplace_back(str(o, "status.nodeInfo.kubeletVersion"));
  out.emplace_back(or_none(node_address(o, "InternalIP")));
  out.emplace_back(or_none(node_address(o, "ExternalIP")));
  out.emplace_back(or_unknown(str(o, "status.nodeInfo.osImage")));
  const auto architecture = str(o, "status.nodeInfo.architecture");
  out.emplace_back(or_unknown(str(o, "status.nodeInfo.kernelVersion")) +
                   (architecture.empty() ? "" : fmt::format(" ({})", architecture)));
  out.emplace_back(or_unknown(str(o, "status.nodeInfo.containerRuntimeVersion")));
}

void event(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  const auto first_of = [&](std::initializer_list<std::string_view> paths) {
    for (const auto path : paths) {
      if (const auto value = str(o, path); !value.empty()) return value;
    }
    return std::string_view();
  };
  const auto count =
      find(o, "series") ? num(o, "series.count") : num(o, "count", num(o, "deprecatedCount", 1));
  const bool core = find(o, "involvedObject") != nullptr;
  const std::string about = core ? "involvedObject" : "regarding";
  const auto first = first_of({"firstTimestamp", "deprecatedFirstTimestamp", "eventTime"});
  const auto last = find(o, "series") ? str(o, "series.lastObservedTime")
                                      : first_of({"lastTimestamp", "deprecatedLastTimestamp",
                                                  "firstTimestamp", "deprecatedFirstTimestamp", "eventTime"});
  const auto component = first_of(
      {"source.component", "deprecatedSource.component", "reportingComponent", "reportingController"});
  const auto host = first_of({"source.host", "deprecatedSource.host", "reportingInstance"});
  out.emplace_back(age(last, row.now_seconds));
  out.emplace_back(str(o, "type"));
  out.emplace_back(str(o, "reason"));
  const auto name = text_at(o, about + ".name");
  out.emplace_back(to_lower(str(o, about + ".kind")) + (name.empty() ? "" : "/" + name));
  out.emplace_back(str(o, about + ".fieldPath"));
  out.emplace_back(host.empty() ? std::string(component) : fmt::format("{}, {}", component, host));
  out.emplace_back(trim(first_of({"message", "note"})));
  out.emplace_back(age(first, row.now_seconds));
  out.emplace_back(count);
  out.emplace_back(object_name(row));
}

std::string access_modes(const JsonArray& modes) {
  std::vector<std::string> out;
  for (const auto& [mode, letters] : {std::pair("ReadWriteOnce", "RWO"),
                                      {"ReadOnlyMany", "ROX"},
                                      {"ReadWriteMany", "RWX"},
                                      {"ReadWriteOncePod", "RWOP"}}) {
    if (std::find(modes.begin(), modes.end(), Json(mode)) != modes.end()) out.emplace_back(letters);
  }
  return join(out, ",");
}

// The deprecated annotation takes precedence.
std::string class_of(const Json& o) {
  const auto* name = object(o, "metadata.annotations").if_contains("volume.beta.kubernetes.io/storage-class");
  return name ? text_at(*name, "") : text_at(o, "spec.storageClassName");
}

std::string phase_or_terminating(const Json& object) {
  return find(object, "metadata.deletionTimestamp") ? "Terminating" : text_at(object, "status.phase");
}

void persistent_volume(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  const auto claim = str(o, "spec.claimRef.name");
  plain(row, out,
        {text_at(o, "spec.capacity.storage"), access_modes(list(o, "spec.accessModes")),
         text_at(o, "spec.persistentVolumeReclaimPolicy"), phase_or_terminating(o),
         !find(o, "spec.claimRef") ? "" : fmt::format("{}/{}", str(o, "spec.claimRef.namespace"), claim),
         class_of(o), std::string(str(o, "spec.volumeAttributesClassName", "<unset>")),
         text_at(o, "status.reason")});
  out.emplace_back(str(o, "spec.volumeMode", "<unset>"));
}

void persistent_volume_claim(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  const bool bound = !str(o, "spec.volumeName").empty();
  plain(row, out,
        {phase_or_terminating(o), text_at(o, "spec.volumeName"),
         bound ? std::string(str(o, "status.capacity.storage", "0")) : "",
         bound ? access_modes(list(o, "status.accessModes")) : "", class_of(o),
         std::string(str(o, "spec.volumeAttributesClassName", "<unset>"))});
  out.emplace_back(str(o, "spec.volumeMode", "<unset>"));
}

void storage_class(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  bool is_default = false;
  for (const char* key :
       {"storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"}) {
    const auto* chosen = object(o, "metadata.annotations").if_contains(key);
    is_default |= chosen && *chosen == Json("true");
  }
  out.emplace_back(text_at(o, "metadata.name") + (is_default ? " (default)" : ""));
  out.emplace_back(str(o, "provisioner"));
  out.emplace_back(str(o, "reclaimPolicy", "Delete"));
  out.emplace_back(str(o, "volumeBindingMode", "Immediate"));
  out.emplace_back(flag(o, "allowVolumeExpansion"));
  out.emplace_back(age_of(row));
}

std::string int_or_string(const Json& object, std::string_view path) {
  const auto* value = find(object, path);
  if (!value) return "N/A";
  const auto* text = value->if_string();
  return text ? std::string(*text) : to_json(*value);
}

void csr(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  std::string condition = find_condition(o, "Denied")     ? "Denied"
                          : find_condition(o, "Approved") ? "Approved"
                                                          : "Pending";
  if (find_condition(o, "Failed")) condition += ",Failed";
  if (find(o, "status.certificate")) condition += ",Issued";
  const auto seconds = num(o, "spec.expirationSeconds", -1);
  out.emplace_back(object_name(row));
  out.emplace_back(age_of(row));
  out.emplace_back(str(o, "spec.signerName"));
  out.emplace_back(str(o, "spec.username"));
  out.emplace_back(seconds < 0 ? "<none>" : human_duration(seconds));
  out.emplace_back(condition);
}

std::string quota_text(const Json& quota, bool limits) {
  std::map<std::string_view, std::string_view> sorted;
  for (const auto& [name, amount] : object(quota, "status.hard")) {
    if (name.starts_with("limits.") == limits) sorted.emplace(name, str(amount, ""));
  }
  std::vector<std::string> parts;
  for (const auto& [name, amount] : sorted) {
    const auto* used = object(quota, "status.used").if_contains(name);
    parts.push_back(fmt::format("{}: {}/{}", name, used ? str(*used, "") : "0", amount));
  }
  return join(parts, ", ");
}

std::string subjects(const Json& binding, std::string_view kind) {
  std::vector<std::string> names;
  for (const auto& subject : list(binding, "subjects")) {
    if (str(subject, "kind") != kind) continue;
    names.push_back(kind == "ServiceAccount"
                        ? fmt::format("{}/{}", str(subject, "namespace"), str(subject, "name"))
                        : text_at(subject, "name"));
  }
  return join(names, ", ");
}

void binding(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  plain(row, out, {fmt::format("{}/{}", str(o, "roleRef.kind"), str(o, "roleRef.name"))});
  for (const std::string_view kind : {"User", "Group", "ServiceAccount"}) out.emplace_back(subjects(o, kind));
}

void api_service(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  std::string available = "Unknown";
  for (const auto& condition : list(o, "status.conditions")) {
    if (str(condition, "type") != "Available") continue;
    const auto status = str(condition, "status");
    const auto reason = str(condition, "reason");
    available =
        status == "True" || reason.empty() ? std::string(status) : fmt::format("{} ({})", status, reason);
  }
  const auto name = str(o, "spec.service.name");
  plain(row, out,
        {name.empty() ? "Local" : fmt::format("{}/{}", str(o, "spec.service.namespace"), name), available});
}

void role(const RowContext& row, JsonArray& out) {
  out.emplace_back(object_name(row));
  out.emplace_back(str(row.object, "metadata.creationTimestamp"));
}

void flow_schema(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  std::string missing = "?";
  for (const auto& condition : list(o, "status.conditions")) {
    if (str(condition, "type") == "Dangling") missing = str(condition, "status");
  }
  out.emplace_back(object_name(row));
  out.emplace_back(str(o, "spec.priorityLevelConfiguration.name"));
  out.emplace_back(num(o, "spec.matchingPrecedence"));
  out.emplace_back(str(o, "spec.distinguisherMethod.type", "<none>"));
  out.emplace_back(age_of(row));
  out.emplace_back(missing);
}

void priority_level(const RowContext& row, JsonArray& out) {
  out.emplace_back(object_name(row));
  out.emplace_back(str(row.object, "spec.type"));
  for (const std::string path :
       {"nominalConcurrencyShares", "limitResponse.queuing.queues", "limitResponse.queuing.handSize",
        "limitResponse.queuing.queueLengthLimit"}) {
    const Json* count = find(row.object, "spec.limited." + path);
    out.push_back(count ? *count : Json("<none>"));
  }
  out.emplace_back(age_of(row));
}

void volume_attachment(const RowContext& row, JsonArray& out) {
  out.emplace_back(object_name(row));
  for (const std::string_view path : {"spec.attacher", "spec.source.persistentVolumeName", "spec.nodeName"})
    out.emplace_back(str(row.object, path));
  out.emplace_back(flag(row.object, "status.attached"));
  out.emplace_back(age_of(row));
}

void csi_driver(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  const auto& tokens = list(o, "spec.tokenRequests");
  out.emplace_back(object_name(row));
  out.emplace_back(flag(o, "spec.attachRequired", true));
  out.emplace_back(flag(o, "spec.podInfoOnMount"));
  out.emplace_back(flag(o, "spec.storageCapacity"));
  out.emplace_back(tokens.empty() ? "<unset>" : joined(tokens, "audience"));
  out.emplace_back(flag(o, "spec.requiresRepublish"));
  out.emplace_back(or_none(joined(list(o, "spec.volumeLifecycleModes"))));
  out.emplace_back(age_of(row));
}

void count_of(const RowContext& row, JsonArray& out, std::size_t count) {
  out.emplace_back(object_name(row));
  out.emplace_back(count);
  out.emplace_back(age_of(row));
}

// An admission policy with the number of its rules.
void policy(const RowContext& row, JsonArray& out, std::string_view rules) {
  const auto kind = str(row.object, "spec.paramKind.kind");
  out.emplace_back(object_name(row));
  out.emplace_back(list(row.object, rules).size());
  out.emplace_back(kind.empty() ? "<unset>"
                                : fmt::format("{}/{}", str(row.object, "spec.paramKind.apiVersion"), kind));
  out.emplace_back(age_of(row));
}

void policy_binding(const RowContext& row, JsonArray& out) {
  const auto name = str(row.object, "spec.paramRef.name"),
             ns = str(row.object, "spec.paramRef.namespace", "*");
  const auto* selector = find(row.object, "spec.paramRef.selector");
  plain(row, out,
        {text_at(row.object, "spec.policyName"), !name.empty() ? fmt::format("{}/{}", ns, name)
                                                 : selector    ? selector_text(selector)
                                                               : "<unset>"});
}

void component_status(const RowContext& row, JsonArray& out) {
  static const Json kNone = JsonObject();
  const Json* healthy = &kNone;
  for (const auto& condition : list(row.object, "conditions"))
    if (str(condition, "type") == "Healthy") healthy = &condition;
  const auto status = str(*healthy, "status");
  out.emplace_back(object_name(row));
  out.emplace_back(status.empty() ? "Unknown" : status == "True" ? "Healthy" : "Unhealthy");
  out.emplace_back(str(*healthy, "message"));
  out.emplace_back(str(*healthy, "error"));
}

void add_core_printers(std::vector<Printer>& out) {
  out.push_back(
      {"",
       "Node",
       {name_column(), text_column("Status"), text_column("Roles"), age_column(), text_column("Version"),
        text_column("Internal-IP", 1), text_column("External-IP", 1), text_column("OS-Image", 1),
        text_column("Kernel-Version", 1), text_column("Container-Runtime", 1)},
       node});
  out.push_back({"",
                 "Namespace",
                 {name_column(), text_column("Status"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   plain(row, cells, {text_at(row.object, "status.phase")});
                 }});
  out.push_back({"",
                 "ComponentStatus",
                 {name_column(), text_column("Status"), text_column("Message"), text_column("Error")},
                 component_status});
  out.push_back({"",
                 "ConfigMap",
                 {name_column(), text_column("Data"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   count_of(row, cells,
                            object(row.object, "data").size() + object(row.object, "binaryData").size());
                 }});
  out.push_back({"",
                 "Secret",
                 {name_column(), text_column("Type"), text_column("Data"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   cells.emplace_back(object_name(row));
                   cells.emplace_back(str(row.object, "type"));
                   cells.emplace_back(object(row.object, "data").size());
                   cells.emplace_back(age_of(row));
                 }});
  out.push_back(
      {"", "ServiceAccount", {name_column(), age_column()}, [](const RowContext& row, JsonArray& cells) {
         plain(row, cells, {});
       }});
  const std::vector<Column> events = {text_column("Last Seen"),    text_column("Type"),
                                      text_column("Reason"),       text_column("Object"),
                                      text_column("Subobject", 1), text_column("Source", 1),
                                      text_column("Message"),      text_column("First Seen", 1),
                                      text_column("Count", 1),     {"Name", "string", "name", "", 1}};
  out.push_back({"", "Event", events, event});
  out.push_back({"events.k8s.io", "Event", events, event});
  out.push_back({"",
                 "ResourceQuota",
                 {name_column(), text_column("Request"), text_column("Limit"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   plain(row, cells, {quota_text(row.object, false), quota_text(row.object, true)});
                 }});
  out.push_back({"",
                 "PodTemplate",
                 {name_column(), text_column("Containers"), text_column("Images"), text_column("Pod Labels")},
                 [](const RowContext& row, JsonArray& cells) {
                   static const Json none = JsonObject();
                   const auto* spec = find(row.object, "template.spec");
                   cells.emplace_back(object_name(row));
                   cells.emplace_back(container_names(spec ? *spec : none));
                   cells.emplace_back(container_images(spec ? *spec : none));
                   cells.emplace_back(labels_text(object(row.object, "template.metadata.labels")));
                 }});
}

void add_storage_printers(std::vector<Printer>& out) {
  out.push_back({"",
                 "PersistentVolume",
                 {name_column(), text_column("Capacity"), text_column("Access Modes"),
                  text_column("Reclaim Policy"), text_column("Status"), text_column("Claim"),
                  text_column("StorageClass"), text_column("VolumeAttributesClass"), text_column("Reason"),
                  age_column(), text_column("VolumeMode", 1)},
                 persistent_volume});
  out.push_back({"",
                 "PersistentVolumeClaim",
                 {name_column(), text_column("Status"), text_column("Volume"), text_column("Capacity"),
                  text_column("Access Modes"), text_column("StorageClass"),
                  text_column("VolumeAttributesClass"), age_column(), text_column("VolumeMode", 1)},
                 persistent_volume_claim});
  out.push_back({"storage.k8s.io",
                 "StorageClass",
                 {name_column(), text_column("Provisioner"), text_column("ReclaimPolicy"),
                  text_column("VolumeBindingMode"), text_column("AllowVolumeExpansion"), age_column()},
                 storage_class});
  out.push_back({"storage.k8s.io",
                 "VolumeAttributesClass",
                 {name_column(), text_column("DriverName"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   plain(row, cells, {text_at(row.object, "driverName")});
                 }});
  out.push_back({"storage.k8s.io",
                 "VolumeAttachment",
                 {name_column(),
                  {"Attacher", "string", "name", "", 0},
                  text_column("PV"),
                  text_column("Node"),
                  boolean_column("Attached"),
                  age_column()},
                 volume_attachment});
  out.push_back({"storage.k8s.io",
                 "CSINode",
                 {name_column(), number("Drivers"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   count_of(row, cells, list(row.object, "spec.drivers").size());
                 }});
  out.push_back({"storage.k8s.io",
                 "CSIDriver",
                 {name_column(), boolean_column("AttachRequired"), boolean_column("PodInfoOnMount"),
                  boolean_column("StorageCapacity"), text_column("TokenRequests"),
                  boolean_column("RequiresRepublish"), text_column("Modes"), age_column()},
                 csi_driver});
}

void add_policy_printers(std::vector<Printer>& out) {
  out.push_back({"policy",
                 "PodDisruptionBudget",
                 {name_column(), text_column("Min Available"), text_column("Max Unavailable"),
                  number("Allowed Disruptions"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   cells.emplace_back(object_name(row));
                   cells.emplace_back(int_or_string(row.object, "spec.minAvailable"));
                   cells.emplace_back(int_or_string(row.object, "spec.maxUnavailable"));
                   cells.emplace_back(num(row.object, "status.disruptionsAllowed"));
                   cells.emplace_back(age_of(row));
                 }});
  out.push_back({"scheduling.k8s.io",
                 "PriorityClass",
                 {name_column(), number("Value"), boolean_column("Global-Default"), age_column(),
                  text_column("PreemptionPolicy")},
                 [](const RowContext& row, JsonArray& cells) {
                   cells.emplace_back(object_name(row));
                   cells.emplace_back(num(row.object, "value"));
                   cells.emplace_back(flag(row.object, "globalDefault"));
                   cells.emplace_back(age_of(row));
                   cells.emplace_back(str(row.object, "preemptionPolicy", "PreemptLowerPriority"));
                 }});
  out.push_back(
      {"node.k8s.io",
       "RuntimeClass",
       {name_column(), text_column("Handler"), age_column()},
       [](const RowContext& row, JsonArray& cells) { plain(row, cells, {text_at(row.object, "handler")}); }});
  out.push_back({"coordination.k8s.io",
                 "Lease",
                 {name_column(), text_column("Holder"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   plain(row, cells, {text_at(row.object, "spec.holderIdentity")});
                 }});
  out.push_back({"flowcontrol.apiserver.k8s.io",
                 "FlowSchema",
                 {name_column(), text_column("PriorityLevel"), text_column("MatchingPrecedence"),
                  text_column("DistinguisherMethod"), age_column(), text_column("MissingPL")},
                 flow_schema});
  out.push_back(
      {"flowcontrol.apiserver.k8s.io",
       "PriorityLevelConfiguration",
       {name_column(), text_column("Type"), text_column("NominalConcurrencyShares"), text_column("Queues"),
        text_column("HandSize"), text_column("QueueLengthLimit"), age_column()},
       priority_level});
}

void add_access_printers(std::vector<Printer>& out) {
  const std::vector<Column> roles = {name_column(), {"Created At", "date", "", "", 0}};
  const std::vector<Column> bindings = {
      name_column(),           text_column("Role"),      age_column(),
      text_column("Users", 1), text_column("Groups", 1), text_column("ServiceAccounts", 1)};
  for (const std::string_view kind : {"Role", "ClusterRole"})
    out.push_back({"rbac.authorization.k8s.io", kind, roles, role});
  for (const std::string_view kind : {"RoleBinding", "ClusterRoleBinding"})
    out.push_back({"rbac.authorization.k8s.io", kind, bindings, binding});
  out.push_back({"certificates.k8s.io",
                 "CertificateSigningRequest",
                 {name_column(), age_column(), text_column("SignerName"), text_column("Requestor"),
                  text_column("RequestedDuration"), text_column("Condition")},
                 csr});
  for (const std::string_view kind : {"MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"}) {
    out.push_back({"admissionregistration.k8s.io",
                   kind,
                   {name_column(), number("Webhooks"), age_column()},
                   [](const RowContext& row, JsonArray& cells) {
                     count_of(row, cells, list(row.object, "webhooks").size());
                   }});
  }
  constexpr std::string_view kAdmission = "admissionregistration.k8s.io";
  const std::vector<Column> policy_bindings = {name_column(), text_column("PolicyName"),
                                               text_column("ParamRef"), age_column()};
  out.push_back({kAdmission,
                 "ValidatingAdmissionPolicy",
                 {name_column(), number("Validations"), text_column("ParamKind"), age_column()},
                 [](const RowContext& row, JsonArray& cells) { policy(row, cells, "spec.validations"); }});
  out.push_back({kAdmission,
                 "MutatingAdmissionPolicy",
                 {name_column(), number("Mutations"), text_column("ParamKind"), age_column()},
                 [](const RowContext& row, JsonArray& cells) { policy(row, cells, "spec.mutations"); }});
  for (const std::string_view kind : {"ValidatingAdmissionPolicyBinding", "MutatingAdmissionPolicyBinding"})
    out.push_back({kAdmission, kind, policy_bindings, policy_binding});
  out.push_back({"apiregistration.k8s.io",
                 "APIService",
                 {name_column(), text_column("Service"), text_column("Available"), age_column()},
                 api_service});
}

}  // namespace

void add_cluster_printers(std::vector<Printer>& out) {
  add_core_printers(out);
  add_storage_printers(out);
  add_policy_printers(out);
  add_access_printers(out);
}

}  // namespace mk::api
