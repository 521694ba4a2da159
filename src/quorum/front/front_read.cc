#include "front/front.h"

// Consistent reads: how a server learns what the leader has published, and waits until it has that too.
namespace mk::quorum {
namespace {

using store::Revision;

constexpr auto kAgain = std::chrono::milliseconds(300);
constexpr auto kCatchUpMax = std::chrono::seconds(10);
constexpr int kTries = 10;
constexpr auto kUnwrittenFor = std::chrono::seconds(10);  // at most, when somebody waits for the log
// How long a preview may be on its way before it has to come through the log.
constexpr auto kPreviewTakes = std::chrono::milliseconds(200);

}  // namespace

rt::Task<Result<void>> Front::linearize() {
  return reach_point(false);
}

rt::Task<Result<void>> Front::reach_point(bool into_log) {
  if (failure_ && !read_only_) co_return *failure_;
  if (current()) co_return ok();
  // Whoever comes while a read point is being asked for needs a later one.
  if (!next_point_) next_point_ = std::make_shared<ReadPoint>();
  const auto point = next_point_;
  point->into_log = point->into_log || into_log;
  if (!points_run_) {
    points_run_ = true;
    group_.spawn("read points", run_read_points());
  }
  while (!point->done) co_await point->event.wait();
  co_return point->result;
}

rt::Task<> Front::run_read_points() {
  while (next_point_) {
    const auto point = std::exchange(next_point_, nullptr);
    point->result = co_await catch_up(point->into_log);
    point->done = true;
    point->event.notify_all();
  }
  points_run_ = false;
}

// Everything of the log that was acknowledged before this is delivered here.
rt::Task<Result<void>> Front::read_point() {
  auto index = co_await raft_->read_index();
  if (!index.ok()) co_return std::move(index).error();
  co_return co_await wait_delivered(*index);
}

rt::Task<Result<void>> Front::wait_delivered(Index index) {
  const rt::MonoTime deadline = doors_.clock.mono() + kCatchUpMax;
  while (delivered_ < index) {
    if (doors_.clock.mono() >= deadline)
      co_return Error(Failure::kNoQuorum, "this server has not caught up with the leader");
    co_await doors_.clock.wait_until(news_, deadline);
  }
  co_return ok();
}

// Everything shown here up to `up_to` is in the log, and handed to the state machine.
rt::Task<Result<void>> Front::settle(Revision up_to) {
  const rt::MonoTime deadline = doors_.clock.mono() + kUnwrittenFor;
  while (lazy_.unwritten().any(up_to)) {
    if (failure_) co_return *failure_;
    if (doors_.clock.mono() > deadline)
      co_return Error(Reason::kServiceUnavailable, "recent changes cannot be written to the log");
    if (pipeline_.leading()) {
      flush();
      co_await rt::race(news_.wait(), doors_.clock.sleep_for(kAgain));
    } else if (stopping_) {
      break;
    } else {
      MK_CO_TRY(co_await reach_point(true));
    }
  }
  co_return ok();
}

// Everything acknowledged before this is shown here: also lazy changes, which only the memory of who leads
// has for certain. It led when it was asked, if the term is still the same after a read point.
rt::Task<Result<void>> Front::catch_up(bool into_log) {
  for (;;) {
    const Term term = raft_->status().term;
    Shown shown;
    if (!pipeline_.leading()) {
      MK_CO_ASSIGN(shown, co_await ask_leader(into_log));
    }
    MK_CO_TRY(co_await read_point());
    if (raft_->status().term != term) continue;
    into_log = !co_await wait_shown(shown);
    if (!into_log) co_return ok();
  }
}

// What who leads has shown; everything, when that is this server.
rt::Task<Result<Front::Shown>> Front::ask_leader(bool into_log) {
  ++question_;
  answer_.reset();
  for (int left = kTries; left > 0 && !answer_ && !pipeline_.leading(); --left) {
    const Status now = raft_->status();
    FrontMessage ask;
    ask.kind = FrontMessage::Kind::kAsk;
    ask.term = now.term;
    ask.request = question_;
    ask.into_log = into_log;
    if (now.leader != 0 && now.leader != options_.id) raft_->send_front(now.leader, encode(ask));
    const rt::MonoTime again = doors_.clock.mono() + kAgain;
    while (!answer_ && !pipeline_.leading() && doors_.clock.mono() < again)
      co_await rt::race(news_.wait(), doors_.clock.sleep_for(kAgain));
  }
  if (pipeline_.leading()) co_return Shown{delivered_, led_to_};
  if (!answer_)
    co_return Error(Reason::kServiceUnavailable,
                    "the cluster has no leader: more than half of its servers must run and reach each other");
  co_return *answer_;
}

rt::Task<> Front::serve_ask(ServerId from, FrontMessage message) {
  if (!pipeline_.leading()) co_return;
  const Revision shown = led_to_;
  if (message.into_log) {
    flush();
    const auto settled = co_await settle(shown);
    if (!settled.ok() || !pipeline_.leading()) co_return;
  }
  FrontMessage out;
  out.kind = FrontMessage::Kind::kShown;
  out.term = message.term;
  out.request = message.request;
  out.index = delivered_;
  out.revision = shown;
  raft_->send_front(from, encode(out));
}

// False: a preview must have been lost, or this server is far behind.
rt::Task<bool> Front::wait_shown(Shown shown) {
  const auto delivered = co_await wait_delivered(shown.index);
  if (!delivered.ok()) co_return false;
  const rt::MonoTime end = doors_.clock.mono() + kPreviewTakes;
  while (revision_ < shown.revision && doors_.clock.mono() < end)
    co_await rt::race(news_.wait(), doors_.clock.sleep_for(kPreviewTakes));
  co_return revision_ >= shown.revision;
}

}  // namespace mk::quorum
