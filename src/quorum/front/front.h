#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "front/forwarder.h"
#include "front/lazy_writes.h"
#include "front/ledger.h"
#include "front/maintenance.h"
#include "front/pipeline.h"
#include "front/state_auditor.h"
#include "mk/quorum/replicated_store.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "mk/store/state_machine.h"
#include "raft/raft.h"

namespace mk::quorum {

// The store as its users see it: between them and the consensus. README.md here says how a commit goes.
class Front : public ReplicatedStore {
 public:
  struct Parts {
    std::unique_ptr<store::StateMachine> machine;
    store::Applied applied;  // of it
    std::unique_ptr<Ledger> ledger;
    Term term = 0;                          // what the log ended in: this server may have led it
    std::unique_ptr<store::Worker> upkeep;  // for Maintenance; tests of the rest have none
  };

  Front(Doors doors, Options options, Parts parts);
  ~Front() override;

  // What consensus is to be started with, and then itself; before anything else is called.
  Raft::Handlers handlers();
  void attach(std::unique_ptr<Raft> raft, std::function<std::uint64_t()> sync_count);

  void set_feed(Feed feed) override { feed_ = std::move(feed); }
  void set_skipped(Skipped skipped) override { skipped_ = std::move(skipped); }
  void set_renew(Renew renew) override { renew_ = std::move(renew); }
  rt::Task<Result<store::Revision>> commit(std::vector<store::Operation> operations,
                                           store::Durability durability) override;
  rt::Task<Result<store::Range>> range(std::string prefix, std::string after, std::size_t limit,
                                       store::Revision at) override;
  rt::Task<Result<void>> linearize() override;
  bool current() const override { return pipeline_.leading() && sole_voter_; }
  rt::Task<Result<std::vector<store::Change>>> history(store::Revision since, std::size_t limit) override;
  rt::Task<Result<std::vector<store::Change>>> replay(store::Revision after, std::size_t limit) override;
  rt::Task<Result<void>> compact(store::Revision up_to) override;
  store::Revision revision() const override { return revision_; }
  store::Revision compacted() const override { return compacted_; }
  std::uint64_t sync_count() const override { return sync_count_(); }

  Status status() const override;
  Figures figures() const override;
  void set_leading_changed(std::function<void(bool)> changed) override {
    leading_changed_ = std::move(changed);
  }
  void set_members_changed(std::function<void()> changed) override { members_changed_ = std::move(changed); }
  rt::Task<Result<void>> add(Peer peer) override;
  rt::Task<Result<void>> promote(ServerId id) override;
  rt::Task<Result<void>> remove(ServerId id) override;
  rt::Task<Result<void>> transfer_leadership(ServerId to) override;
  rt::Task<Result<store::SnapshotFile>> save_snapshot(std::string path) override;
  rt::Task<> stop() override;
  void set_failed(std::function<void(Error)> failed) override;

 private:
  // What who leads has shown.
  struct Shown {
    Index index = 0;               // everything of the log up to here
    store::Revision revision = 0;  // and what it has changed since then, up to here
  };
  struct Served {
    std::uint64_t oldest = 0;  // all requests below have been answered
    std::map<std::uint64_t, std::optional<FrontMessage>> requests;
  };
  struct ReadPoint {
    bool into_log = false;  // nothing is shown here that the log has not
    bool done = false;
    Result<void> result;
    rt::Event event;
  };
  using MaybeRevision = std::optional<Result<store::Revision>>;

  // front.cc
  LazyWrites::Hooks lazy_hooks();
  StateAuditor::Hooks auditor_hooks();
  Maintenance::Hooks maintenance_hooks();
  void post(std::function<void()> work);
  void fail(Error why);
  rt::Task<> serve_reads_until_writable();

  // front_write.cc: validate
  rt::Task<MaybeRevision> commit_here(const std::vector<store::Operation>& operations,
                                      store::Durability durability, Origin origin);
  rt::Task<bool> conflict_stands(store::Revision since);
  rt::Task<> make_room();
  // propose
  void flush();
  void schedule_proposal();
  void propose();
  // commit
  void committed(std::vector<LogEntry> entries);
  void apply(LogEntry entry);
  void apply_command(const LogEntry& entry);
  void apply_ours(Pipeline::Flight flight, const LogEntry& entry);
  void note(const Command& command);
  // publish
  void publish_ready();
  void show_previews();
  Result<void> tell(const std::vector<store::Change>& packed);
  void show(const std::vector<store::Change>& changes);
  void skip_to(store::Revision revision);

  // front_log.cc: changes of role, and snapshots
  void role_changed(bool leading);
  void note_voters();
  rt::Task<> give_up_later(std::uint64_t epoch);
  rt::Task<Result<store::Applied>> install_snapshot(std::string path);
  rt::Task<Result<void>> catch_up_feed(store::Revision up_to, bool lost);

  // front_peers.cc: what other servers ask and say
  void frame_received(ServerId from, SharedBytes frame);
  Served& served(const FrontMessage& message, ServerId from);
  rt::Task<> serve_commit(ServerId from, FrontMessage message);
  FrontMessage refusal(const FrontMessage& request, Reason reason, std::string text) const;

  // front_read.cc: consistent reads
  rt::Task<Result<void>> reach_point(bool into_log);
  rt::Task<Result<void>> read_point();
  rt::Task<> run_read_points();
  rt::Task<Result<void>> wait_delivered(Index index);
  rt::Task<Result<void>> settle(store::Revision up_to);
  rt::Task<Result<void>> catch_up(bool into_log);
  rt::Task<Result<Shown>> ask_leader(bool into_log);
  rt::Task<> serve_ask(ServerId from, FrontMessage message);
  rt::Task<bool> wait_shown(Shown shown);

  const Doors doors_;
  const Options options_;
  const std::unique_ptr<store::StateMachine> machine_;
  std::unique_ptr<Ledger> ledger_;
  LazyWrites lazy_;
  Pipeline pipeline_;
  StateAuditor auditor_;
  Maintenance maintenance_;
  Forwarder forwarder_;

  Feed feed_;
  Skipped skipped_;
  Renew renew_;
  std::function<void(bool)> leading_changed_;
  std::function<void()> members_changed_;
  std::function<void(Error)> failed_;
  std::function<std::uint64_t()> sync_count_;
  std::optional<Error> failure_;

  store::Revision revision_ = 0, compacted_ = 0, ceiling_ = 0;
  store::Revision led_to_ = 0;  // of the last change shown since we lead; 0: none
  store::Revision logged_ = 0;  // the last that the log knows: of a change, or skipped
  Term led_in_ = 0;             // the last term in which we led
  const Term born_in_;          // what this server took up in that term before it started is forgotten
  Index delivered_ = 0;         // everything up to here has come from consensus
  std::uint64_t epoch_ = 0;     // counts changes of our role
  std::uint64_t refusals_ = 0;  // of entries, by the log
  rt::Event refused_;
  bool proposal_scheduled_ = false;
  bool sole_voter_ = false;
  bool stopping_ = false;
  bool read_only_ = false;  // it has failed, and still serves reads
  rt::Event news_;          // delivered_, revision_ or epoch_ has changed

  std::shared_ptr<ReadPoint> next_point_;
  bool points_run_ = false;

  // The requests of this term, and what was refused of them: another copy gets the same answer.
  Term served_in_ = 0;
  std::map<std::pair<ServerId, std::uint64_t>, Served> served_;  // by server and its life
  std::uint64_t question_ = 0;                                   // the last one to the leader
  std::optional<Shown> answer_;

  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  rt::Group group_;
  std::unique_ptr<Raft> raft_;
};

}  // namespace mk::quorum
