#include "auth/authorization_webhooks.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/selector.h"

namespace mk::apiserver {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

JsonArray listed(const std::vector<std::string>& texts) {
  return JsonArray(texts.begin(), texts.end());
}

JsonObject requirement(const std::string& key, const char* op, const std::vector<std::string>& values) {
  JsonObject out{{"key", key}, {"operator", op}};
  if (!values.empty()) out["values"] = listed(values);
  return out;
}

// Kubernetes orders the requirements of a selector by their keys.
JsonArray by_key(JsonArray requirements) {
  std::stable_sort(requirements.begin(), requirements.end(),
                   [](const Json& a, const Json& b) { return api::str(a, "key") < api::str(b, "key"); });
  return requirements;
}

// What cannot be said is left out: the question is about more then, which is safe.
JsonArray field_requirements(const std::string& selector) {
  JsonArray out;
  const auto terms = api::parse_field_selector(selector);
  if (!terms.ok()) return out;
  for (const auto& term : *terms)
    out.push_back(requirement(term.path, term.equal ? "In" : "NotIn", {term.value}));
  return out;
}

JsonArray label_requirements(const std::string& text) {
  JsonArray out;
  const auto selector = api::LabelSelector::parse(text);
  if (!selector.ok()) return out;
  using Op = api::LabelSelector::Op;
  for (const auto& each : selector->requirements()) {
    const char* op = each.op == Op::kIn             ? "In"
                     : each.op == Op::kNotIn        ? "NotIn"
                     : each.op == Op::kExists       ? "Exists"
                     : each.op == Op::kDoesNotExist ? "DoesNotExist"
                                                    : nullptr;
    if (op != nullptr) out.push_back(requirement(each.key, op, each.values));
  }
  return out;
}

// `kNo`: the webhook is not for this. `kUnclear`: an expression failed, and none says no.
enum class Fit { kYes, kNo, kUnclear };

Fit fit_of(const std::vector<cel::Program>& conditions, const Json& spec) {
  if (conditions.empty()) return Fit::kYes;
  const cel::ValueBindings bindings({cel::Value::json(spec)});
  cel::Budget budget(cel::limits::kMatchConditionsBudget);
  Fit out = Fit::kYes;
  for (const auto& condition : conditions) {
    const auto value = condition.evaluate(bindings, budget);
    if (!value.ok())
      out = Fit::kUnclear;
    else if (!value->is_true())
      return Fit::kNo;
  }
  return out;
}

}  // namespace

const cel::Env& authorization_env() {
  static const cel::Env env({cel::Variable("request", cel::types::dyn())});
  return env;
}

Json access_review_spec(const Attributes& asked) {
  JsonObject spec, about;
  const auto put = [](JsonObject& object, const char* key, const std::string& value) {
    if (!value.empty()) object[key] = value;
  };
  put(about, "verb", asked.verb);
  if (asked.resource_request) {
    put(about, "group", asked.group);
    put(about, "version", asked.version);
    put(about, "resource", asked.resource);
    put(about, "subresource", asked.subresource);
    put(about, "namespace", asked.ns);
    put(about, "name", asked.name);
    if (auto fields = field_requirements(asked.field_selector); !fields.empty())
      about["fieldSelector"] = JsonObject{{"requirements", by_key(std::move(fields))}};
    if (auto labels = label_requirements(asked.label_selector); !labels.empty())
      about["labelSelector"] = JsonObject{{"requirements", by_key(std::move(labels))}};
  } else {
    put(about, "path", asked.path);
  }
  spec[asked.resource_request ? "resourceAttributes" : "nonResourceAttributes"] = std::move(about);
  put(spec, "user", asked.user.name);
  put(spec, "uid", asked.user.uid);
  if (!asked.user.groups.empty()) spec["groups"] = listed(asked.user.groups);
  JsonObject extra;
  for (const auto& [key, values] : asked.user.extra) extra[key] = listed(values);
  if (!extra.empty()) spec["extra"] = std::move(extra);
  return spec;
}

Result<std::unique_ptr<AuthorizationWebhooks>> AuthorizationWebhooks::make(rt::Loop& loop, rt::Clock& clock,
                                                                           rt::Group& group,
                                                                           const Options& options) {
  std::unique_ptr<AuthorizationWebhooks> out;
  if (options.empty()) return out;
  out = std::make_unique<AuthorizationWebhooks>();
  for (const auto& each : options) {
    ReviewService::Options asked;
    asked.name = "authorization webhook " + each->name;
    asked.service = each->service;
    asked.one_answer = each->one_answer;
    asked.remembered = [each](const Json& status) {
      return api::flag(status, "allowed") ? each->allowed_for : each->denied_for;
    };
    auto service = ReviewService::make(loop, clock, group, std::move(asked));
    if (!service.ok()) return std::move(service).error().wrap("authorization webhook " + each->name);
    out->webhooks_.push_back({each, std::move(*service)});
  }
  return out;
}

rt::Task<AuthorizationWebhooks::Opinion> AuthorizationWebhooks::ask(Webhook& webhook, Json spec,
                                                                    std::string& reason) {
  const AuthorizationWebhookOptions& options = *webhook.options;
  const Opinion on_failure = options.refuses_on_failure ? Opinion::kDenied : Opinion::kNone;
  const Fit match = fit_of(options.conditions, spec);
  if (match == Fit::kNo) co_return Opinion::kNone;
  if (match == Fit::kUnclear) co_return on_failure;
  if (options.version == "v1beta1") {  // which has another name for them
    auto& object = spec.get_object();
    if (object.contains("groups")) object["group"] = Json(object.at("groups"));
    object.erase("groups");
  }
  Json review = JsonObject{{"apiVersion", "authorization.k8s.io/" + options.version},
                           {"kind", "SubjectAccessReview"},
                           {"metadata", JsonObject()},
                           {"spec", std::move(spec)},
                           {"status", JsonObject{{"allowed", false}}}};
  const auto status = co_await webhook.service->ask(std::move(review));
  if (!status.ok()) co_return on_failure;
  reason = api::str(*status, "reason");
  if (api::flag(*status, "denied")) co_return Opinion::kDenied;
  co_return api::flag(*status, "allowed") ? Opinion::kAllowed : Opinion::kNone;
}

rt::Task<Decision> AuthorizationWebhooks::authorize(Attributes asked, Decision refusal) {
  const Json spec = access_review_spec(asked);
  for (auto& webhook : webhooks_) {
    std::string reason;
    const Opinion opinion = co_await ask(webhook, spec, reason);
    if (opinion == Opinion::kAllowed) co_return Decision{true, std::move(reason)};
    if (!reason.empty()) refusal.reason += (refusal.reason.empty() ? "" : ", ") + reason;
    if (opinion == Opinion::kDenied) break;
  }
  co_return refusal;
}

}  // namespace mk::apiserver
