#include "mk/api/validation.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::api {
namespace {

constexpr std::size_t kLabelMax = 63;
constexpr std::size_t kSubdomainMax = 253;
constexpr std::size_t kAnnotationsBytesMax = 256 * 1024;
// An error lists causes until it reaches either limit, and counts the rest.
constexpr std::size_t kCausesMax = 500, kCausesBytesMax = 256 * 1024;

constexpr std::string_view kLabelMessage =
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start "
    "and end "
    "with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is "
    "'[a-z0-9]([-a-z0-9]*[a-z0-9])?')";
constexpr std::string_view kSubdomainMessage =
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must "
    "start "
    "and end with an alphanumeric character (e.g. 'example.com', regex used for validation is "
    "'[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";
constexpr std::string_view kLabel1035Message =
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic "
    "character, "
    "and end with an alphanumeric character (e.g. 'my-name',  or 'abc-123', regex used for validation is "
    "'[a-z]([-a-z0-9]*[a-z0-9])?')";
constexpr std::string_view kQualifiedMessage =
    "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric "
    "character "
    "(e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is "
    "'([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')";
constexpr std::string_view kLabelValueMessage =
    "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must "
    "start "
    "and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for "
    "validation "
    "is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')";

bool lower_alnum(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}
bool alnum(char c) {
  return lower_alnum(c) || (c >= 'A' && c <= 'Z');
}

bool is_label(std::string_view text) {
  return !text.empty() && lower_alnum(text.front()) && lower_alnum(text.back()) &&
         std::all_of(text.begin(), text.end(), [](char c) { return lower_alnum(c) || c == '-'; });
}

bool is_qualified_part(std::string_view text) {
  return !text.empty() && alnum(text.front()) && alnum(text.back()) &&
         std::all_of(text.begin(), text.end(),
                     [](char c) { return alnum(c) || c == '-' || c == '_' || c == '.'; });
}

// The length first, then what it is made of. Kubernetes counts names in characters and labels in bytes.
Mistakes mistakes(std::string_view text, std::size_t length_max, std::string_view unit, bool right,
                  std::string_view wrong) {
  Mistakes out;
  if (text.size() > length_max) out.push_back(fmt::format("must be no more than {} {}", length_max, unit));
  if (!right) out.emplace_back(wrong);
  return out;
}

bool is_subdomain(std::string_view text) {
  const auto parts = split(text, '.');
  return std::all_of(parts.begin(), parts.end(), is_label);
}

Mistakes of_part(std::string_view part, Mistakes found) {
  for (auto& mistake : found) mistake = fmt::format("{} part {}", part, mistake);
  return found;
}

std::string quoted(std::string_view value) {
  return to_json(Json(value));
}

}  // namespace

Cause required(std::string field, std::string_view detail) {
  return {std::move(field), "FieldValueRequired",
          detail.empty() ? "Required value" : fmt::format("Required value: {}", detail)};
}

Cause invalid(std::string field, std::string_view value, std::string_view detail) {
  return {std::move(field), "FieldValueInvalid", fmt::format("Invalid value: {}: {}", value, detail)};
}

Cause not_supported(std::string field, std::string_view value, const std::vector<std::string>& supported) {
  std::vector<std::string> names;
  for (const auto& name : supported) names.push_back(api::quoted(name));
  return {std::move(field), "FieldValueNotSupported",
          fmt::format("Unsupported value: {}: supported values: {}", value, join(names, ", "))};
}

Cause forbidden(std::string field, std::string_view detail) {
  return {std::move(field), "FieldValueForbidden", fmt::format("Forbidden: {}", detail)};
}

Cause duplicate(std::string field, std::string_view value) {
  return {std::move(field), "FieldValueDuplicate", fmt::format("Duplicate value: {}", value)};
}

Cause too_long(std::string field, std::size_t length_max) {
  return {std::move(field), "FieldValueTooLong",
          fmt::format("Too long: may not be more than {} bytes", length_max)};
}

Cause immutable(std::string field, std::string_view value) {
  return invalid(std::move(field), value, "field is immutable");
}

Error invalid_object(const Gvk& kind, std::string_view name, std::vector<Cause> causes) {
  std::vector<std::string> texts;
  std::size_t listed = 0;
  for (std::size_t bytes = 0; listed < std::min(causes.size(), kCausesMax) && bytes < kCausesBytesMax;) {
    const Cause& cause = causes[listed++];
    const auto text = cause.field.empty() ? cause.message : cause.field + ": " + cause.message;
    bytes += text.size();
    if (std::find(texts.begin(), texts.end(), text) == texts.end()) texts.push_back(text);
  }
  if (listed < causes.size()) texts.push_back(fmt::format("and {} more", causes.size() - listed));
  causes.erase(causes.begin() + static_cast<std::ptrdiff_t>(listed), causes.end());
  causes.shrink_to_fit();
  const auto qualified = kind.group.empty() ? kind.kind : kind.kind + "." + kind.group;
  std::string detail = join(texts, ", ");
  if (texts.size() > 1) detail = "[" + detail + "]";
  Error error(Reason::kInvalid,
              fmt::format("{} \"{}\" is invalid{}{}", qualified, name, texts.empty() ? "" : ": ", detail));
  error.group = kind.group;
  error.kind = kind.kind;
  error.name = name;
  error.causes = std::move(causes);
  return error;
}

void add_mistakes(std::vector<Cause>& causes, const std::string& field, std::string_view text,
                  const Mistakes& mistakes) {
  // The explanation can be fifty times as long as the input, so causes that will not be listed go without it.
  for (const std::string_view mistake : mistakes)
    causes.push_back(invalid(field, quoted(text), causes.size() < kCausesMax ? mistake : "malformed"));
}

Mistakes check_dns1123_label(std::string_view text) {
  return mistakes(text, kLabelMax, "characters", is_label(text),
                  is_subdomain(text) ? "must not contain dots" : kLabelMessage);
}

Mistakes check_dns1123_subdomain(std::string_view text) {
  return mistakes(text, kSubdomainMax, "characters", is_subdomain(text), kSubdomainMessage);
}

Mistakes check_dns1035_label(std::string_view text) {
  return mistakes(text, kLabelMax, "characters", is_label(text) && text.front() >= 'a', kLabel1035Message);
}

Mistakes check_qualified_name(std::string_view text) {
  const auto parts = split(text, '/');
  if (parts.size() > 2) {
    return {fmt::format(
        "a valid label key {} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')",
        kQualifiedMessage)};
  }
  Mistakes out;
  if (parts.size() == 2)
    out = of_part("prefix",
                  parts[0].empty() ? Mistakes{"must be non-empty"} : check_dns1123_subdomain(parts[0]));
  const auto name = parts.back();
  if (name.empty()) out.emplace_back("name part must be non-empty");
  for (auto& mistake :
       of_part("name", mistakes(name, kLabelMax, "bytes", is_qualified_part(name), kQualifiedMessage)))
    out.push_back(std::move(mistake));
  return out;
}

Mistakes check_label_value(std::string_view text) {
  return mistakes(text, kLabelMax, "bytes", text.empty() || is_qualified_part(text), kLabelValueMessage);
}

Mistakes check_path_segment_name(std::string_view text) {
  if (text == "." || text == "..") return {fmt::format("may not be '{}'", text)};
  Mistakes out;
  for (const char c : {'/', '%'}) {
    if (text.find(c) != std::string_view::npos) out.push_back(fmt::format("may not contain '{}'", c));
  }
  return out;
}

Mistakes check_ip(std::string_view text) {
  unsigned char buffer[sizeof(in6_addr)];
  const std::string copy(text);
  // Leading zeros ("010.0.0.1") are refused by inet_pton, as by Kubernetes.
  if (sys::inet_pton(AF_INET, copy, buffer) == 1 || sys::inet_pton(AF_INET6, copy, buffer) == 1) return {};
  return {"must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"};
}

namespace {

// Most names are DNS subdomains. These are not, or not only.
Mistakes check_name(const Gvr& gvr, std::string_view name) {
  static const std::set<std::string, std::less<>> labels{"namespaces", "services", "statefulsets.apps"};
  static const std::set<std::string, std::less<>> segments{"apiservices.apiregistration.k8s.io", "events",
                                                           "poddisruptionbudgets.policy"};
  const auto resource = gvr.qualified();
  if (resource == "ipaddresses.networking.k8s.io") return check_ip(name);
  if (gvr.group == "rbac.authorization.k8s.io" || gvr.group == "certificates.k8s.io" ||
      segments.contains(resource))
    return check_path_segment_name(name);
  return labels.contains(resource) ? check_dns1123_label(name) : check_dns1123_subdomain(name);
}

void validate_names(const ResourceInfo& resource, const Json& object, std::vector<Cause>& causes) {
  const auto name = str(object, "metadata.name"), generate = str(object, "metadata.generateName");
  if (!generate.empty()) {
    // A prefix may end in '-': what is generated behind it is alphanumeric.
    std::string probe(generate);
    while (probe.ends_with('-')) probe.back() = 'a';
    add_mistakes(causes, "metadata.generateName", generate, check_name(resource.gvr, probe));
  }
  if (name.empty()) {
    causes.push_back(required("metadata.name", "name or generateName is required"));
  } else {
    add_mistakes(causes, "metadata.name", name, check_name(resource.gvr, name));
  }
  const auto ns = str(object, "metadata.namespace");
  if (!resource.namespaced) {
    if (!ns.empty()) causes.push_back(forbidden("metadata.namespace", "not allowed on this type"));
  } else if (ns.empty()) {
    causes.push_back(required("metadata.namespace"));
  } else {
    add_mistakes(causes, "metadata.namespace", ns, check_dns1123_label(ns));
  }
  if (const auto generation = num(object, "metadata.generation"); generation < 0) {
    causes.push_back(
        invalid("metadata.generation", fmt::to_string(generation), "must be greater than or equal to 0"));
  }
}

void validate_maps(const Json& metadata, std::vector<Cause>& causes) {
  for (const auto& label : object(metadata, "labels")) {
    add_mistakes(causes, "metadata.labels", label.key(), check_qualified_name(label.key()));
    if (const auto* value = label.value().if_string())
      add_mistakes(causes, "metadata.labels", *value, check_label_value(*value));
  }
  std::size_t bytes = 0;
  for (const auto& annotation : object(metadata, "annotations")) {
    add_mistakes(causes, "metadata.annotations", annotation.key(),
                 check_qualified_name(to_lower(annotation.key())));
    const auto* value = annotation.value().if_string();
    bytes += annotation.key().size() + (value ? value->size() : 0);
  }
  if (bytes > kAnnotationsBytesMax) causes.push_back(too_long("metadata.annotations", kAnnotationsBytesMax));
}

void validate_owners(const Json& metadata, std::vector<Cause>& causes) {
  std::string controller;
  int conflicts = 0;  // each one quotes the whole list, so only the first few are reported
  for (const auto& owner : list(metadata, "ownerReferences")) {
    const auto version = str(owner, "apiVersion");
    if (version.empty() || version.ends_with('/') || split(version, '/').size() > 2)
      causes.push_back(
          invalid("metadata.ownerReferences.apiVersion", quoted(version), "version must not be empty"));
    for (const std::string field : {"kind", "name", "uid"}) {
      if (str(owner, field).empty())
        causes.push_back(invalid("metadata.ownerReferences." + field, "\"\"", "must not be empty"));
    }
    if (version == "v1" && str(owner, "kind") == "Event") {
      causes.push_back(invalid("metadata.ownerReferences", to_json(owner),
                               "/v1, Kind=Event is disallowed from being an owner"));
    }
    if (!flag(owner, "controller")) continue;
    const auto who = fmt::format("{}/{}", str(owner, "kind"), str(owner, "name"));
    if (!controller.empty() && ++conflicts <= 4) {
      causes.push_back(
          invalid("metadata.ownerReferences", to_json(list(metadata, "ownerReferences")),
                  fmt::format("Only one reference can have Controller set to true. Found \"true\" in "
                              "references for {} and {}",
                              controller, who)));
    }
    controller = who;
  }
}

// Finalizers without a domain are Kubernetes' own.
bool is_known_finalizer(std::string_view name) {
  return name.find('/') != std::string_view::npos || name == "orphan" || name == "foregroundDeletion" ||
         name == "kubernetes";
}

// Younger kinds let any finalizer through that is a qualified name.
bool takes_any_finalizer(const Gvr& gvr) {
  return gvr.group == "admissionregistration.k8s.io" || gvr.group == "apiextensions.k8s.io" ||
         gvr.group == "apiregistration.k8s.io" || gvr.group == "coordination.k8s.io" ||
         gvr.group == "node.k8s.io" || gvr.resource == "poddisruptionbudgets" || find_builtin(gvr) == nullptr;
}

void validate_finalizers(const ResourceInfo& resource, const Json& metadata, std::vector<Cause>& causes) {
  const auto& finalizers = list(metadata, "finalizers");
  bool orphan = false, foreground = false;
  for (const auto& finalizer : finalizers) {
    const std::string_view name = str(finalizer, "");
    orphan = orphan || name == "orphan";
    foreground = foreground || name == "foregroundDeletion";
    add_mistakes(causes, "metadata.finalizers", name, check_qualified_name(name));
  }
  if (orphan && foreground) {
    causes.push_back(invalid("metadata.finalizers", to_json(finalizers),
                             "finalizer orphan and foregroundDeletion cannot be both set"));
  }
  if (takes_any_finalizer(resource.gvr)) return;
  for (std::size_t i = 0; i < finalizers.size(); ++i) {
    const std::string_view name = str(finalizers[i], "");
    if (!is_known_finalizer(name))
      causes.push_back(invalid(fmt::format("metadata.finalizers[{}]", i), api::quoted(name),
                               "name is neither a standard finalizer name nor is it fully qualified"));
  }
}

}  // namespace

void validate_embedded_metadata(const Json& metadata, const std::string& prefix, std::vector<Cause>& causes) {
  const std::size_t first = causes.size();
  add_mistakes(causes, "metadata.name", str(metadata, "name"),
               check_path_segment_name(str(metadata, "name")));
  if (const auto ns = str(metadata, "namespace"); !ns.empty())
    add_mistakes(causes, "metadata.namespace", ns, check_dns1123_label(ns));
  validate_maps(metadata, causes);
  validate_owners(metadata, causes);
  for (std::size_t i = first; i < causes.size(); ++i) causes[i].field.insert(0, prefix);
}

void validate_metadata(const ResourceInfo& resource, const Json& object, std::vector<Cause>& causes) {
  static const Json none = JsonObject();
  const auto* metadata = find(object, "metadata");
  if (!metadata) metadata = &none;
  validate_names(resource, object, causes);
  validate_maps(*metadata, causes);
  validate_owners(*metadata, causes);
  validate_finalizers(resource, *metadata, causes);
}

}  // namespace mk::api
