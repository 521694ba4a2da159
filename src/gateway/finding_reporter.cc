#include "finding_reporter.h"

#include "cluster/finding_list.h"
#include "cluster/settings.h"
#include "mk/base/log.h"

namespace mk::gateway {

void FindingReporter::record(const Diagnostic& finding) {
  if (finding.about) recorder_.warning(finding.about, event_reason(finding), finding.message);
}

void FindingReporter::replace(Source source, std::vector<Diagnostic> findings) {
  std::map<std::string, Diagnostic> current;
  for (Diagnostic& each : findings) {
    std::string key = std::string(each.about ? each.about.uid() : "") + each.message;
    if (!present_[source].contains(key) && !current.contains(key)) {
      record(each);
      if (source == Source::kTable && (!each.about || each.kind == Diagnostic::Kind::kRefused))
        Log("gateway").warn("an object uses a feature that the gateway cannot apply", "object",
                            each.about ? each.about.key().str() : kSettingsName, "why", each.message);
    }
    current.emplace(std::move(key), std::move(each));
  }
  present_[source] = std::move(current);
}

void FindingReporter::repeat_refusals() {
  for (const auto& [source, findings] : present_)
    for (const auto& [key, finding] : findings)
      if (finding.kind == Diagnostic::Kind::kRefused) record(finding);
}

// The findings of the node go first, so that the bounds of the list do not hide them.
std::string FindingReporter::list() const {
  std::vector<Diagnostic> all;
  for (auto at = present_.rbegin(); at != present_.rend(); ++at)
    for (const auto& [key, finding] : at->second) all.push_back(finding);
  return write_finding_list(all);
}

}  // namespace mk::gateway
