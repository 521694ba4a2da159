#include "strategies/claims.h"

#include <algorithm>

#include "strategies/label_selectors.h"
#include "strategies/resources.h"

namespace mk::apiserver {

using api::Json;

void default_claim_spec(Json& spec) {
  default_to(spec, "volumeMode", "Filesystem");
}

void validate_access_modes(const api::JsonArray& modes, const Path& path, Report& report) {
  static const std::vector<std::string> supported{"ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce",
                                                  "ReadWriteOncePod"};
  bool once_pod = false, other = false;
  for (const auto& mode : modes) {
    const auto text = text_of(mode);
    if (std::find(supported.begin(), supported.end(), text) == supported.end()) {
      report.not_supported(path, text, supported);
    } else {
      (text == "ReadWriteOncePod" ? once_pod : other) = true;
    }
  }
  if (once_pod && other) {
    report.forbidden(path, "may not use ReadWriteOncePod with other access modes");
  }
}

namespace {

void validate_data_source(const Json& source, const Path& path, Report& report) {
  const auto group = api::str(source, "apiGroup"), kind = api::str(source, "kind");
  if (api::str(source, "name").empty()) report.required(path.child("name"));
  if (kind.empty()) report.required(path.child("kind"));
  if (!group.empty()) {
    report.check(path.child("apiGroup"), group, api::check_dns1123_subdomain(group));
  } else if (kind != "PersistentVolumeClaim") {
    report.invalid(path, kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup");
  }
  check_text(source, "namespace", api::check_dns1123_label, When::kNotEmpty, path, report);
}

}  // namespace

void validate_claim_spec(const Json& spec, const Path& path, Report& report) {
  const auto& modes = api::list(spec, "accessModes");
  if (modes.empty()) {
    report.required(path.child("accessModes"), "at least 1 access mode is required");
  } else {
    validate_access_modes(modes, path.child("accessModes"), report);
  }
  validate_label_selector(api::find(spec, "selector"), path.child("selector"), report);
  const Json* storage = api::find(spec, "resources.requests.storage");
  const Path resources = path.child("resources");
  const Path storage_path = resources.key("storage");
  if (storage == nullptr) {
    report.required(storage_path);
  } else if (read_quantity(storage) <= api::Quantity()) {
    report.invalid(storage_path, *storage, "must be greater than zero");
  }
  if (const auto name = api::str(spec, "storageClassName"); !name.empty()) {
    report.check(path.child("storageClassName"), name, api::check_dns1123_subdomain(name));
  }
  check_enum(spec, "volumeMode", {"Block", "Filesystem"}, path, report, Presence::kOptional);
  if (const auto name = api::str(spec, "volumeAttributesClassName"); !name.empty())
    report.check(path.child("volumeAttributesClassName"), name, api::check_dns1123_subdomain(name));
  for (const std::string_view field : {"dataSource", "dataSourceRef"}) {
    if (const Json* source = api::member(spec, field))
      validate_data_source(*source, path.child(field), report);
  }
  const Json *source = api::find(spec, "dataSource"), *ref = api::find(spec, "dataSourceRef");
  if (source == nullptr || ref == nullptr) return;
  const auto shown = path.child("dataSource").str();
  if (!api::str(*ref, "namespace").empty()) {
    report.invalid(path, std::string_view(shown),
                   "may not be specified when dataSourceRef.namespace is specified");
  } else if (*source != without(*ref, {"namespace"})) {
    report.invalid(path, std::string_view(shown), "must match dataSourceRef");
  }
}

}  // namespace mk::apiserver
