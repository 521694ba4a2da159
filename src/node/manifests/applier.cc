#include "manifests/applier.h"

#include <fmt/format.h>

#include <algorithm>

#include "manifests/pruning.h"
#include "manifests/single_run.h"
#include "mk/api/views/corev1.h"
#include "mk/registry/workloads.h"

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

// A pod can define a kind only with a service account that has the right to do so.
bool may_be_operator(const Manifest& manifest) {
  const api::ResourceInfo* resource = api::find_builtin(manifest.gvk);
  return resource != nullptr && std::ranges::any_of(registry::workload_kinds(), [&](const auto& kind) {
           return kind.resource == resource->gvr &&
                  !kind.pod_template(api::Object(manifest.object)).spec().service_account_name().empty();
         });
}

// The cluster may have the only copy of what somebody else has put into a Secret, so no manifest replaces it.
Manifest without_foreign_values(Manifest secret, const api::Object& live) {
  const api::Object wanted(secret.object);
  const auto values = api::corev1::Secret(wanted).data(), present = api::corev1::Secret(live).data();
  for (const std::string& key : foreign_keys(live))
    if (values.contains(key) && present.contains(key) && values[key] != present[key])
      secret.object.at("data").as_object().erase(key);
  return secret;
}

Error about(const Manifest& manifest, Error error) {
  // Such an error can quote a key or a value, and it goes into the log and into alerts.
  if (manifest.is_secret() && !error.is(Reason::kNotFound) && !error.is(Reason::kServiceUnavailable))
    error = Error(error.reason(), "the API refuses it; mk kubectl apply --dry-run=server -f FILE shows why");
  return std::move(error).wrap(manifest.gvk.kind + " " + manifest.key.str());
}

}  // namespace

Applier::Applier(client::Client& admin, const ManifestSet& set, Ledger& ledger)
    : admin_(admin), ledger_(ledger) {
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) {
      const std::string &kind = each.gvk.kind, &name = each.key.name;
      if (kind == "Namespace") namespaces_.insert(name);
      has_chart_ |= each.gvk.group == kChartGroup;
      has_limits_ |= kind == "ResourceQuota" || kind == "LimitRange";
      if (ledger.has(each)) continue;
      if (kind == "CustomResourceDefinition") changed_groups_.insert(name.substr(name.find('.') + 1));
      has_changed_chart_ |= each.gvk.group == kChartGroup;
      has_changed_operator_ |= may_be_operator(each);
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

rt::Task<Result<api::Object>> Applier::find(const Manifest& manifest) {
  MK_CO_ASSIGN(const api::ResourceInfo resource, co_await resource_of(manifest.gvk));
  const api::Key key = (co_await recorded(manifest)).key;
  auto live = co_await admin_.get(resource.gvr, key);
  if (!live.ok() && live.error().is(Reason::kNotFound)) co_return api::Object();
  co_return live;
}

rt::Task<Result<api::Object>> Applier::send(const Manifest& manifest, Mode mode) {
  MK_CO_ASSIGN(const api::ResourceInfo resource, co_await resource_of(manifest.gvk));
  api::Key key = (co_await recorded(manifest)).key;
  api::Json object = manifest.runs_once && mode == Mode::kWrite ? object_for_run(manifest) : manifest.object;
  if (mode == Mode::kDryRunRenamed) {
    key.name = "mk-" + manifest.digest;
    object.at("metadata").as_object()["name"] = key.name;
  }
  if (mode == Mode::kDryRunElsewhere) {
    key.ns = kStandInNamespace;
    object.at("metadata").as_object()["namespace"] = kStandInNamespace;
  }
  client::WriteOptions options;
  options.field_manager = kManifestManager;
  options.force = mode != Mode::kDryRunUnforced;
  options.dry_run = mode != Mode::kWrite;
  co_return co_await admin_.patch(resource.gvr, std::move(key), "", client::PatchType::kApply,
                                  std::move(object), std::move(options));
}

bool Applier::may_change_definition(const api::Gvk& gvk) const {
  if (api::find_builtin(gvk) != nullptr) return false;
  if (changed_groups_.contains(gvk.group)) return true;
  return has_changed_chart_ && gvk.group != kChartGroup && !is_builtin_group(gvk.group);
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

// An object that would be valid under another name has changed a field that is immutable.
rt::Task<Result<void>> Applier::check_replacement(const Manifest& manifest, Error refusal) {
  const api::Object live = (co_await find(manifest)).value_or({});
  if (!live && manifest.gvk.kind == "Service")
    refusal = Error(Reason::kInvalid, refusal.message() +
                                          "; if a Service that the set has lost holds its port "
                                          "or its address, delete that one with kubectl");
  refusal = about(manifest, std::move(refusal));
  if (!live || !(co_await send(manifest, Mode::kDryRunRenamed)).ok()) co_return refusal;
  if (manifest.runs_once) co_return ok();
  co_return std::move(refusal).wrap(
      "an object cannot take its change; rename it, or delete it with kubectl if it has no data");
}

rt::Task<Result<void>> Applier::dry_run(const Manifest& manifest, UnknownKinds unknown) {
  if (ledger_.has(manifest) || may_change_definition(manifest.gvk)) co_return ok();
  const bool may_wait = unknown == UnknownKinds::kWait || has_changed_operator_;
  if (may_wait && !is_builtin_group(manifest.gvk.group) && !(co_await resource_of(manifest.gvk)).ok())
    co_return ok();
  Mode mode = Mode::kDryRun;
  auto tried = co_await send(manifest, mode);
  const bool brings_namespace = has_chart_ || namespaces_.contains(manifest.key.ns);
  if (!tried.ok() && tried.error().is(Reason::kNotFound) && brings_namespace) {
    mode = Mode::kDryRunElsewhere;
    tried = co_await send(manifest, mode);
  }
  if (tried.ok() || !is_conclusive(manifest, tried.error(), mode)) co_return ok();
  if (tried.error().is(Reason::kInvalid)) co_return co_await check_replacement(manifest, tried.error());
  co_return about(manifest, std::move(tried).error());
}

// A text that has not succeeded returns in place of a later one that has not finished.
bool Applier::has_run(const Manifest& manifest, const api::Object& live) const {
  if (!ledger_.has(manifest)) return false;
  if (ledger_.is_latest(manifest) || ledger_.has_succeeded(manifest)) return true;
  return !live || state_of_run(manifest.gvk, live) != RunState::kUnfinished;
}

// The pods of an unfinished Job end before those of its successor start.
rt::Task<Result<void>> Applier::remove_run(const Manifest& manifest, api::Object live) {
  const bool is_unfinished = state_of_run(manifest.gvk, live) == RunState::kUnfinished;
  client::DeleteOptions options;
  options.uid = live.uid();
  options.propagation = is_unfinished ? "Foreground" : "Background";
  MK_CO_TRY(co_await admin_.remove(api::find_builtin(manifest.gvk)->gvr, live.key(), std::move(options)));
  end_run(ledger_, {manifest.gvk, manifest.key}, live);
  co_return co_await ledger_.save(admin_);
}

rt::Task<Result<void>> Applier::run_once(const Manifest& manifest, api::Object live) {
  if (live) MK_CO_TRY(co_await record_run(admin_, ledger_, manifest, live));
  if (has_run(manifest, live)) co_return ok();
  if (live && !live.deleting()) {
    const auto updated = co_await send(manifest, Mode::kDryRun);
    const bool is_immutable = !updated.ok() && updated.error().is(Reason::kInvalid);
    if (is_immutable || state_of_run(manifest.gvk, live) == RunState::kFailed) {
      MK_CO_TRY(co_await remove_run(manifest, live));
      MK_CO_ASSIGN(live, co_await find(manifest));
    }
  }
  if (live && live.deleting())
    co_return Error(Reason::kServiceUnavailable, "its earlier run is still ending");
  MK_CO_ASSIGN(const api::Object sent, co_await send(manifest, Mode::kWrite));
  co_return co_await record_run(admin_, ledger_, manifest, sent);
}

rt::Task<bool> Applier::watch_run(const Manifest& manifest) {
  const auto live = co_await find(manifest);
  if (!live.ok() || (*live && state_of_run(manifest.gvk, *live) == RunState::kUnfinished)) co_return true;
  co_return *live && !(co_await record_run(admin_, ledger_, manifest, *live)).ok();
}

rt::Task<Result<void>> Applier::write(const Manifest& manifest) {
  MK_CO_ASSIGN(const api::Object live, co_await find(manifest));
  if (manifest.runs_once) co_return co_await run_once(manifest, live);
  if (live && ledger_.has(manifest)) co_return ok();
  const Manifest sent = live && manifest.is_secret() ? without_foreign_values(manifest, live) : manifest;
  MK_CO_TRY(co_await send(sent, Mode::kWrite));
  ledger_.add(manifest);
  co_return ok();
}

rt::Task<Result<void>> Applier::apply(const Manifest& manifest) {
  auto applied = co_await write(manifest);
  if (applied.ok()) co_return ok();
  co_return about(manifest, std::move(applied).error());
}

rt::Task<bool> Applier::differs(const Manifest& manifest) {
  if (manifest.runs_once) co_return false;
  const auto tried = co_await send(manifest, Mode::kDryRunUnforced);
  co_return !tried.ok() && tried.error().is(Reason::kConflict);
}

}  // namespace mk::node
