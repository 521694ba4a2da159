#include "front/front.h"

#include "front/ending.h"
#include "mk/base/log.h"
#include "mk/quorum/witness.h"

namespace mk::quorum {
namespace {

using store::Durability;
using store::Operation;
using store::Revision;

// How long a commit looks for a server that leads before it gives up, and after a change of leaders before it
// says that it does not know.
constexpr auto kPatience = std::chrono::seconds(10);
constexpr auto kAgain = std::chrono::milliseconds(300);

}  // namespace

Front::Front(Doors doors, Options options, Parts parts)
    : doors_(std::move(doors)),
      options_(std::move(options)),
      machine_(std::move(parts.machine)),
      ledger_(std::move(parts.ledger)),
      lazy_(doors_.clock, options_, *ledger_, group_, lazy_hooks()),
      pipeline_(*ledger_, lazy_.unwritten()),
      auditor_(options_.id, auditor_hooks()),
      maintenance_(doors_, options_, *machine_, std::move(parts.upkeep), group_, maintenance_hooks()),
      forwarder_({doors_.clock, [this] { return status(); },
                  [this](ServerId to, SharedBytes frame) { raft_->send_front(to, std::move(frame)); },
                  [this] { return read_point(); },
                  [this](Index index, Revision revision) -> rt::Task<> {
                    (void)co_await wait_shown(Shown{index, revision});
                  }},
                 options_.id, static_cast<std::uint32_t>(doors_.random.next())),
      born_in_(parts.term),
      group_(doors_.loop.executor()) {
  maintenance_.record_members(parts.applied.membership_index, parts.applied.membership);
  revision_ = parts.applied.revision;
  compacted_ = parts.applied.compacted;
  ceiling_ = parts.applied.ceiling;
  delivered_ = parts.applied.index;
  logged_ = parts.applied.revision;
  machine_->set_failed([this](Error why) { fail(std::move(why)); });
  machine_->set_hashed([this](Index index, std::uint64_t hash) { auditor_.hashed(index, hash); });
}

LazyWrites::Hooks Front::lazy_hooks() {
  LazyWrites::Hooks out;
  out.status = [this] { return status(); };
  out.send = [this](ServerId to, SharedBytes frame) { raft_->send_front(to, std::move(frame)); };
  out.waiting = [this] { return pipeline_.waiting(); };
  out.flush = [this] { flush(); };
  out.ending = [this] { return stopping_ || failure_; };
  out.commit_lazily = [this](std::vector<Operation> operations) {
    return commit(std::move(operations), Durability::kLazy);
  };
  return out;
}

StateAuditor::Hooks Front::auditor_hooks() {
  StateAuditor::Hooks out;
  out.status = [this] { return status(); };
  out.send = [this](ServerId to, SharedBytes frame) { raft_->send_front(to, std::move(frame)); };
  out.diverged = [this](Error why) {
    if (!failure_) fail(note_end(doors_.disk, options_, std::move(why)));
  };
  return out;
}

Maintenance::Hooks Front::maintenance_hooks() {
  Maintenance::Hooks out;
  out.sole_voter = [this] { return sole_voter_; };
  out.has_witness = [this] { return has_witness(status().members); };
  out.delivered = [this] { return delivered_; };
  out.failed = [this] { return failure_.has_value(); };
  out.fail = [this](Error why) { fail(std::move(why)); };
  out.trim_log = [this](Index proven) { raft_->trim(proven); };
  return out;
}

void Front::post(std::function<void()> work) {
  doors_.loop.post([alive = std::weak_ptr<bool>(alive_), work = std::move(work)] {
    if (!alive.expired()) work();
  });
}

Front::~Front() {
  raft_.reset();  // it calls us
  maintenance_.close();
}

void Front::attach(std::unique_ptr<Raft> raft, std::function<std::uint64_t()> sync_count) {
  raft_ = std::move(raft);
  sync_count_ = std::move(sync_count);
  note_voters();
  lazy_.start();
  maintenance_.start();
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
  co_return Error(Failure::kNoQuorum, "a leader election is in progress; nothing was written");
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
  // A compaction could drop the removal of a key that an earlier page had, so it waits for the last page.
  machine_->pause_compaction(true);
  auto page = co_await machine_->replay(after, limit);
  if (!page.ok() || page->empty()) machine_->pause_compaction(false);
  co_return page;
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
  out.differing = auditor_.differing();
  return out;
}

Figures Front::figures() const {
  Figures out = raft_->figures();
  out.durable_commits = pipeline_.durable_commits();
  out.lazy_commits = pipeline_.lazy_commits();
  out.state_damaged = maintenance_.state_damaged();
  out.hashed_index = auditor_.hashed_index();
  out.hash = auditor_.hash();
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
  if (!is_witness(options_.id)) {
    MK_CO_TRY(co_await linearize());
    MK_CO_TRY(co_await settle(revision_));
  }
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
  read_only_ =
      maintenance_.has_files() && raft_ && !stopping_ && current() && raft_->status().members.size() == 1;
  if (read_only_) return group_.spawn("serve reads", serve_reads_until_writable());
  if (failed_) std::exchange(failed_, nullptr)(*failure_);
}

// A failed write is never repeated: the process ends, but not before a new one could open the store.
rt::Task<> Front::serve_reads_until_writable() {
  const Error cause = *failure_;
  failure_ = Error(Reason::kServiceUnavailable, "the store is read-only: " + cause.message());
  co_await maintenance_.wait_until_writable(cause);
  read_only_ = false;
  if (failed_) std::exchange(failed_, nullptr)(cause);
}

}  // namespace mk::quorum
