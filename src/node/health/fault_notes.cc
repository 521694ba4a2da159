#include "health/fault_notes.h"

#include <fmt/format.h>

#include <ctime>

#include "mk/api/json.h"
#include "mk/base/fault.h"
#include "mk/base/problems.h"
#include "mk/instance/health_notes.h"

namespace mk::node {

void publish_faults() {
  instance::set_health_note(instance::HealthNote::kFaults, "");
  observe_faults([](const std::vector<ContainedFault>& faults) {
    api::JsonArray note;
    for (const ContainedFault& fault : faults)
      note.push_back(api::JsonObject{
          {"time", fault.last_seen},
          {"text", fmt::format("{} failed on {}: {}", fault.component, fault.object, fault.message)}});
    instance::set_health_note(instance::HealthNote::kFaults, api::to_json(note));
  });
  observe_problems([](const std::vector<Finding>& findings) {
    instance::set_health_note(instance::HealthNote::kProblems,
                              findings.empty() ? "" : api::to_json(doctor::findings_for_mk(findings)));
  });
}

std::vector<Finding> lasting_problems(const std::string& data_dir) {
  const api::Json note =
      api::parse_json(instance::read_health_note(data_dir, instance::HealthNote::kProblems), own_data())
          .value_or(nullptr);
  std::vector<Finding> out;
  for (const api::Json& each : api::list(note, "")) out.push_back(doctor::finding_from_json(each));
  return out;
}

std::vector<std::string> recent_faults(const std::string& data_dir) {
  constexpr std::int64_t kRecentSeconds = 3600;  // longer than any back-off, so a lasting fault stays listed
  const api::Json note =
      api::parse_json(instance::read_health_note(data_dir, instance::HealthNote::kFaults), own_data())
          .value_or(nullptr);
  std::vector<std::string> out;
  for (const api::Json& fault : api::list(note, ""))
    if (api::num(fault, "time") > std::time(nullptr) - kRecentSeconds)
      out.emplace_back(api::str(fault, "text"));
  return out;
}

}  // namespace mk::node
