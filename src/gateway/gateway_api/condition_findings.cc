#include "gateway_api/condition_findings.h"

#include <algorithm>

namespace mk::gateway {
namespace {

// These pass by themselves, follow from another condition, or have a finding already.
constexpr std::string_view kQuietReasons[] = {"Pending", "Invalid", "ListenersNotValid", "LimitExceeded",
                                              "InternalError"};

void add_false_conditions(const api::Object& about, const api::Json& part, const std::string& subject,
                          std::vector<Diagnostic>& out) {
  for (const api::Json& each : api::list(part, "conditions")) {
    const std::string_view type = api::str(each, "type"), reason = api::str(each, "reason");
    const std::string message(api::str(each, "message"));
    const bool is_quiet =
        std::ranges::count(kQuietReasons, reason) > 0 && (type != "Accepted" || reason != "Invalid");
    if (api::str(each, "status") != "False" || message.empty() || is_quiet) continue;
    if (type == "ResolvedRefs") {
      out.push_back({about, Diagnostic::Kind::kBroken, subject + " has a broken reference: " + message});
    } else if (type == "Accepted" || (type == "Programmed" && about.kind() == "Gateway")) {
      out.push_back({about, Diagnostic::Kind::kBroken, subject + " is not served: " + message, "NotServed"});
    }
  }
}

}  // namespace

std::vector<Diagnostic> condition_findings(const ObjectsByKind& judged) {
  std::vector<Diagnostic> out;
  for (const auto& [kind, objects] : judged) {
    for (const api::Object& object : objects) {
      const api::Json* status = api::find(object.json(), "status");
      if (status == nullptr) continue;
      add_false_conditions(object, *status, "This " + kind, out);
      for (const api::Json& each : api::list(*status, "listeners"))
        add_false_conditions(object, each, "The listener " + std::string(api::str(each, "name")), out);
      for (const char* list : {"parents", "ancestors"})
        for (const api::Json& each : api::list(*status, list))
          if (api::str(each, "controllerName") == kGatewayController)
            add_false_conditions(object, each, "This " + kind, out);
    }
  }
  return out;
}

}  // namespace mk::gateway
