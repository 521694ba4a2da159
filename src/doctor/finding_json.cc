#include <algorithm>
#include <array>

#include "mk/base/finding_reasons.h"
#include "mk/doctor/doctor.h"

namespace mk::doctor {
namespace {

api::Json reference_json(const Finding::Reference& object) {
  return api::JsonObject{{"apiVersion", object.api_version},
                         {"kind", object.kind},
                         {"resource", object.resource},
                         {"namespace", object.ns},
                         {"name", object.name}};
}

// Empty unless the requests are the whole repair.
api::JsonArray requests_json(const Advice& advice) {
  api::JsonArray out;
  for (const AdviceStep& step : advice.steps) {
    if (!advice.is_repair() || !step.request) return {};
    out.push_back(api::JsonObject{
        {"method", step.request->method}, {"path", step.request->path}, {"body", step.request->body}});
  }
  return out;
}

// In the order of AdviceStep::Kind.
constexpr std::array<std::string_view, 7> kStepKinds = {"start", "stop",    "restart", "status",
                                                        "log",   "cluster", "machine"};

api::Json advice_json(const Advice& advice) {
  api::JsonArray steps;
  for (const AdviceStep& step : advice.steps)
    steps.push_back(api::JsonObject{{"kind", kStepKinds.at(static_cast<std::size_t>(step.kind))},
                                    {"command", step.command}});
  return api::JsonObject{{"steps", std::move(steps)},
                         {"comment", advice.comment},
                         {"where", advice.where},
                         {"startMethod", to_string(advice.start_method.value_or(StartMethod::kSystemd))}};
}

// Returns nothing if the sender is of an adjacent release that sends no steps, or one of an unknown kind.
std::optional<Advice> advice_from_json(const api::Json* sent) {
  if (sent == nullptr) return std::nullopt;
  Advice out;
  for (const api::Json& step : api::list(*sent, "steps")) {
    const auto* kind = std::ranges::find(kStepKinds, api::str(step, "kind"));
    if (kind == kStepKinds.end()) return std::nullopt;
    out.steps.push_back(
        {static_cast<AdviceStep::Kind>(kind - kStepKinds.begin()), std::string(api::str(step, "command"))});
  }
  out.comment = api::str(*sent, "comment");
  out.where = api::str(*sent, "where");
  out.start_method = parse_start_method(api::str(*sent, "startMethod"));
  if (!out.start_method) return std::nullopt;
  return out;
}

// The sender has rendered the line for its own machine. Steps that parse_advice() knows are systemd's.
Advice advice_from_line(std::string_view line) {
  Advice out = parse_advice(line);
  out.start_method = StartMethod::kSystemd;
  return out;
}

}  // namespace

api::JsonArray findings_json(const std::vector<Finding>& findings, const AdviceReader& reader) {
  api::JsonArray out;
  for (const Finding& each : findings) {
    const RenderedFinding shown = render(each, reader, ContainerOutput::kShown);
    api::JsonObject item{{"about", shown.about},
                         {"reason", shown.reason},
                         {"severity", api::text(to_string(each.severity))},
                         {"what", shown.what},
                         {"cure", shown.advice.line()}};
    if (shown.reason != each.reason) item["generalReason"] = each.reason;
    if (!shown.advice.command.empty()) item["command"] = shown.advice.command;
    if (each.advice.is_repair()) item["repairs"] = true;
    if (each.advice.kind == Advice::Kind::kDecision) item["decision"] = true;
    if (auto requests = requests_json(each.advice); !requests.empty()) item["requests"] = std::move(requests);
    if (each.object) item["object"] = reference_json(*each.object);
    if (!each.alike.empty())
      std::ranges::transform(each.alike, std::back_inserter(item["alike"].emplace_array()), reference_json);
    if (!each.consequences.empty()) item["consequences"] = findings_json(each.consequences, reader);
    out.push_back(std::move(item));
  }
  return out;
}

api::JsonArray findings_for_mk(const std::vector<Finding>& findings) {
  api::JsonArray out = findings_json(findings);
  for (std::size_t i = 0; i < findings.size(); ++i)
    out[i].as_object()["advice"] = advice_json(findings[i].advice);
  return out;
}

Finding finding_from_json(const api::Json& item) {
  std::optional<Advice> advice = advice_from_json(api::find(item, "advice"));
  if (!advice) advice = advice_from_line(api::str(item, "cure"));
  const std::string_view reason = api::str(item, "reason");
  Finding out = finding_with_reported_reason(std::string(api::str(item, "about")),
                                             api::str(item, "generalReason", reason), "OtherProblem",
                                             std::string(api::str(item, "what")), std::move(*advice));
  if (reason != out.reason) out.cited_reason = reason;
  out.severity = parse_severity(api::str(item, "severity")).value_or(out.severity);
  if (api::flag(item, "repairs")) out.advice.kind = Advice::Kind::kRepair;
  if (api::flag(item, "decision")) out.advice.kind = Advice::Kind::kDecision;
  return out;
}

}  // namespace mk::doctor
