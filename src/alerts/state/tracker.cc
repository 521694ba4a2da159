#include "state/tracker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

namespace mk::alerts {
namespace {

constexpr int kRelapsesMax = 3;
constexpr std::int64_t kRemembered = kDay, kOwedMax = 7 * kDay;  // after an alert is resolved

// Counts the alerts of each scope, of all namespaces and of all nodes.
class Shares {
 public:
  void count(const Content& content) {
    ++used_[content.scope()];
    if (!content.scope().empty()) ++used_[class_of(content)];
  }
  bool has_room_in_scope(const Content& content) {
    return used_[content.scope()] < (content.scope().empty() ? kAlertsOfSite : kAlertsOfScope);
  }
  bool has_room_in_class(const Content& content) {
    return content.scope().empty() || used_[class_of(content)] < kAlertsOfAllScopes;
  }
  static std::string class_of(const Content& content) { return content.ns.empty() ? "nodes" : "namespaces"; }

 private:
  std::map<std::string, std::size_t> used_;
};

std::string overflow_key(const std::string& subject, const Content& content) {
  return fmt::format("{} {} {}", kMoreFindings, content.is_critical ? "critical" : "warning", subject);
}

// The findings that are present and not silenced, by the key of the alert that each belongs to.
std::map<std::string, Content> admit(const Ledger& ledger, const Survey& survey, std::int64_t now) {
  const auto& known = ledger.all<Alert>();
  Shares shares;
  for (const auto& [key, alert] : known) shares.count(alert.content);
  std::map<std::string, Content> out;
  std::map<std::string, int> folded;
  const auto exists = [&](const std::string& key) { return known.contains(key) || out.contains(key); };
  for (auto [key, content] : survey.causes) {
    if (ledger.is_silenced(content, now)) continue;
    if (!exists(key) && !(shares.has_room_in_scope(content) && shares.has_room_in_class(content))) {
      std::string subject = content.scope().empty() ? "cluster" : content.scope();
      if (!exists(overflow_key(subject, content)) && !shares.has_room_in_class(content)) {
        subject = Shares::class_of(content);
        content.ns = content.node = "";
      }
      key = overflow_key(subject, content);
      content.text = fmt::format("{}: {}: {}", content.subject, content.reason, content.text);
      content.reason = kMoreFindings;
      content.subject = subject;
      ++folded[key];
    }
    if (!exists(key)) shares.count(content);
    out.try_emplace(key, std::move(content));
  }
  for (const auto& [key, count] : folded)
    out[key].text.insert(0, fmt::format("further findings share this alert ({} now); one is about ", count));
  return out;
}

void see(Ledger& ledger, const std::string& key, const Content& content, std::int64_t now) {
  const auto found = ledger.all<Alert>().find(key);
  Alert alert = found == ledger.all<Alert>().end() ? Alert() : found->second;
  if (alert.phase == Phase::kFiring) {
    // A pod's reason alternates, and its name changes. Receivers know the alert by the first ones.
    if (content.reason == alert.content.reason && content.is_critical == alert.content.is_critical) {
      const std::string subject = alert.content.subject;
      alert.content = content;
      alert.content.subject = subject;
    }
    if (alert.absences == 0) return ledger.refresh(key, std::move(alert.content));
    alert.absences = 0;
  } else {
    if (alert.phase == Phase::kPending) alert.content = content;
    if (alert.phase == Phase::kPending && alert.sightings == 0) alert.since = now;
    alert.key = key;
    ++alert.sightings;
  }
  ledger.put(std::move(alert), now);
}

bool is_owed(const Alert& alert) {
  return std::ranges::any_of(alert.receipts,
                             [](const Receipt& each) { return each.told != Phase::kResolved; });
}

// `is_hidden`: the finding exists, but is a consequence or silenced.
void miss(Ledger& ledger, Alert alert, bool is_hidden, std::int64_t now) {
  if (alert.phase == Phase::kFiring) {
    if (is_hidden && alert.absences == 0) return;
    alert.absences = is_hidden ? 0 : alert.absences + 1;
    if (alert.absences >= kAbsencesToResolve << (2 * std::clamp(alert.relapses, 0, kRelapsesMax))) {
      alert.phase = Phase::kResolved;
      alert.resolved_at = now;
      alert.absences = 0;
    }
  } else if (alert.sightings > 0) {
    --alert.sightings;
  } else {
    if (std::abs(now - alert.resolved_at) > (is_owed(alert) ? kOwedMax : kRemembered))
      ledger.erase<Alert>(alert.key);
    return;
  }
  if (alert.phase == Phase::kPending && alert.sightings == 0) return ledger.erase<Alert>(alert.key);
  ledger.put(std::move(alert), now);
}

void fire(Ledger& ledger, Alert alert, const Content& content, const TrackerSettings& settings,
          std::int64_t now) {
  if (alert.phase == Phase::kResolved) {
    alert.relapses = std::min(alert.relapses + 1, kRelapsesMax);
    alert.since = now - (alert.sightings - 1) * kMinute;
  }
  // A receiver that has not heard of the end still knows the alert by its former names.
  if (std::ranges::count(alert.receipts, Phase::kFiring, &Receipt::told) == 0) {
    alert.content = content;
    alert.site = settings.site;
  }
  alert.phase = Phase::kFiring;
  alert.sightings = 0;
  std::erase_if(alert.receipts, [](const Receipt& each) { return each.told != Phase::kFiring; });
  for (const std::string& receiver : settings.receivers)
    if (std::ranges::count(alert.receipts, receiver, &Receipt::receiver) == 0)
      alert.receipts.push_back({receiver});
  ledger.put(std::move(alert), now);
}

}  // namespace

void track(Ledger& ledger, const Survey& survey, const TrackerSettings& settings, std::int64_t now) {
  for (const auto& [key, silence] : Ledger::Table<Silence>(ledger.all<Silence>()))
    if (silence.until <= now) ledger.erase<Silence>(key);

  const std::map<std::string, Content> present = admit(ledger, survey, now);
  std::set<std::string> hidden = survey.consequences;
  for (const Observation& each : survey.causes) hidden.insert(each.key);
  for (const auto& [key, alert] : Ledger::Table<Alert>(ledger.all<Alert>()))
    if (!present.contains(key) && survey.has_objects && !survey.silent_sources.contains(alert.content.source))
      miss(ledger, alert, hidden.contains(key), now);

  std::vector<std::string> ready;
  bool has_companion = false, is_overdue = false;
  for (const auto& [key, content] : present) {
    see(ledger, key, content, now);
    const int sightings = ledger.all<Alert>().at(key).sightings;
    if (sightings >= kSightingsToFire) ready.push_back(key);
    has_companion |= sightings < kSightingsToFire && sightings >= kSightingsToFire - kCompanionRounds;
    is_overdue |= sightings >= kSightingsToFire + kCompanionRounds;
  }
  if (has_companion && !is_overdue) return;
  for (const std::string& key : ready)
    fire(ledger, ledger.all<Alert>().at(key), present.at(key), settings, now);
}

bool is_unsettled(const Ledger& ledger) {
  return std::ranges::any_of(ledger.all<Alert>(), [](const auto& each) {
    return each.second.sightings > 0 || each.second.absences > 0;
  });
}

}  // namespace mk::alerts
