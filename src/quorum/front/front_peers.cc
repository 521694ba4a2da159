#include <algorithm>

#include "front/front.h"
#include "mk/base/log.h"

// What the fronts of other servers ask, and what is asked of them.
namespace mk::quorum {
namespace {

constexpr mk::Log kLog("quorum");

}  // namespace

void Front::frame_received(ServerId from, SharedBytes frame) {
  auto decoded = decode_front_message(frame.view());
  if (!decoded.ok()) {
    kLog.warn("dropped a malformed message from another server", "from", from);
    return;
  }
  FrontMessage message = std::move(decoded).value();
  switch (message.kind) {
    case FrontMessage::Kind::kCommit:
      return group_.spawn("commit of another server", serve_commit(from, std::move(message)));
    case FrontMessage::Kind::kAsk:
      return group_.spawn("answer to another server", serve_ask(from, std::move(message)));
    case FrontMessage::Kind::kRefused:
      return forwarder_.refused(message);
    case FrontMessage::Kind::kShown:
      if (message.request == question_) answer_ = Shown{message.index, message.revision};
      return news_.notify_all();
    case FrontMessage::Kind::kPreview:
      lazy_.receive_preview({message.term, message.revision, std::move(message.command.changes),
                             std::move(message.command.origins)});
      return show_previews();
    case FrontMessage::Kind::kHash:
    case FrontMessage::Kind::kDiffers:
      return auditor_.receive(from, message);
  }
}

FrontMessage Front::refusal(const FrontMessage& request, Reason reason, std::string text) const {
  FrontMessage out;
  out.kind = FrontMessage::Kind::kRefused;
  out.term = request.term;
  out.request = request.request;
  out.reason = reason;
  out.text = std::move(text);
  if (reason == Reason::kConflict) {
    out.index = delivered_;
    out.revision = led_to_;
  }
  return out;
}

Front::Served& Front::served(const FrontMessage& message, ServerId from) {
  if (served_in_ != message.term) served_.clear();
  served_in_ = message.term;
  return served_[{from, message.request >> Forwarder::kNumberBits}];
}

// The asker waits until it finds the request in a preview or in its own log, so that its readers see what it
// has written. Copies may come twice, late and early: who cannot answer for all of them says nothing, and the
// asker finds out by the next term.
rt::Task<> Front::serve_commit(ServerId from, FrontMessage message) {
  const Term term = raft_->status().term;
  if (term != message.term) co_return;
  Served& known = served(message, from);
  known.oldest = std::max(known.oldest, message.oldest);
  if (message.request < known.oldest) co_return;  // answered long ago
  auto& requests = known.requests;
  requests.erase(requests.begin(), requests.lower_bound(known.oldest));
  const auto [request, fresh] = requests.emplace(message.request, std::nullopt);
  if (!fresh) {  // it runs, or is done, or was refused
    if (request->second) raft_->send_front(from, encode(*request->second));
    flush();  // a preview may have been lost; the log never is
    co_return;
  }
  const bool leads = pipeline_.leading() && led_in_ == term;
  if (!leads || stopping_) {
    if (born_in_ == term || raft_->status().rebuilding) co_return;
    request->second = refusal(message, Reason::kUnknown, "");
    raft_->send_front(from, encode(*request->second));
    co_return;
  }
  const std::uint64_t epoch = epoch_;
  auto outcome =
      co_await commit_here(message.operations, message.durability, Origin{from, message.request, 0});
  if (epoch != epoch_ || failure_) co_return;  // the asker finds out by itself
  if (outcome && (outcome->ok() || outcome->error().is(Reason::kTimeout))) co_return;
  const Error error = outcome ? outcome->error() : Error(Reason::kUnknown, "");
  const FrontMessage refused = refusal(message, error.reason(), error.message());
  served(message, from).requests[message.request] = refused;
  raft_->send_front(from, encode(refused));
}

}  // namespace mk::quorum
