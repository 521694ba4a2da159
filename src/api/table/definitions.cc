#include <algorithm>

#include "mk/api/conditions.h"
#include "mk/base/strings.h"
#include "table/cells.h"

// What says how the API itself is, and whom to trust: definitions of kinds, migrations of what is stored,
// certificates of CAs and of pods.
namespace mk::api {
namespace {

constexpr std::string_view kCertificates = "certificates.k8s.io";

std::string served_versions(const Json& definition) {
  std::vector<std::string> names;
  for (const auto& version : list(definition, "spec.versions")) {
    if (flag(version, "served"))
      names.push_back(std::string(str(version, "name")) + (flag(version, "storage") ? "(storage)" : ""));
  }
  std::sort(names.begin(), names.end());
  return join(names, ",");
}

// The first of these conditions that is true.
std::string first_true(const Json& object, std::initializer_list<const char*> types, const char* none) {
  for (const char* type : types)
    if (condition_holds(object, type)) return type;
  return none;
}

void definition(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  out.emplace_back(object_name(row));
  out.emplace_back(str(o, "spec.scope"));
  out.emplace_back(served_versions(o));
  out.emplace_back(str(o, "metadata.creationTimestamp"));
  out.emplace_back(str(o, "spec.group"));
  out.emplace_back(str(o, "spec.names.kind"));
  out.emplace_back(joined(list(o, "spec.names.shortNames")));
  out.emplace_back(condition_holds(o, "Established"));
}

void migration(const RowContext& row, JsonArray& out) {
  const auto group = str(row.object, "spec.resource.group"),
             resource = str(row.object, "spec.resource.resource");
  out.emplace_back(object_name(row));
  out.emplace_back(std::string(resource) + (group.empty() ? "" : "." + std::string(group)));
  out.emplace_back(first_true(row.object, {"Succeeded", "Failed", "Running"}, "Unknown"));
}

void pod_certificate_request(const RowContext& row, JsonArray& out) {
  out.emplace_back(object_name(row));
  for (const std::string_view path :
       {"spec.podName", "spec.serviceAccountName", "spec.nodeName", "spec.signerName"})
    out.emplace_back(str(row.object, path));
  out.emplace_back(first_true(row.object, {"Issued", "Denied", "Failed"}, "Pending"));
  out.emplace_back(labels_text(object(row.object, "spec.unverifiedUserAnnotations")));
}

}  // namespace

void add_definition_printers(std::vector<Printer>& out) {
  Column created = text_column("Created At");
  created.type = "date";
  out.push_back(
      {"apiextensions.k8s.io",
       "CustomResourceDefinition",
       {name_column(), text_column("Scope"), text_column("Versions"), created, text_column("Group", 1),
        text_column("Kind", 1), text_column("ShortNames", 1), boolean_column("Established", 1)},
       definition});
  out.push_back({"storagemigration.k8s.io",
                 "StorageVersionMigration",
                 {text_column("Name"), text_column("Resource"), text_column("Status")},
                 migration});
  out.push_back({kCertificates,
                 "ClusterTrustBundle",
                 {name_column(), text_column("SignerName")},
                 [](const RowContext& row, JsonArray& cells) {
                   cells.emplace_back(object_name(row));
                   cells.emplace_back(or_none(str(row.object, "spec.signerName")));
                 }});
  out.push_back(
      {kCertificates,
       "PodCertificateRequest",
       {name_column(), text_column("PodName"), text_column("ServiceAccountName"), text_column("NodeName"),
        text_column("SignerName"), text_column("State"), text_column("UnverifiedUserAnnotations", 1)},
       pod_certificate_request});
}

}  // namespace mk::api
