#include "strategies/storage_sources.h"

#include <algorithm>
#include <cctype>
#include <map>

#include "mk/base/strings.h"
#include "strategies/names.h"

namespace mk::apiserver {

using api::Json;

namespace {

struct Source {
  const Json& fields;
  SourceOwner owner;
  const Path& path;
  Report& report;

  std::string_view text(std::string_view field) const { return api::str(fields, field); }
  bool has(std::string_view field) const { return api::find(fields, field) != nullptr; }
  bool persistent() const { return owner == SourceOwner::kPersistentVolume; }
  void require(std::initializer_list<std::string_view> names) const {
    require_texts(fields, names, path, report);
  }
  void require_secret() const {
    if (!has("secretRef")) return;
    require({"secretRef.name"});
    if (persistent()) require({"secretRef.namespace"});
  }
  void require_monitors() const {
    if (api::list(fields, "monitors").empty()) report.required(path.child("monitors"));
  }
  void check_partition() const {
    if (api::num(fields, "partition") != 0) check_between(fields, "partition", 1, 255, path, report);
  }
};

void validate_local_source(const Source& s) {
  s.require({"path"});
  check_no_backsteps(s.text("path"), s.path.child("path"), s.report);
}

void validate_host_path_source(const Source& s) {
  validate_local_source(s);
  if (s.text("path").empty()) return;
  check_supported(
      s.fields, "type",
      {"", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket"},
      s.path, s.report);
}

void validate_nfs_source(const Source& s) {
  s.require({"server", "path"});
  if (!s.text("path").starts_with('/'))
    s.report.invalid(s.path.child("path"), s.text("path"), "must be an absolute path");
}

// "iqn.2001-04.com.example:disk"
bool is_iqn(std::string_view name) {
  constexpr std::string_view start = "iqn.0000-00.";
  const auto colon = name.find(':');
  if (colon == std::string_view::npos || colon <= start.size() || colon + 1 == name.size()) return false;
  for (std::size_t i = 0; i < colon; ++i) {
    const auto c = static_cast<unsigned char>(name[i]);
    const bool fits = i >= start.size() ? std::isalnum(c) || c == '-' || c == '.'
                      : start[i] == '0' ? std::isdigit(c) != 0
                                        : name[i] == start[i];
    if (!fits) return false;
  }
  return name.find_first_of(",;*&$| \t\n\f\r", colon) == std::string_view::npos;
}

api::Mistakes check_iscsi_name(std::string_view name) {
  const auto has_digits = [&](std::size_t count) {
    return name.size() == 4 + count &&
           std::all_of(name.begin() + 4, name.end(), [](unsigned char c) { return std::isalnum(c); });
  };
  const auto type = name.substr(0, 3);
  if (type != "iqn" && type != "eui" && type != "naa")
    return {"must be valid format starting with iqn, eui, or naa"};
  if (type == "iqn" ? is_iqn(name) : has_digits(type == "eui" ? 16 : 32)) return {};
  return {"must be valid format"};
}

void validate_iscsi_source(const Source& s) {
  s.require({"targetPortal"});
  check_text(s.fields, "iqn", check_iscsi_name, When::kRequired, s.path, s.report);
  check_between(s.fields, "lun", 0, 255, s.path, s.report);
  if ((api::flag(s.fields, "chapAuthDiscovery") || api::flag(s.fields, "chapAuthSession")) &&
      !s.has("secretRef"))
    s.report.required(s.path.child("secretRef"));
  if (s.persistent() && s.has("secretRef")) s.require({"secretRef.name"});
  if (s.has("initiatorName"))
    s.report.check(s.path.child("initiatorname"), s.text("initiatorName"),
                   check_iscsi_name(s.text("initiatorName")));
}

void validate_fc_source(const Source& s) {
  const auto &targets = api::list(s.fields, "targetWWNs"), &ids = api::list(s.fields, "wwids");
  const Path path = s.path.child("targetWWNs");
  if (targets.empty()) {
    if (ids.empty()) s.report.required(path, "must specify either targetWWNs or wwids, but not both");
    return;
  }
  if (!ids.empty())
    s.report.invalid(path, Json(targets), "targetWWNs and wwids can not be specified simultaneously");
  if (!s.has("lun")) s.report.required(s.path.child("lun"), "lun is required if targetWWNs is specified");
  check_between(s.fields, "lun", 0, 255, s.path, s.report);
}

bool is_host_and_port(std::string_view text) {
  const auto colon = text.rfind(':');
  if (colon == std::string_view::npos || text.find_first_of("[]", colon) != std::string_view::npos)
    return false;
  const auto host = text.substr(0, colon);
  if (!host.starts_with('[')) return host.find_first_of(":[]") == std::string_view::npos;
  return host.ends_with(']') && host.find_first_of("[]", 1) == host.size() - 1;
}

void validate_quobyte_source(const Source& s) {
  constexpr std::string_view pairs = "must be a host:port pair or multiple pairs separated by commas";
  const auto registry = s.text("registry");
  if (registry.empty()) {
    s.report.required(s.path.child("registry"), pairs);
  } else if (s.text("tenant").size() > 64) {
    s.report.required(s.path.child("tenant"), "must be a UUID and may not exceed a length of 64 characters");
  } else {
    for (const auto pair : split(registry, ','))
      if (!is_host_and_port(pair)) s.report.invalid(s.path.child("registry"), registry, pairs);
  }
  s.require({"volume"});
}

void validate_flocker_source(const Source& s) {
  const auto name = s.text("datasetName"), uuid = s.text("datasetUUID");
  if (name.empty() && uuid.empty())
    s.report.required(s.path, "one of datasetName and datasetUUID is required");
  if (!name.empty() && !uuid.empty())
    s.report.invalid(s.path, "resource", "datasetName and datasetUUID can not be specified simultaneously");
  if (name.find('/') != std::string_view::npos)
    s.report.invalid(s.path.child("datasetName"), name, "must not contain '/'");
}

void validate_flex_source(const Source& s) {
  s.require({"driver"});
  const Path options = s.path.child("options");
  for (const auto& option : api::object(s.fields, "options")) {
    const std::string_view key = option.key();
    const auto domain = "." + to_lower(key.substr(0, key.find('/')));
    if (domain.ends_with(".kubernetes.io") || domain.ends_with(".k8s.io"))
      s.report.invalid(options.key(key), key, "kubernetes.io and k8s.io namespaces are reserved");
  }
}

void validate_azure_disk_source(const Source& s) {
  s.require({"diskName", "diskURI"});
  check_enum(s.fields, "cachingMode", {"None", "ReadOnly", "ReadWrite"}, s.path, s.report,
             Presence::kOptional);
  check_enum(s.fields, "kind", {"Dedicated", "Managed", "Shared"}, s.path, s.report, Presence::kOptional);
  const bool managed = s.text("kind") == "Managed";
  if (s.text("diskURI").starts_with(managed ? "/subscriptions/" : "https://")) return;
  s.report.not_supported(
      s.path.child("diskURI"), s.text("diskURI"),
      {managed
           ? "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}"
           : "https://{account-name}.blob.windows.net/{container-name}/{disk-name}.vhd"});
}

void validate_persistent_csi_source(const Source& s) {
  check_driver_name(s.text("driver"), s.path.child("driver"), s.report);
  s.require({"volumeHandle"});
  for (const std::string_view field : {"controllerPublishSecretRef", "controllerExpandSecretRef",
                                       "nodePublishSecretRef", "nodeExpandSecretRef"}) {
    const Json* secret = api::member(s.fields, field);
    if (secret == nullptr) continue;
    check_text(*secret, "name", api::check_dns1123_subdomain, When::kRequired, s.path.child(field), s.report);
    check_text(*secret, "namespace", api::check_dns1123_label, When::kRequired, s.path.child(field),
               s.report);
  }
}

const std::map<std::string_view, void (*)(const Source&)> kSourceRules{
    {"awsElasticBlockStore",
     [](const Source& s) {
       s.require({"volumeID"});
       s.check_partition();
     }},
    {"azureDisk", validate_azure_disk_source},
    {"azureFile",
     [](const Source& s) {
       s.require({"secretName", "shareName"});
       if (s.has("secretNamespace")) s.require({"secretNamespace"});
     }},
    {"cephfs", [](const Source& s) { s.require_monitors(); }},
    {"cinder",
     [](const Source& s) {
       s.require({"volumeID"});
       s.require_secret();
     }},
    {"csi", validate_persistent_csi_source},
    {"fc", validate_fc_source},
    {"flexVolume", validate_flex_source},
    {"flocker", validate_flocker_source},
    {"gcePersistentDisk",
     [](const Source& s) {
       s.require({"pdName"});
       s.check_partition();
     }},
    {"gitRepo",
     [](const Source& s) {
       s.require({"repository"});
       check_local_path(s.text("directory"), s.path.child("directory"), s.report);
     }},
    {"glusterfs",
     [](const Source& s) {
       s.require({"endpoints", "path"});
       check_text(s.fields, "endpointsNamespace", api::check_dns1123_label, When::kPresent, s.path, s.report);
     }},
    {"hostPath", validate_host_path_source},
    {"iscsi", validate_iscsi_source},
    {"local", validate_local_source},
    {"nfs", validate_nfs_source},
    {"photonPersistentDisk", [](const Source& s) { s.require({"pdID"}); }},
    {"portworxVolume", [](const Source& s) { s.require({"volumeID"}); }},
    {"quobyte", validate_quobyte_source},
    {"rbd",
     [](const Source& s) {
       s.require_monitors();
       s.require({"image"});
     }},
    {"scaleIO",
     [](const Source& s) {
       s.require({"gateway", "system", "volumeName"});
     }},
    {"storageos",
     [](const Source& s) {
       check_text(s.fields, "volumeName", api::check_dns1123_label, When::kRequired, s.path, s.report);
       check_text(s.fields, "volumeNamespace", api::check_dns1123_label, When::kNotEmpty, s.path, s.report);
       s.require_secret();
     }},
    {"vsphereVolume", [](const Source& s) { s.require({"volumePath"}); }},
};

}  // namespace

std::string_view only_source(const Json& holder, std::initializer_list<std::string_view> sources,
                             const Path& path, Report& report) {
  std::string_view first;
  for (const auto name : sources) {
    if (!api::member(holder, name)) continue;
    // The two other spellings are Kubernetes' own.
    const auto shown = name == "cephfs" ? "cephFS" : name == "downwardAPI" ? "downwarAPI" : name;
    if (first.empty()) {
      first = name;
    } else {
      report.forbidden(path.child(shown), "may not specify more than 1 volume type");
    }
  }
  if (first.empty()) report.required(path, "must specify a volume type");
  return first;
}

std::string_view source_path_name(std::string_view source) {
  return source == "gcePersistentDisk" ? "persistentDisk" : source;
}

void validate_storage_source(std::string_view name, const Json& source, SourceOwner owner, const Path& path,
                             Report& report) {
  if (const auto rule = kSourceRules.find(name); rule != kSourceRules.end())
    rule->second({source, owner, path, report});
}

bool iscsi_name_too_long(std::string_view volume_name, const Json& iscsi) {
  return api::find(iscsi, "initiatorName") &&
         volume_name.size() + 1 + api::str(iscsi, "targetPortal").size() > 64;
}

std::string_view validate_persistent_source(const Json& spec, const Path& path, Report& report) {
  // Kubernetes accepts a flexVolume beside a source that comes earlier in this list.
  const bool flex = api::find(spec, "flexVolume") != nullptr;
  std::vector<Cause> found;
  Report sources(found);
  const auto name = only_source(spec,
                                {"hostPath",
                                 "gcePersistentDisk",
                                 "awsElasticBlockStore",
                                 "glusterfs",
                                 "flocker",
                                 "nfs",
                                 "rbd",
                                 "quobyte",
                                 "cephfs",
                                 "iscsi",
                                 "cinder",
                                 "fc",
                                 "flexVolume",
                                 "azureFile",
                                 "vsphereVolume",
                                 "photonPersistentDisk",
                                 "portworxVolume",
                                 "azureDisk",
                                 "scaleIO",
                                 "local",
                                 "storageos",
                                 "csi"},
                                path, sources);
  for (auto& cause : found)
    if (cause.field != path.child("flexVolume").str()) report.causes().push_back(std::move(cause));
  if (flex && name != "flexVolume")
    validate_storage_source("flexVolume", value_at(spec, "flexVolume"), SourceOwner::kPersistentVolume,
                            path.child("flexVolume"), report);
  validate_storage_source(name, value_at(spec, name), SourceOwner::kPersistentVolume,
                          path.child(source_path_name(name)), report);
  return name;
}

}  // namespace mk::apiserver
