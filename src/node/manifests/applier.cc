#include "manifests/applier.h"

#include <fmt/format.h>

#include <algorithm>

namespace mk::node {
namespace {

constexpr std::string_view kChartGroup = "helm.cattle.io";
// An object whose namespace does not exist yet is validated in this one, which is nearly empty.
constexpr const char* kStandInNamespace = "kube-public";

// A definition cannot add a kind to these groups.
bool is_builtin_group(const std::string& group) {
  const auto has_it = [&group](const api::ResourceInfo& each) { return each.gvr.group == group; };
  return group.find('.') == std::string::npos || std::ranges::any_of(api::builtin_resources(), has_it);
}

Error about(const Manifest& manifest, Error error) {
  const bool is_secret = manifest.gvk.group.empty() && manifest.gvk.kind == "Secret";
  // Such an error can quote a key or a value, and it goes into the log and into alerts.
  if (is_secret && !error.is(Reason::kNotFound) && !error.is(Reason::kServiceUnavailable))
    error = Error(error.reason(), "the API refuses it; mk kubectl apply --dry-run=server -f FILE shows why");
  return std::move(error).wrap(manifest.gvk.kind + " " + manifest.key.str());
}

}  // namespace

Applier::Applier(client::Client& admin, const ManifestSet& set) : admin_(admin) {
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) {
      const std::string &kind = each.gvk.kind, &name = each.key.name;
      if (kind == "Namespace") namespaces_.insert(name);
      if (kind == "CustomResourceDefinition") defined_groups_.insert(name.substr(name.find('.') + 1));
      has_chart_ |= each.gvk.group == kChartGroup;
      has_limits_ |= kind == "ResourceQuota" || kind == "LimitRange";
    }
}

rt::Task<Result<api::ResourceInfo>> Applier::resource_of(api::Gvk gvk) {
  static const api::Gvr kDefinitions{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};
  if (const auto* builtin = api::find_builtin(gvk); builtin != nullptr) co_return *builtin;
  if (!custom_resources_.contains(gvk)) {
    MK_CO_ASSIGN(const auto definitions, co_await admin_.list(kDefinitions, "", client::ListOptions()));
    for (const api::Object& definition : definitions.items) {
      if (!definition.name().ends_with("." + gvk.group)) continue;
      for (auto& resource : api::defined_resources(definition)) custom_resources_[resource.gvk()] = resource;
    }
  }
  if (const auto found = custom_resources_.find(gvk); found != custom_resources_.end())
    co_return found->second;
  co_return Error(Reason::kNotFound,
                  fmt::format("no matches for kind \"{}\" in version \"{}\"", gvk.kind, gvk.api_version()));
}

rt::Task<RecordedObject> Applier::recorded(const Manifest& manifest) {
  const auto resource = co_await resource_of(manifest.gvk);
  RecordedObject out{manifest.gvk, manifest.key};
  if (out.key.ns.empty()) out.key.ns = "default";
  if (resource.ok() && !resource->namespaced) out.key.ns.clear();
  co_return out;
}

rt::Task<Result<void>> Applier::send(const Manifest& manifest, Mode mode) {
  MK_CO_ASSIGN(const api::ResourceInfo resource, co_await resource_of(manifest.gvk));
  api::Key key = (co_await recorded(manifest)).key;
  api::Json object = manifest.object;
  if (mode == Mode::kDryRunElsewhere) {
    key.ns = kStandInNamespace;
    object.at("metadata").as_object()["namespace"] = kStandInNamespace;
  }
  client::WriteOptions options;
  options.field_manager = kManifestManager;
  options.force = true;
  options.dry_run = mode != Mode::kWrite;
  MK_CO_TRY(co_await admin_.patch(resource.gvr, std::move(key), "", client::PatchType::kApply,
                                  std::move(object), std::move(options)));
  co_return ok();
}

bool Applier::may_change_definition(const api::Gvk& gvk) const {
  if (api::find_builtin(gvk) != nullptr) return false;
  if (defined_groups_.contains(gvk.group)) return true;
  return has_chart_ && gvk.group != kChartGroup && !is_builtin_group(gvk.group);
}

// A webhook that is down must not block the set, because the set may be its repair.
bool Applier::is_conclusive(const Manifest& manifest, const Error& error, Mode mode) const {
  switch (error.reason()) {
    case Reason::kInvalid:
    case Reason::kBadRequest:
    case Reason::kRequestEntityTooLarge:
    case Reason::kUnknown:  // Server-side apply reports a field of the wrong name or type so.
    case Reason::kNotFound:
      return true;
    case Reason::kForbidden:  // A pod needs its service account and its classes, which the set may bring.
      return mode == Mode::kDryRun && manifest.gvk.kind != "Pod" && !has_limits_;
    default:
      return false;
  }
}

rt::Task<Result<void>> Applier::dry_run(const Manifest& manifest) {
  if (may_change_definition(manifest.gvk)) co_return ok();
  // An operator may define the kind once it runs.
  if (!is_builtin_group(manifest.gvk.group) && !(co_await resource_of(manifest.gvk)).ok()) co_return ok();
  Mode mode = Mode::kDryRun;
  auto tried = co_await send(manifest, mode);
  const bool brings_namespace = has_chart_ || namespaces_.contains(manifest.key.ns);
  if (!tried.ok() && tried.error().is(Reason::kNotFound) && brings_namespace) {
    mode = Mode::kDryRunElsewhere;
    tried = co_await send(manifest, mode);
  }
  if (tried.ok() || !is_conclusive(manifest, tried.error(), mode)) co_return ok();
  co_return about(manifest, std::move(tried).error());
}

rt::Task<Result<void>> Applier::apply(const Manifest& manifest) {
  auto applied = co_await send(manifest, Mode::kWrite);
  if (applied.ok()) co_return ok();
  co_return about(manifest, std::move(applied).error());
}

}  // namespace mk::node
