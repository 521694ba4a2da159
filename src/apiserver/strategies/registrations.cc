#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "mk/base/strings.h"
#include "strategies/admission_rules.h"
#include "strategies/definition_strategy.h"
#include "strategies/label_selectors.h"
#include "strategies/names.h"
#include "strategies/simple.h"
#include "strategies/workload.h"

// What extends the API: admission webhooks and APIService.
namespace mk::apiserver {

using api::Json;

namespace {

void default_webhooks(Json& object, bool mutating) {
  auto* hooks = edit_list(object, "webhooks");
  if (hooks == nullptr) return;
  for (auto& hook : *hooks) {
    if (!hook.is_object()) continue;
    default_to(hook, "failurePolicy", "Fail");
    default_to(hook, "matchPolicy", "Equivalent");
    default_to(hook, "namespaceSelector", api::JsonObject());
    default_to(hook, "objectSelector", api::JsonObject());
    default_to(hook, "timeoutSeconds", 10);
    if (mutating) default_to(hook, "reinvocationPolicy", "Never");
    if (Json* service = edit(hook, "clientConfig.service")) default_to(*service, "port", 443);
    default_rule_scopes(hook, "rules");
  }
}

void default_mutating(Json& object) {
  default_webhooks(object, true);
}
void default_validating(Json& object) {
  default_webhooks(object, false);
}

// Segments of names, each as DNS has them.
void validate_service_path(std::string_view text, const Path& path, Report& report) {
  if (text.empty() || text == "/") return;
  if (!text.starts_with('/')) report.invalid(path, text, "must start with a '/'");
  auto rest = text.substr(1);
  if (rest.ends_with('/')) rest.remove_suffix(1);
  const auto segments = split(rest, '/');
  for (std::size_t i = 0; i < segments.size(); ++i) {
    if (segments[i].empty()) {
      report.invalid(path, text, fmt::format("segment[{}] may not be empty", i));
      continue;
    }
    for (const auto& mistake : api::check_dns1123_subdomain(segments[i]))
      report.invalid(path, text, fmt::format("segment[{}]: {}", i, mistake));
  }
}

void validate_service_port(const Json& service, const Path& path, Report& report) {
  if (const auto port = api::num(service, "port", 443); !check_port_number(port).empty())
    report.invalid(path.child("port"), port, "port is not valid: " + std::string(kPortRange));
}

void validate_service(const Json& service, const Path& path, Report& report) {
  // Kubernetes reports each of these two fields under the name of the other.
  if (api::str(service, "namespace").empty())
    report.required(path.child("name"), "the Service's namespace is missing");
  if (api::str(service, "name").empty())
    report.required(path.child("namespace"), "the Service's name is missing");
  validate_service_port(service, path, report);
  validate_service_path(api::str(service, "path"), path.child("path"), report);
}

// The errors leave the URL out, because it may hold a password.
void validate_webhook_url(std::string_view url, const Path& path, Report& report) {
  constexpr std::string_view kScheme = "https://", kForm = "; desired format: https://host[/path]";
  const auto refuse = [&](std::string_view why) {
    report.invalid(path, "", fmt::format("{}{}", why, kForm));
  };
  if (to_lower(url.substr(0, kScheme.size())) != kScheme)
    return refuse("'https' is the only allowed URL scheme");
  const auto rest = url.substr(kScheme.size());
  const auto host = rest.substr(0, rest.find_first_of("/?#"));
  const auto fragment = std::min(rest.find('#'), rest.size());
  if (host.empty()) return refuse("host must be specified");
  if (host.find('@') != std::string_view::npos) return refuse("user information is not permitted in the URL");
  if (fragment + 1 < rest.size()) refuse("fragments are not permitted in the URL");
  if (const auto query = rest.find('?'); query < fragment - 1)
    refuse("query parameters are not permitted in the URL");
  const auto colon = host.rfind(':');
  const bool bad_port = colon != std::string_view::npos && !host.ends_with(']') &&
                        host.find_first_not_of("0123456789", colon + 1) != std::string_view::npos;
  if (bad_port || host.find_first_of(" \\^`{|}") != std::string_view::npos ||
      std::any_of(url.begin(), url.end(), [](unsigned char c) { return std::iscntrl(c) != 0; }))
    refuse("url must be a valid URL");
}

void validate_client_config(const Json& hook, const Path& path, Report& report) {
  const Json* service = api::find(hook, "clientConfig.service");
  const Json* url = api::find(hook, "clientConfig.url");
  const Path config = path.child("clientConfig");
  if ((service != nullptr) == (url != nullptr))
    return report.required(config, "exactly one of url or service is required");
  if (url) return validate_webhook_url(text_of(*url), config.child("url"), report);
  validate_service(*service, config.child("service"), report);
}

void validate_review_versions(const Json& hook, const Path& path, Report& report) {
  const auto& versions = api::list(hook, "admissionReviewVersions");
  if (versions.empty()) return report.required(path, "must specify one of v1, v1beta1");
  std::set<std::string_view> seen;
  for (std::size_t i = 0; i < versions.size(); ++i) {
    const auto version = text_of(versions[i]);
    if (seen.insert(version).second) {
      report.check(path[i], version, api::check_dns1035_label(version));
    } else {
      report.invalid(path[i], version, "duplicate version");
    }
  }
  if (!seen.contains("v1") && !seen.contains("v1beta1"))
    report.invalid(path, Json(versions), "must include at least one of v1, v1beta1");
}

// A domain name of three parts or more.
void validate_hook_name(std::string_view name, const Path& path, Report& report) {
  if (name.empty()) return report.required(path);
  if (const auto wrong = api::check_dns1123_subdomain(name); !wrong.empty()) {
    report.invalid(path, name, join(wrong, ","));
  } else if (split(name, '.').size() < 3) {
    report.invalid(path, name, "should be a domain with at least three segments separated by dots");
  }
}

void validate_webhooks(const Json& object, Report& report) {
  const auto& hooks = api::list(object, "webhooks");
  const Path path("webhooks");
  std::set<std::string_view> names;
  for (std::size_t i = 0; i < hooks.size(); ++i) {
    const Path hook = path[i];
    const auto name = api::str(hooks[i], "name");
    validate_hook_name(name, hook.child("name"), report);
    validate_admission_rules(hooks[i], "rules", hook, report);
    check_failure_policy(hooks[i], hook, report);
    check_match_policy(hooks[i], hook, report);
    check_enum(hooks[i], "reinvocationPolicy", {"IfNeeded", "Never"}, hook, report, Presence::kOptional);
    if (!api::find(hooks[i], "sideEffects"))
      report.required(hook.child("sideEffects"), "must specify one of None, NoneOnDryRun");
    check_enum(hooks[i], "sideEffects", {"None", "NoneOnDryRun"}, hook, report, Presence::kOptional);
    if (const auto seconds = api::num(hooks[i], "timeoutSeconds", 10); seconds < 1 || seconds > 30) {
      report.invalid(hook.child("timeoutSeconds"), seconds,
                     "the timeout value must be between 1 and 30 seconds");
    }
    validate_label_selector(api::find(hooks[i], "namespaceSelector"), hook.child("namespaceSelector"),
                            report);
    validate_label_selector(api::find(hooks[i], "objectSelector"), hook.child("objectSelector"), report);
    validate_client_config(hooks[i], hook, report);
    validate_match_conditions(hooks[i], hook, report);
    validate_review_versions(hooks[i], hook.child("admissionReviewVersions"), report);
    if (!name.empty() && !names.insert(name).second) report.duplicate(hook.child("name"), name);
    validate_expressions(hooks[i], hook, report);
  }
}

void default_api_service(Json& object) {
  if (Json* service = edit(object, "spec.service")) default_to(*service, "port", 443);
}

void validate_api_service(const Json& object, Report& report) {
  const Json& spec = spec_of(object);
  const Path path("spec");
  const auto group = api::str(spec, "group"), version = api::str(spec, "version");
  const auto wanted = fmt::format("{}.{}", version, group);
  for (const std::string_view field : {"metadata.generateName", "metadata.name"}) {
    if (const auto name = api::str(object, field); !name.empty() && name != wanted)
      report.invalid(Path(field), name,
                     fmt::format("must be `spec.version+\".\"+spec.group`: \"{}\"", wanted));
  }
  if (!group.empty()) {
    report.check(path.child("group"), group, api::check_dns1123_subdomain(group));
  } else if (version != "v1") {
    report.required(path.child("group"), "only v1 may have an empty group and it better be legacy kube");
  }
  report.check(path.child("version"), version, api::check_dns1035_label(version));
  if (const auto priority = api::num(spec, "groupPriorityMinimum"); priority <= 0 || priority > 20000) {
    report.invalid(path.child("groupPriorityMinimum"), priority, "must be positive and less than 20000");
  }
  if (const auto priority = api::num(spec, "versionPriority"); priority <= 0 || priority > 1000) {
    report.invalid(path.child("versionPriority"), priority, "must be positive and less than 1000");
  }
  const auto authority = base64_decode(api::str(spec, "caBundle"));
  if (const Json* service = api::find(spec, "service")) {
    require_texts(*service, {"namespace", "name"}, path.child("service"), report);
    validate_service_port(*service, path.child("service"), report);
    if (api::flag(spec, "insecureSkipTLSVerify") && authority && !authority->empty())
      report.invalid(path.child("insecureSkipTLSVerify"), Json(true),
                     "may not be true if caBundle is present");
    return;
  }
  if (authority && !authority->empty())
    report.invalid(path.child("caBundle"), fmt::format("{} bytes", authority->size()),
                   "local APIServices may not have a caBundle");
  if (api::flag(spec, "insecureSkipTLSVerify"))
    report.invalid(path.child("insecureSkipTLSVerify"), Json(true),
                   "local APIServices may not have insecureSkipTLSVerify");
}

void validate_api_service_status(const Json& object, const Json&, Report& report) {
  const Path root("");
  for (const auto& [condition, at] : Items(object, "status.conditions", root))
    check_supported(condition, "status", {"True", "False", "Unknown"}, at, report);
}

// What this server itself answers is available from the start; others are asked first.
class ApiServiceStrategy : public SimpleStrategy {
 public:
  ApiServiceStrategy()
      : SimpleStrategy({.defaults = default_api_service,
                        .validate = validate_api_service,
                        .validate_status = validate_api_service_status,
                        .status_changes_metadata = false}) {}

  void prepare_for_create(const WriteContext& context, Json& object) const override {
    Strategy::prepare_for_create(context, object);
    if (api::find(object, "spec.service")) return;
    api::JsonObject condition{{"type", "Available"},
                              {"status", "True"},
                              {"reason", "Local"},
                              {"message", "Local APIServices are always available"}};
    condition["lastTransitionTime"] = api::text(context.now);
    api::set(object, "status.conditions", api::JsonArray{std::move(condition)});
  }
};

}  // namespace

void add_registrations(StrategySet& set) {
  const auto admission = [&](std::string_view resource, Rules rules) {
    set.add(std::string(resource) + ".admissionregistration.k8s.io", make_simple(std::move(rules)));
  };
  admission("mutatingwebhookconfigurations",
            {.defaults = default_mutating, .validate = validate_webhooks, .status = false});
  admission("validatingwebhookconfigurations",
            {.defaults = default_validating, .validate = validate_webhooks, .status = false});
  set.add("apiservices.apiregistration.k8s.io", std::make_unique<ApiServiceStrategy>());
  set.add("customresourcedefinitions.apiextensions.k8s.io", make_definition_strategy());
}

}  // namespace mk::apiserver
