#include <fmt/format.h>

#include "mk/base/ids.h"
#include "strategies/names.h"
#include "strategies/resources.h"
#include "strategies/simple.h"
#include "strategies/workload.h"

// LimitRange, ResourceQuota.
namespace mk::apiserver {

using api::Json;

namespace {

void fill_from(Json& item, std::string_view to, std::string_view from) {
  const Json source(api::object(item, from));
  for (const auto& entry : source.get_object()) {
    auto& target = ensure_object(item, to).as_object();
    if (!target.contains(entry.key())) target[entry.key()] = entry.value();
  }
}

void default_limit_range(Json& range) {
  auto* limits = edit_list(range, "spec.limits");
  if (limits == nullptr) return;
  for (auto& item : *limits) {
    if (!item.is_object() || api::str(item, "type") != "Container") continue;
    fill_from(item, "default", "max");
    fill_from(item, "defaultRequest", "default");
    fill_from(item, "defaultRequest", "min");
  }
}

// One pair that must be in order: {"min", "min value"} before {"max", "max value"}.
struct Order {
  std::string_view low, low_text, high, high_text, at;
};

constexpr Order kOrders[] = {
    {"min", "min value", "max", "max value", "min"},
    {"min", "min value", "defaultRequest", "default request value", "defaultRequest"},
    {"defaultRequest", "default request value", "max", "max value", "defaultRequest"},
    {"defaultRequest", "default request value", "default", "default limit value", "defaultRequest"},
    {"min", "min value", "default", "default value", "default"},
    {"default", "default value", "max", "max value", "default"},
};

void validate_order(const Json& item, const Order& order, const Path& path, Report& report) {
  const auto high = read_resources(api::object(item, order.high));
  for (const auto& [name, low] : read_resources(api::object(item, order.low))) {
    const auto found = high.find(name);
    if (found == high.end() || low <= found->second) continue;
    const Path part = path.child(order.at);
    const auto& bad = order.at == order.low ? low : found->second;
    report.invalid(part.key(name), bad.str(),
                   fmt::format("{} {} is greater than {} {}", order.low_text, low.str(), order.high_text,
                               found->second.str()));
  }
}

void validate_limited(std::string_view type, std::string_view name, const Path& path, Report& report) {
  if (type == "Pod" || type == "Container") return validate_container_resource_name(name, path, report);
  validate_resource_name(name, path, report);
}

void validate_ratios(const Json& item, const Path& path, Report& report) {
  const auto amounts = [&](std::string_view part) { return read_resources(api::object(item, part)); };
  const auto min = amounts("min"), max = amounts("max"), limits = amounts("default");
  const Path ratio_path = path.child("maxLimitRequestRatio"), request_path = path.child("defaultRequest");
  const auto real = [](const api::Quantity& amount) {
    return amount.value() < INT64_MAX / 1000 ? static_cast<double>(amount.milli_value()) / 1000
                                             : static_cast<double>(amount.value());
  };
  for (const auto& [name, ratio] : amounts("maxLimitRequestRatio")) {
    if (ratio < api::Quantity::of(1))
      report.invalid(ratio_path.key(name), ratio.str(), fmt::format("ratio {} is less than 1", ratio.str()));
    if (!min.contains(name) || !max.contains(name) || min.at(name) == api::Quantity()) continue;
    // The margin keeps rounding from refusing a ratio that is exactly max/min.
    if (const double most = real(max.at(name)) / real(min.at(name)); real(ratio) > most + 1e-9)
      report.invalid(ratio_path.key(name), ratio.str(),
                     fmt::format("ratio {} is greater than max/min = {:f}", ratio.str(), most));
  }
  for (const auto& [name, request] : amounts("defaultRequest")) {
    if (const auto limit = limits.find(name);
        !is_overcommit_allowed(name) && limit != limits.end() && limit->second != request)
      report.invalid(request_path.key(name), request.str(),
                     fmt::format("default value {} must equal to defaultRequest value {} in {}",
                                 limit->second.str(), request.str(), name));
  }
}

void validate_limit_range(const Json& range, Report& report) {
  const auto& limits = api::list(range, "spec.limits");
  const Path path("spec.limits");
  std::set<std::string_view> types;
  for (std::size_t i = 0; i < limits.size(); ++i) {
    const Path item = path[i];
    const auto type = api::str(limits[i], "type");
    const auto wrong = api::check_qualified_name(type);
    report.check(item.child("type"), type, wrong);
    if (wrong.empty() && type.find('/') == std::string_view::npos && type != "Pod" && type != "Container" &&
        type != "PersistentVolumeClaim")
      report.invalid(item.child("type"), type, "must be a standard limit type or fully qualified");
    if (!types.insert(type).second) report.duplicate(item.child("type"), type);
    for (const std::string_view part : {"max", "min", "default", "defaultRequest", "maxLimitRequestRatio"}) {
      const Path part_path = item.child(part);
      const auto& values = api::object(limits[i], part);
      if (type == "Pod" && !values.empty() && part.starts_with("default")) {
        report.forbidden(part_path, "may not be specified when `type` is 'Pod'");
        continue;
      }
      for (const auto& entry : values)
        validate_limited(type, entry.key(), part_path.key(entry.key()), report);
    }
    if (type == "PersistentVolumeClaim" && !api::find(limits[i], "min.storage") &&
        !api::find(limits[i], "max.storage")) {
      report.required(item.child("limits"),
                      "either minimum or maximum storage value is required, but neither was provided");
    }
    const Json amounts = type == "Pod" ? without(limits[i], {"default", "defaultRequest"}) : limits[i];
    for (const auto& order : kOrders) validate_order(amounts, order, item, report);
    validate_ratios(amounts, item, report);
  }
}

class LimitRangeStrategy : public Strategy {
 public:
  void set_defaults(Json& range) const override { default_limit_range(range); }
  void prepare_for_create(const WriteContext&, Json& range) const override {
    if (api::str(range, "metadata.name").empty()) api::set(range, "metadata.name", api::text(new_uid()));
  }
  void validate(const WriteContext&, const Json& range, Causes& causes) const override {
    Report report(causes);
    validate_limit_range(range, report);
  }
  bool has_status() const override { return false; }
  bool allow_create_on_update() const override { return true; }
};

const std::vector<std::string> kScopes{
    "BestEffort",  "CrossNamespacePodAffinity", "NotBestEffort", "NotTerminating", "PriorityClass",
    "Terminating", "VolumeAttributesClass"};

bool is_scope(std::string_view name) {
  return std::find(kScopes.begin(), kScopes.end(), name) != kScopes.end();
}

// Can objects that this limit counts be in this scope? Asked of the limits that every cluster knows.
bool scope_fits(std::string_view scope, std::string_view limit) {
  static const std::set<std::string_view> compute{
      "cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"};
  if (!is_scope(scope) || !is_standard_quota_resource(limit)) return true;
  if (scope == "VolumeAttributesClass")
    return limit == "persistentvolumeclaims" || limit == "requests.storage";
  return limit == "pods" || (scope != "BestEffort" && compute.contains(limit));
}

// Every scope applies to every limit, and no two scopes exclude each other. `shown` is the invalid value.
void validate_scope_set(const std::vector<std::string>& scopes, const Json& spec, const Json& shown,
                        const Path& path, Report& report) {
  for (const auto& limit : api::object(spec, "hard")) {
    if (!is_standard_quota_resource(limit.key())) continue;  // those are few
    for (const auto& scope : scopes)
      if (!scope_fits(scope, limit.key()))
        report.invalid(path, shown, "unsupported scope applied to resource");
  }
  const auto has = [&](std::string_view name) {
    return std::find(scopes.begin(), scopes.end(), name) != scopes.end();
  };
  if ((has("BestEffort") && has("NotBestEffort")) || (has("Terminating") && has("NotTerminating")))
    report.invalid(path, shown, "conflicting scopes");
}

void validate_scope_selector(const Json& spec, const Path& path, Report& report) {
  const auto& terms = api::list(spec, "scopeSelector.matchExpressions");
  const Path selector = path.child("scopeSelector");
  const Path term = selector.child("matchExpressions");  // none has a number, as in Kubernetes
  std::vector<std::string> scopes;
  for (std::size_t i = 0; i < terms.size(); ++i) {
    const auto scope = api::str(terms[i], "scopeName"), op = api::str(terms[i], "operator");
    scopes.emplace_back(scope);
    if (!is_scope(scope)) report.invalid(term.child("scopeName"), scope, "unsupported scope");
    const bool has_values = !api::list(terms[i], "values").empty();
    if (op == "In" || op == "NotIn") {
      if (!has_values)
        report.required(term.child("values"),
                        "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector");
    } else if (op == "Exists" || op == "DoesNotExist") {
      if (has_values)
        report.invalid(term.child("values"), Json(api::list(terms[i], "values")),
                       "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector");
    } else {
      report.invalid(term.child("operator"), op, "not a valid selector operator");
    }
    if (is_scope(scope) && scope != "PriorityClass" && scope != "VolumeAttributesClass" && op != "Exists")
      report.invalid(term.child("operator"), op,
                     "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, "
                     "ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, "
                     "ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity");
  }
  validate_scope_set(scopes, spec, value_at(spec, "scopeSelector"), term, report);
}

// A name among `admitted` is not checked again.
void validate_quota_amounts(const Json& quota, std::string_view field, const api::JsonObject& admitted,
                            Report& report) {
  const Path path(field);
  for (const auto& entry : api::object(quota, field)) {
    const std::string_view name = entry.key();
    const Path at = path.key(name);
    if (!admitted.contains(name)) {
      validate_resource_name(name, at, report);
      if (name.find('/') == std::string_view::npos && !is_standard_quota_resource(name))
        report.invalid(at, name, "must be a standard resource for quota");
    }
    validate_quantity_of(name, entry.value(), at, report);
  }
}

class ResourceQuotaStrategy : public Strategy {
 public:
  void validate(const WriteContext&, const Json& quota, Causes& causes) const override {
    Report report(causes);
    const Path path("spec"), scopes_path = path.child("scopes");
    const auto scopes = api::strings(quota, "spec.scopes");
    validate_quota_amounts(quota, "spec.hard", {}, report);
    for (const auto& scope : scopes)
      if (!is_scope(scope)) report.invalid(scopes_path, value_at(quota, "spec.scopes"), "unsupported scope");
    validate_scope_set(scopes, spec_of(quota), value_at(quota, "spec.scopes"), scopes_path, report);
    validate_scope_selector(spec_of(quota), path, report);
  }

  void validate_update(const WriteContext&, const Json& quota, const Json& old,
                       Causes& causes) const override {
    Report report(causes);
    const auto scopes = [](const Json& one) {
      const auto names = api::strings(one, "spec.scopes");
      return std::set(names.begin(), names.end());
    };
    if (scopes(quota) != scopes(old)) check_immutable(quota, old, "spec.scopes", report);
  }

  void validate_status_update(const Json& quota, const Json& old, Causes& causes) const override {
    Report report(causes);
    // The controller copies the names from the spec, which may be older than a rule for names.
    for (const auto field : {"status.hard", "status.used"})
      validate_quota_amounts(quota, field, api::object(old, "spec.hard"), report);
  }
};

}  // namespace

void add_quota(StrategySet& set) {
  set.add("limitranges", std::make_unique<LimitRangeStrategy>());
  set.add("resourcequotas", std::make_unique<ResourceQuotaStrategy>());
}

}  // namespace mk::apiserver
