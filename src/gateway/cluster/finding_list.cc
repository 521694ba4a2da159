#include "cluster/finding_list.h"

#include <map>

#include "mk/api/json.h"
#include "mk/base/utf8.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kListedMax = 64, kListedOfNamespace = 8, kListedMessageMax = 512;

}  // namespace

const char* event_reason(const Diagnostic& finding) {
  if (finding.reason != nullptr) return finding.reason;
  switch (finding.kind) {
    case Diagnostic::Kind::kRefused:
      return "ProtectionNotEnforced";
    case Diagnostic::Kind::kBroken:
      return "BrokenReference";
    case Diagnostic::Kind::kTolerated:
      return "IsolationNotEnforced";
    case Diagnostic::Kind::kIgnored:
      break;
  }
  return finding.about && finding.about.kind() == "Ingress" ? "AnnotationIgnored" : "SettingIgnored";
}

std::string write_finding_list(const std::vector<Diagnostic>& findings) {
  std::map<std::string_view, std::size_t> counts;
  api::JsonArray out;
  const auto add = [&](const Diagnostic& each) {
    if (!each.about || out.size() == kListedMax || ++counts[each.about.ns()] > kListedOfNamespace) return;
    out.push_back(api::JsonObject{{"kind", api::text(each.about.kind())},
                                  {"namespace", api::text(each.about.ns())},
                                  {"name", api::text(each.about.name())},
                                  {"reason", event_reason(each)},
                                  {"message", api::text(utf8_head(each.message, kListedMessageMax))}});
  };
  for (const Diagnostic& each : findings)
    if (each.kind != Diagnostic::Kind::kIgnored) add(each);
  for (const Diagnostic& each : findings)
    if (each.kind == Diagnostic::Kind::kIgnored && each.reason == nullptr) add(each);
  return out.empty() ? "" : api::to_json(out);
}

}  // namespace mk::gateway
