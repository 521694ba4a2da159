#include "front/front.h"

#include "mk/base/log.h"

namespace mk::quorum {
namespace {

using store::Durability;
using store::Operation;
using store::Revision;

// How long a commit looks for a server that leads before it gives up, and after a change of leaders before it
// says that it does not know.
constexpr auto kPatience = std::chrono::seconds(10);
constexpr auto kAgain = std::chrono::milliseconds(300);
// How long a few changes may be in the log alone: until they are in memory's state, and in its file.
constexpr auto kApplyEvery = std::chrono::minutes(5);
constexpr int kAppliesToCheckpoint = 12;

}  // namespace

Front::Front(Doors doors, Options options, Parts parts)
    : doors_(std::move(doors)),
      options_(std::move(options)),
      machine_(std::move(parts.machine)),
      ledger_(std::move(parts.ledger)),
      pipeline_(*ledger_, unwritten_),
      forwarder_({doors_.clock, [this] { return status(); },
                  [this](ServerId to, SharedBytes frame) { raft_->send_front(to, std::move(frame)); },
                  [this] { return read_point(); },
                  [this](Index index, Revision revision) -> rt::Task<> {
                    (void)co_await wait_shown(Shown{index, revision});
                  }},
                 options_.id, static_cast<std::uint32_t>(doors_.random.next())),
      born_in_(parts.term),
      group_(doors_.loop.executor()) {
  upkeep_ = std::move(parts.upkeep);
  record_members(parts.applied.membership_index, parts.applied.membership);
  revision_ = parts.applied.revision;
  compacted_ = parts.applied.compacted;
  ceiling_ = parts.applied.ceiling;
  delivered_ = parts.applied.index;
  logged_ = parts.applied.revision;
  machine_->set_failed([this](Error why) { fail(std::move(why)); });
  machine_->set_hashed([this](Index index, std::uint64_t hash) { hashed(index, hash); });
}

void Front::post(std::function<void()> work) {
  doors_.loop.post([alive = std::weak_ptr<bool>(alive_), work = std::move(work)] {
    if (!alive.expired()) work();
  });
}

Front::~Front() {
  raft_.reset();  // it calls us
  upkeep_.reset();
}

void Front::attach(std::unique_ptr<Raft> raft, std::function<std::uint64_t()> sync_count) {
  raft_ = std::move(raft);
  sync_count_ = std::move(sync_count);
  note_voters();
  group_.spawn("flush lazy changes", keep_flushing());
  group_.spawn("apply what is held", keep_applying());
  if (upkeep_) group_.spawn("check the store", keep_checking());
  keep_reserve();
}

rt::Task<Result<Revision>> Front::commit(std::vector<Operation> operations, Durability durability) {
  const rt::MonoTime deadline = doors_.clock.mono() + kPatience;
  do {
    if (failure_) co_return *failure_;
    if (stopping_) co_return Error(Reason::kServiceUnavailable, "the server is stopping");
    MaybeRevision outcome;
    if (pipeline_.leading()) {
      outcome = co_await commit_here(operations, durability, Origin());
    } else {
      outcome = co_await forwarder_.commit(operations, durability, deadline);
    }
    if (outcome) co_return std::move(*outcome);
  } while (doors_.clock.mono() < deadline);
  co_return Error(Reason::kServiceUnavailable, "a leader election is in progress; nothing was written");
}

rt::Task<Result<store::Range>> Front::range(std::string prefix, std::string after, std::size_t limit,
                                            Revision at) {
  MK_CO_TRY(co_await settle(at == 0 ? revision_ : std::min(at, revision_)));
  co_return co_await machine_->range(std::move(prefix), std::move(after), limit, at);
}

rt::Task<Result<std::vector<store::Change>>> Front::history(Revision since, std::size_t limit) {
  MK_CO_TRY(co_await settle(revision_));
  co_return co_await machine_->history(since, limit);
}

rt::Task<Result<std::vector<store::Change>>> Front::replay(Revision after, std::size_t limit) {
  MK_CO_TRY(co_await settle(revision_));
  co_return co_await machine_->replay(after, limit);
}

rt::Task<Result<void>> Front::compact(Revision up_to) {
  // One server's wish is enough, and who leads has it as well.
  if (!pipeline_.leading() || up_to <= compacted_) co_return ok();
  const std::uint64_t epoch = epoch_;
  up_to = std::min(up_to, revision_);
  pipeline_.compact(up_to);
  schedule_proposal();
  const rt::MonoTime deadline = doors_.clock.mono() + kPatience;
  while (compacted_ < up_to) {
    if (failure_) co_return *failure_;
    if (epoch != epoch_ || doors_.clock.mono() > deadline)
      co_return Error(Reason::kTimeout, "the compaction could not be written to the log");
    co_await rt::race(news_.wait(), doors_.clock.sleep_for(kAgain));
  }
  co_return ok();
}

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
  const rt::MonoTime deadline = doors_.clock.mono() + kPatience;
  while (delivered_ < index) {
    if (doors_.clock.mono() >= deadline)
      co_return Error(Reason::kServiceUnavailable, "this server has not caught up with the leader");
    co_await rt::race(news_.wait(), doors_.clock.sleep_until(deadline));
  }
  co_return ok();
}

// The state machine holds what is little until somebody reads; nobody may for a long time.
rt::Task<> Front::keep_applying() {
  for (int count = 1;; ++count) {
    co_await doors_.clock.sleep_for(kApplyEvery);
    keep_reserve();
    if (count % kAppliesToCheckpoint == 0) {
      (void)co_await machine_->checkpoint();
    } else if (machine_->backlog() > 0) {
      (void)co_await machine_->applied();
    }
  }
}

rt::Task<> Front::stop() {
  stopping_ = true;
  if (pipeline_.leading() && !failure_) {
    pipeline_.close();
    propose();
    (void)co_await settle(revision_);
    // The state then has the whole log, and can do without it.
    const rt::MonoTime deadline = doors_.clock.mono() + kPatience;
    while (sole_voter_ && pipeline_.undecided() && !failure_ && doors_.clock.mono() < deadline)
      co_await rt::race(news_.wait(), doors_.clock.sleep_for(kAgain));
    if (!sole_voter_) (void)co_await raft_->transfer(0);
  }
  co_await group_.stop();
}

Status Front::status() const {
  Status out = raft_->status();
  out.leading = pipeline_.leading();
  out.differing = differing_;
  return out;
}

Figures Front::figures() const {
  Figures out = raft_->figures();
  out.durable_commits = pipeline_.durable_commits();
  out.lazy_commits = pipeline_.lazy_commits();
  out.state_damaged = state_damaged_;
  out.hashed_index = hashed_index_;
  out.hash = audit_.hash_of(options_.id, hashed_index_).value_or(0);
  return out;
}

rt::Task<Result<void>> Front::add(Peer peer) {
  co_return co_await raft_->add(std::move(peer));
}
rt::Task<Result<void>> Front::promote(ServerId id) {
  co_return co_await raft_->promote(id);
}
rt::Task<Result<void>> Front::remove(ServerId id) {
  co_return co_await raft_->remove(id);
}
rt::Task<Result<void>> Front::transfer_leadership(ServerId to) {
  co_return co_await raft_->transfer(to);
}

rt::Task<Result<store::SnapshotFile>> Front::save_snapshot(std::string path) {
  MK_CO_TRY(co_await linearize());
  MK_CO_TRY(co_await settle(revision_));
  co_return co_await machine_->snapshot(std::move(path));
}

void Front::set_failed(std::function<void(Error)> failed) {
  failed_ = std::move(failed);
  if (failure_ && failed_ && !read_only_) std::exchange(failed_, nullptr)(*failure_);
}

void Front::fail(Error why) {
  if (failure_) return;
  failure_ = std::move(why);
  pipeline_.give_up();
  news_.notify_all();
  // Clients of one of several servers are better served by another.
  read_only_ = upkeep_ && raft_ && !stopping_ && current() && raft_->status().members.size() == 1;
  if (read_only_) return group_.spawn("serve reads", serve_reads_until_writable());
  if (failed_) std::exchange(failed_, nullptr)(*failure_);
}

}  // namespace mk::quorum
