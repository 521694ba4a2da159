#include "state/outbox.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <set>

namespace mk::alerts {
namespace {

constexpr const char* kAllNamespaces = "namespaces";
constexpr std::int64_t kPauseMax = 5 * kMinute, kRetryAfterMax = kDay;

// Warnings must not use up the messages that a critical alert needs.
std::string account_of(const std::string& scope, const Content& content) {
  return content.is_critical ? "critical " + scope : scope;
}

std::optional<Notice::Kind> news_of(const Alert& alert, const Receipt* receipt, bool is_silenced) {
  const Phase told = receipt == nullptr ? Phase::kPending : receipt->told;
  if (told == Phase::kFiring)
    return alert.phase == Phase::kResolved ? Notice::Kind::kResolved : Notice::Kind::kUnchanged;
  if (is_silenced) return std::nullopt;
  if (alert.phase == Phase::kFiring) return Notice::Kind::kFiring;
  if (alert.phase == Phase::kResolved && receipt != nullptr && told == Phase::kPending)
    return Notice::Kind::kMissed;
  return std::nullopt;
}

void sort_fairly(std::vector<Notice>& notices) {
  std::ranges::stable_sort(notices, {}, [](const Notice& each) {
    return std::tuple(each.is_over(), each.kind != Notice::Kind::kFiring, !each.alert.content.is_critical);
  });
  std::map<std::string, int> counts, turns;
  for (const Notice& each : notices) turns[each.alert.key] = counts[each.alert.content.scope()]++;
  std::ranges::stable_sort(notices, {}, [&turns](const Notice& each) {
    const Content& content = each.alert.content;
    return std::tuple(!content.scope().empty(), turns.at(each.alert.key), !content.ns.empty());
  });
}

}  // namespace

bool Outbox::allows(const std::string& account, Pace pace, Moment now) const {
  const auto found = paid_off_at_.find(account);
  return found == paid_off_at_.end() || found->second - now.steady <= (pace.burst - 1) * pace.interval;
}

void Outbox::charge(const std::string& account, Pace pace, Moment now) {
  std::int64_t& paid_off = paid_off_at_[account];
  paid_off = std::max(paid_off, now.steady) + pace.interval;
}

std::vector<Notice> Outbox::due(const Ledger& ledger, Moment now) const {
  std::vector<Notice> out, reminders;
  bool is_reminder_due = false;
  for (const auto& [key, alert] : ledger.all<Alert>()) {
    const auto found = std::ranges::find(alert.receipts, receiver_, &Receipt::receiver);
    const Receipt* receipt = found == alert.receipts.end() ? nullptr : &*found;
    const Content& content = alert.content;
    const bool is_silenced = ledger.is_silenced(content, now.wall);
    const auto kind = news_of(alert, receipt, is_silenced);
    if (!kind) continue;
    const bool is_allowed =
        allows(account_of(content.scope(), content), kOfScope, now) &&
        (content.ns.empty() || allows(account_of(kAllNamespaces, content), kOfNamespaces, now));
    if (*kind != Notice::Kind::kUnchanged ? is_allowed : needs_repeats_) {
      out.push_back({*kind, alert});
    } else if (*kind == Notice::Kind::kUnchanged && is_allowed && content.is_critical && !is_silenced) {
      // Reminders that are half due go along, so that all of them end up in one message a day.
      const std::int64_t age = std::abs(now.wall - receipt->at);
      if (age >= kDay / 2) reminders.push_back({Notice::Kind::kReminder, alert});
      is_reminder_due |= age >= kDay;
    }
  }
  if (is_reminder_due) out.insert(out.end(), reminders.begin(), reminders.end());
  sort_fairly(out);
  return out;
}

void Outbox::accepted(Ledger& ledger, const std::vector<Notice>& message, Moment now) {
  failures_ = 0;
  std::map<std::string, Pace> accounts;
  for (const Notice& notice : message) {
    const auto found = ledger.all<Alert>().find(notice.alert.key);
    if (notice.kind == Notice::Kind::kUnchanged || found == ledger.all<Alert>().end()) continue;
    Alert alert = found->second;
    std::erase_if(alert.receipts, [this](const Receipt& each) { return each.receiver == receiver_; });
    alert.receipts.push_back({receiver_, notice.is_over() ? Phase::kResolved : Phase::kFiring, now.wall});
    const Content& content = alert.content;
    if (!content.scope().empty()) accounts[account_of(content.scope(), content)] = kOfScope;
    if (!content.ns.empty()) accounts[account_of(kAllNamespaces, content)] = kOfNamespaces;
    ledger.put(std::move(alert), now.wall);
  }
  std::erase_if(paid_off_at_, [now](const auto& each) { return each.second <= now.steady; });
  for (const auto& [account, pace] : accounts) charge(account, pace, now);
}

void Outbox::failed(std::int64_t retry_after, Moment now) {
  const std::int64_t back_off = std::min(failures_++ * kMinute, kPauseMax);
  paused_until_ = now.steady + std::max(back_off, std::min(retry_after, kRetryAfterMax));
}

}  // namespace mk::alerts
