#include "dispatcher.h"

#include "mk/base/finding_reasons.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "mk/base/version.h"
#include "receivers/formats.h"

namespace mk::alerts {
namespace {

constexpr Log kLog("alerts");
constexpr int kLastingFailures = 3;

rt::Task<Site> site_of(const Context& context) {
  const std::string revision = co_await context.server.revision();
  co_return Site{context.settings.site,
                 "mk " + std::string(kVersion) + (revision.empty() ? "" : "; " + revision)};
}

}  // namespace

Dispatcher::Dispatcher(Context& context, Courier& courier, Receiver receiver)
    : context_(context),
      courier_(courier),
      receiver_(std::move(receiver)),
      outbox_(receiver_.id, receiver_.kind == Receiver::Kind::kAlertmanager) {}

void Dispatcher::forget_failure() {
  last_error_.clear();
  problems_.resolve(receiver_.id);
}

// The finding has its own subject, so that the mail's other recipients get its alert.
void Dispatcher::note_refused_recipients(const Acceptance& acceptance) {
  const std::string subject = "recipients of " + receiver_.subject;
  if (acceptance.refused_recipients.empty()) return problems_.resolve(subject);
  problems_.report(subject, {subject, "AlertDeliveryFailed",
                             "the mail server refuses " + excerpt(acceptance.refused_recipients),
                             Advice::next_step(AdviceStep::on_cluster("mk alert test"))});
}

rt::Task<> Dispatcher::send() {
  const Moment now = context_.now();
  const bool is_heartbeat = receiver_.kind == Receiver::Kind::kHeartbeat;
  std::vector<Notice> notices;
  if (!is_heartbeat) notices = outbox_.due(context_.ledger, now);
  // A receiver that works again needs no alert about its own failure.
  std::erase_if(notices,
                [this](const Notice& each) { return each.alert.content.subject == receiver_.subject; });
  if (!is_heartbeat && notices.empty()) co_return forget_failure();
  // A monitor takes a gap for an outage, so the heartbeat has no back-off.
  if (!is_heartbeat && outbox_.is_paused(now)) co_return;
  const Site site = co_await site_of(context_);
  net::Submission message =
      is_heartbeat ? format_heartbeat(receiver_, site) : format_message(receiver_, site, notices, now.wall);
  const auto sent = co_await courier_.deliver(receiver_, std::move(message));
  if (sent.ok()) {
    note_refused_recipients(*sent);
    outbox_.accepted(context_.ledger, notices, now);
    const auto news = std::ranges::count_if(
        notices, [](const Notice& each) { return each.kind != Notice::Kind::kUnchanged; });
    if (news > 0) kLog.info("alerts sent", "to", receiver_.name, "count", news);
    co_return forget_failure();
  }
  outbox_.failed(sent.error().retry_after_seconds, context_.now());
  if (last_error_.empty())
    kLog.warn("cannot send, and keeps trying", "to", receiver_.name, "error", sent.error().message());
  last_error_ = sent.error().message();
  if (outbox_.failures() >= kLastingFailures || sent.error().retry_after_seconds > kLastingFailures * kMinute)
    problems_.report(receiver_.id, {receiver_.subject, "AlertDeliveryFailed",
                                    "mk cannot send to " + receiver_.name + ": " + excerpt(last_error_),
                                    Advice::next_step(AdviceStep::on_cluster("mk alert test"))});
}

rt::Task<Result<Acceptance>> Dispatcher::send_test() {
  Notice notice{Notice::Kind::kFiring, {}};
  Alert& alert = notice.alert;
  alert.key = random_token(16);  // Alertmanager would take a second test for the first one
  alert.site = context_.settings.site;
  alert.phase = Phase::kFiring;
  alert.since = context_.now().wall;
  alert.content.reason = kTestReason;
  alert.content.subject = "cluster";
  alert.content.text = "an administrator has run mk alert test, and nothing needs to be done";
  net::Submission message = format_message(receiver_, co_await site_of(context_), {&notice, 1}, alert.since);
  auto sent = co_await courier_.deliver(receiver_, std::move(message));
  if (sent.ok()) note_refused_recipients(*sent);
  co_return sent;
}

}  // namespace mk::alerts
