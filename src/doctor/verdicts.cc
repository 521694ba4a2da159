#include "mk/doctor/verdicts.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <cmath>

#include "mk/api/mirror.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"

namespace mk::doctor {
namespace {

std::string_view volume_state(const api::Object& volume) {
  const api::volume::Hold hold = api::volume::hold_of(volume);
  if (!hold.to.empty()) return "Moving";
  if (hold.is_active()) return "Restoring";
  if (volume.annotation(api::volume::kLocalPathData) == api::volume::kDataMissing) return "DataMissing";
  return api::corev1::PersistentVolume(volume).status().phase().text();
}

api::JsonArray replicas_in(const api::mirror::Record& record) {
  api::JsonArray out;
  for (const api::mirror::Copy& copy : record.copies)
    if (!copy.node.empty())
      out.emplace_back(api::JsonObject{{"node", copy.node},
                                       {"state", api::mirror::describe(record, copy)},
                                       {"primary", copy.node == record.primary},
                                       {"outdatedSince", copy.since},
                                       {"problem", copy.report.problem}});
  return out;
}

}  // namespace

std::int64_t percent_full(std::int64_t used, std::int64_t available) {
  const auto taken = static_cast<double>(used);
  const auto left = static_cast<double>(std::max<std::int64_t>(available, 0));
  return used > 0 ? std::llround(std::ceil(100 * taken / (taken + left))) : 0;
}

api::JsonObject describe_volume(const api::Object& volume) {
  const std::string_view last = volume.annotation(api::volume::kLastBackup);
  std::string_view reason = volume.annotation(api::volume::kNotSaved);
  if (reason.empty() && last.empty()) reason = "no backup has been made of it";
  api::JsonObject out{
      {"claim", api::volume::reserved_for(volume)}, {"node", api::text(api::volume::data_node(volume))},
      {"state", api::text(volume_state(volume))},   {"lastBackup", api::text(last)},
      {"volume", api::text(volume.name())},         {"backup", reason.empty() ? "Saved" : "OptedOut"}};
  if (!reason.empty() && reason != api::volume::kOptedOut) {
    out["backup"] = "NotSaved";
    out["notSavedReason"] = api::text(reason);
  }
  if (const auto record = api::mirror::record_of(volume)) out["copies"] = replicas_in(*record);
  return out;
}

}  // namespace mk::doctor
