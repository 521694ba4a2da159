#pragma once

#include <deque>
#include <map>
#include <memory>

#include "changes.h"
#include "core.h"
#include "hand_over.h"
#include "log/log_writer.h"
#include "mk/rt/group.h"
#include "mk/rt/loop.h"
#include "pending.h"
#include "raft.h"
#include "reads.h"
#include "snapshots_in.h"
#include "snapshots_out.h"

namespace mk::quorum {

// The driver: one queue of events, each given to the core, whose updates it carries out. Tasks and callbacks
// hold it; close() ends it while they drain.
class Node : public std::enable_shared_from_this<Node> {
 public:
  Node(Doors doors, RaftOptions options, std::unique_ptr<LogWriter> log, Raft::Handlers handlers);

  Result<void> boot(Raft::Start start);
  void close();  // nothing is called or sent from here on

  Result<Raft::Position> propose(SharedBytes command);
  void trim(Index proven);
  void send_front(ServerId to, SharedBytes frame);
  Status status() const;
  Figures figures() const;

  // For the parts below.
  void wake() { wake_.notify_all(); }
  void schedule();
  // Runs `work` in turn; it gives the core at most one event, as its last act.
  void enqueue(std::function<void()> work);
  void carry_out(Update update);
  void carry_out(Result<Update> update);
  void send(ServerId to, const Message& message);
  void spawn(std::string_view name, rt::Task<> task) { tasks_.spawn(name, std::move(task)); }
  void fail(Error error);
  // The state is a received snapshot now; the log follows.
  void installed(const store::Applied& applied, std::vector<Member> members);
  // The same for a server that lacked its state, and whose log continues from the snapshot.
  void restored(const store::Applied& applied, std::vector<Member> members);

  std::uint64_t now_ms() const;
  bool closed() const { return closed_; }
  bool leading() const { return leading_; }
  bool leads_alone() const;
  bool lacks_state() const { return lacks_state_; }
  ServerId id() const { return options_.id; }
  Index delivered() const { return delivered_; }
  bool heard_lately(ServerId peer) const;  // within some heartbeats
  const std::vector<Member>& members() const { return core_.members(); }
  const Timing& timing() const { return options_.timing; }
  const RaftOptions& options() const { return options_; }
  Core& core() { return core_; }
  Reads& reads() { return reads_; }
  Changes& changes() { return changes_; }
  SnapshotsOut& snapshots_out() { return snapshots_out_; }
  SnapshotsIn& snapshots_in() { return snapshots_in_; }
  const Raft::Handlers& handlers() const { return handlers_; }
  rt::Clock& clock() { return doors_.clock; }
  rt::Random& random() { return doors_.random; }
  store::Disk& disk() { return doors_.disk; }
  store::Worker& file_worker();
  LogWriter& log() { return *log_; }

 private:
  // Start (node_boot.cc).
  Result<Core::Start> prepare(Raft::Start start);
  void found(Core::Start& from, const std::vector<Member>& founders);

  // Updates (node.cc).
  void drain();
  void submit_pending();
  void write(Update& update);
  void on_durable();
  void finish(Update update);
  void deliver(std::vector<LogEntry> entries);
  void watch_role();
  void tell_news();
  void evict();
  void trim_log();

  // What arrives and the passing of time (node_receive.cc).
  void on_frame(ServerId from, SharedBytes frame);
  void on_lost(ServerId peer);
  void receive(ServerId from, VoteRequest& request);
  void receive(ServerId from, Append& append);
  void receive(ServerId from, AppendResult& result);
  void receive(ServerId from, TimeoutNow& timeout);
  void receive(ServerId from, ReadRequest& request);
  void receive(ServerId from, Removed& removed);
  void receive(ServerId from, CommittedMembers& committed);
  void receive(ServerId from, StateRequest& request);
  void receive(ServerId from, NoVote& answer);
  void receive(ServerId from, VoteResult& it) { carry_out(core_.receive(now_ms(), from, it)); }
  void receive(ServerId from, Probe& it) { reads_.receive(from, it); }
  void receive(ServerId from, ProbeResult& it) { reads_.receive(from, it); }
  void receive(ServerId from, ReadResult& it) { reads_.receive(from, it); }
  void receive(ServerId from, ControlRequest& it) { changes_.receive(from, it); }
  void receive(ServerId, ControlResult& it) { changes_.receive(it); }
  void receive(ServerId from, SnapshotBegin& it) { snapshots_in_.receive(from, it); }
  void receive(ServerId from, SnapshotChunk& it) { snapshots_in_.receive(from, it); }
  void receive(ServerId from, SnapshotHave& it) { snapshots_out_.receive(from, it); }
  bool prepare_witness(ServerId witness);
  void request_state();
  bool tell_removed(ServerId from);
  void leave();
  static rt::Task<> run_ticks(std::shared_ptr<Node> node);
  rt::Duration next_tick() const;
  rt::Duration until_election() const;
  void tick();

  Doors doors_;
  const RaftOptions options_;
  std::unique_ptr<LogWriter> log_;
  Raft::Handlers handlers_;
  Core core_;
  Reads reads_;
  Changes changes_;
  SnapshotsOut snapshots_out_;
  SnapshotsIn snapshots_in_;
  HandOver hand_over_{*this};
  std::unique_ptr<store::Worker> file_worker_;
  rt::Group tasks_;

  std::deque<std::function<void()>> queue_;
  bool scheduled_ = false, closed_ = false, failed_ = false;
  bool blocked_ = true;  // nothing happens until the vote is durable, or before the start

  std::vector<LogEntry> pending_;  // proposed, not yet given to the core
  std::size_t pending_bytes_ = 0;
  std::size_t durable_writes_ = 0;  // the core has yet to hear of

  Index delivered_ = 0;  // to handlers_.committed
  Index proven_ = 0, trimmed_ = 0;
  bool lacks_state_ = false;  // as in Raft::Start
  rt::MonoTime next_state_request_;

  std::uint64_t leader_changes_ = 0, proposals_ = 0;
  ServerId last_leader_ = 0;
  Core::Role last_role_ = Core::Role::kFollower;
  Term led_term_ = 0;
  bool leading_ = false, news_queued_ = false, tick_queued_ = false;
  bool member_ = false;   // as of what is delivered
  bool removed_ = false;  // and was told so
  rt::Event wake_;        // the next tick may be due earlier
  std::map<ServerId, rt::MonoTime> heard_;
  rt::MonoTime heartbeat_;
};

}  // namespace mk::quorum
