#include "node.h"

#include <algorithm>

#include "members.h"
#include "mk/base/log.h"

namespace mk::quorum {
namespace {

constexpr mk::Log kLog("raft");
constexpr std::size_t kCommandMax = 8 << 20;

std::uint64_t to_ms(rt::Duration duration) {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

Core::Options core_options(const RaftOptions& options, rt::Random& random) {
  Core::Options out;
  out.id = options.id;
  out.election_ms = to_ms(options.timing.election);
  out.heartbeat_ms = to_ms(options.timing.heartbeat);
  out.seed = random.next();
  out.unanswered_bytes = options.unanswered_bytes;
  return out;
}

}  // namespace

Node::Node(Doors doors, RaftOptions options, std::unique_ptr<LogWriter> log, Raft::Handlers handlers)
    : doors_(std::move(doors)),
      options_(std::move(options)),
      log_(std::move(log)),
      handlers_(std::move(handlers)),
      core_(core_options(options_, doors_.random)),
      reads_(*this),
      changes_(*this),
      snapshots_out_(*this),
      snapshots_in_(*this),
      tasks_(doors_.loop.executor()) {}

void Node::close() {
  closed_ = true;
  doors_.links.set_received({});
  doors_.links.set_lost({});
  snapshots_in_.close();
  snapshots_out_.close();
  file_worker_.reset();
  log_.reset();
  queue_.clear();
  tasks_.cancel();
}

void Node::fail(Error error) {
  if (failed_ || closed_) return;
  failed_ = true;
  blocked_ = true;  // the core is asked nothing any more
  kLog.error("the store has failed", "id", id(), "error", error.message());
  handlers_.failed(std::move(error));
}

std::uint64_t Node::now_ms() const {
  return to_ms(doors_.clock.mono().time_since_epoch());
}

store::Worker& Node::file_worker() {
  if (!file_worker_) file_worker_ = doors_.make_worker("raft-files");
  return *file_worker_;
}

// The queue.

void Node::enqueue(std::function<void()> work) {
  queue_.push_back(std::move(work));
  schedule();
}

void Node::schedule() {
  if (scheduled_ || closed_ || blocked_) return;
  scheduled_ = true;
  const auto weak = weak_from_this();
  doors_.loop.post([weak] {
    if (const auto node = weak.lock()) node->drain();
  });
}

void Node::drain() {
  scheduled_ = false;
  while (!closed_ && !blocked_) {
    submit_pending();
    if (blocked_ || queue_.empty()) break;
    const auto work = std::move(queue_.front());
    queue_.pop_front();
    work();
  }
  if (closed_ || blocked_) return;
  reads_.pump();
  tell_news();
}

// In its own turn: what a commit lets the next writes propose goes first, and carries the news.
void Node::tell_news() {
  if (news_queued_ || !core_.has_news()) return;
  news_queued_ = true;
  enqueue([this] {
    news_queued_ = false;
    carry_out(core_.tell_news(now_ms()));
  });
}

// Proposals.

Result<Raft::Position> Node::propose(SharedBytes command) {
  if (!leading_ || blocked_ || closed_)
    return Error(Reason::kServiceUnavailable, "this server is not the leader");
  if (core_.transferee() != 0) return Error(Reason::kServiceUnavailable, "leadership is being transferred");
  if (command.size() > kCommandMax)
    return Error(Reason::kRequestEntityTooLarge, "a change of more than 8 MiB cannot be stored at once");
  if (!log_->has_space()) return Error(Failure::kDiskFull, "the disk of the store is full");
  const std::size_t in_flight = core_.log().bytes_after(core_.commit_index()) + pending_bytes_;
  if (in_flight + command.size() > options_.in_flight_bytes)
    return Error(Reason::kServiceUnavailable, "too many changes wait for a quorum of servers");
  LogEntry entry;
  entry.index = core_.last_index() + pending_.size() + 1;
  entry.term = core_.term();
  pending_bytes_ += command.size();
  entry.data = std::move(command);
  const Raft::Position position{entry.index, entry.term};
  ++proposals_;
  pending_.push_back(std::move(entry));
  schedule();
  return position;
}

// All that were proposed since the last turn are one write and one message to each follower.
void Node::submit_pending() {
  if (pending_.empty()) return;
  std::vector<LogEntry> entries;
  entries.swap(pending_);
  pending_bytes_ = 0;
  // When a handler proposed in the middle of losing leadership, the positions it got stay empty: lost, as it
  // will see by what another leader puts there.
  if (core_.role() == Core::Role::kLeader && core_.term() == entries.front().term &&
      core_.last_index() + 1 == entries.front().index)
    carry_out(core_.submit(now_ms(), std::move(entries)));
}

// Updates.

void Node::carry_out(Result<Update> update) {
  if (!update.ok()) return fail(std::move(update).error());
  carry_out(std::move(*update));
}

void Node::carry_out(Update update) {
  if (closed_ || failed_) return;
  if (update.members_changed) {
    std::vector<Peer> peers;
    for (const Member& member : members())
      if (member.peer.id != id()) peers.push_back(member.peer);
    for (const Member& member : core_.rebuild_from())
      if (member.peer.id != id() && find_member(members(), member.peer.id) == nullptr)
        peers.push_back(member.peer);
    doors_.links.set_peers(std::move(peers));
    wake_.notify_all();
  }
  if (!update.vote_changed) {
    write(update);
    return finish(std::move(update));
  }
  // No frame may leave, and nothing else happen, before the vote is durable. The same sync makes entries so.
  blocked_ = true;
  auto held = std::make_shared<Update>();
  const auto weak = weak_from_this();
  log_->set_vote(core_.term(), core_.vote(), [weak, held] {
    const auto node = weak.lock();
    if (!node || node->closed_ || node->failed_) return;
    node->blocked_ = false;
    node->core_.vote_written(node->now_ms());
    node->finish(std::move(*held));
    node->schedule();
  });
  write(update);
  *held = std::move(update);
}

void Node::write(Update& update) {
  if (update.entries.empty()) return;
  if (update.replaces) log_->truncate_after(update.entries.front().index - 1);
  const auto weak = weak_from_this();
  log_->append(std::move(update.entries), [weak] {
    if (const auto node = weak.lock()) node->on_durable();
  });
}

// Several writes of one sync are one event for the core.
void Node::on_durable() {
  if (closed_ || durable_writes_++ > 0) return;
  enqueue([this] { carry_out(core_.written(now_ms(), std::exchange(durable_writes_, 0))); });
}

void Node::finish(Update update) {
  if (update.rebuilt && handlers_.rebuilt) handlers_.rebuilt();
  for (const Outgoing& outgoing : update.messages) {
    const SharedBytes frame = encode_message(outgoing.message);
    for (const ServerId to : outgoing.to) doors_.links.send(to, frame);
  }
  if (!lacks_state_)
    for (const ServerId to : update.behind) snapshots_out_.want(to);
  if (update.install_snapshot) snapshots_in_.install();
  if (!update.committed.empty()) deliver(std::move(update.committed));
  if (!closed_) watch_role();
}

void Node::send(ServerId to, const Message& message) {
  if (!closed_ && to != 0 && to != id()) doors_.links.send(to, encode_message(message));
}

void Node::deliver(std::vector<LogEntry> entries) {
  if (lacks_state_) return evict();  // restored() takes them from the log
  std::erase_if(entries, [](const LogEntry& entry) { return entry.kind == LogEntry::Kind::kBarrier; });
  if (entries.empty()) return;
  delivered_ = entries.back().index;
  std::vector<Raft::Position> memberships;
  bool out = false;  // this server
  for (const LogEntry& entry : entries) {
    if (entry.kind != LogEntry::Kind::kMembership) continue;
    memberships.push_back({entry.index, entry.term});
    const bool member = find_member(*decode_members(entry.data.view()), id()) != nullptr;
    out = (out || member_) && !member;
    member_ = member;
  }
  handlers_.committed(std::move(entries));
  if (out) leave();
  for (const Raft::Position& each : memberships)
    if (!closed_) changes_.committed(each.index, each.term);
  if (!closed_) evict();
}

// From here on as after a restart: what was on its way to the log is gone with it.
void Node::installed(const store::Applied& applied, std::vector<Member> members) {
  const auto weak = weak_from_this();
  log_->restart_at(applied.index, applied.term, [weak, applied, held = std::move(members)] {
    const auto node = weak.lock();
    if (!node || node->closed_ || node->failed_) return;
    node->enqueue([raw = node.get(), applied, held] {
      raw->delivered_ = raw->trimmed_ = applied.index;
      raw->lacks_state_ = false;
      raw->member_ = find_member(held, raw->id()) != nullptr;
      raw->carry_out(raw->core_.snapshot_installed(raw->now_ms(), applied.index, applied.term, held,
                                                   applied.membership_index));
    });
  });
}

void Node::restored(const store::Applied& applied, std::vector<Member> members) {
  enqueue([this, index = applied.index, held = std::move(members)] {
    snapshots_in_.close();
    lacks_state_ = false;
    delivered_ = index;
    member_ = find_member(held, id()) != nullptr;
    std::vector<LogEntry> entries;
    for (Index next = index + 1; next <= core_.commit_index(); ++next)
      entries.push_back(core_.log().at(next));
    deliver(std::move(entries));
    if (!closed_) watch_role();
  });
}

// Memory is bounded by bytes: what no longer fits is answered with a snapshot of the state.
void Node::evict() {
  const EntryCache& log = core_.log();
  const std::size_t limit = members().size() <= 1 ? options_.cache_bytes / 8 : options_.cache_bytes;
  if (log.bytes() <= limit) return;
  if (lacks_state_) {  // the snapshot that it waits for needs the entries after it
    if (log.bytes() > 4 * limit && !snapshots_in_.installing())
      core_.forget(log.base_for(3 * limit, std::min(core_.commit_index(), core_.stored_index())));
    return;
  }
  Index most = std::min(delivered_, core_.stored_index());  // a follower delivers what it has yet to store
  if (log.bytes() <= 4 * limit) most = std::min(most, snapshots_out_.pinned());
  core_.forget(log.base_for(limit - limit / 4, most));
  trim_log();
}

void Node::trim(Index proven) {
  proven_ = std::max(proven_, proven);
  trim_log();
}

// The log on disk keeps what memory keeps, so that followers are served alike after a restart.
void Node::trim_log() {
  const Index base = std::min(proven_, core_.log().base());
  if (base <= trimmed_ || closed_) return;
  trimmed_ = base;
  log_->trim(base);
}

// Leadership.

bool Node::leads_alone() const {
  return leading_ && core_.leads() && core_.alone();
}

void Node::watch_role() {
  if (const ServerId now = core_.leader(); now != 0 && now != last_leader_) {
    ++leader_changes_;
    last_leader_ = now;
    next_state_request_ = {};
    request_state();
  }
  if (core_.role() != last_role_) {
    last_role_ = core_.role();
    wake_.notify_all();
  }
  if (leading_ && (!core_.leads() || core_.term() != led_term_)) {
    leading_ = false;
    reads_.role_changed();
    changes_.lost_leadership();
    snapshots_out_.lost_leadership();
    kLog.info("lost leadership", "id", id(), "term", core_.term());
    handlers_.role_changed(false);
    if (closed_) return;
  }
  if (core_.leads() && !leading_ && !lacks_state_) {
    leading_ = true;
    led_term_ = core_.term();
    reads_.role_changed();
    kLog.info("became leader", "id", id(), "term", led_term_);
    handlers_.role_changed(true);
  }
}

// For others.

Status Node::status() const {
  Status out;
  out.leader = core_.leader();
  out.term = core_.term();
  out.applied = delivered_;
  out.committed = core_.commit_index();
  out.last_index = core_.last_index();
  out.last_term = core_.log().term_of(out.last_index);
  out.leading = leading_;
  out.rebuilding = core_.rebuilding();
  out.lacks_state = lacks_state_;
  out.members = members();
  return out;
}

Figures Node::figures() const {
  Figures out;
  out.leader_changes = leader_changes_;
  out.proposals = proposals_;
  out.stored = core_.stored_index();
  out.log_full = !log_->has_space();
  if (!leading_) return out;
  for (const Member& member : members()) {
    const ServerId server = member.peer.id;
    const Index stored = core_.match_index(server);
    if (server != id()) out.lags.push_back({server, core_.last_index() - stored, stored});
  }
  return out;
}

bool Node::heard_lately(ServerId peer) const {
  const auto heard = heard_.find(peer);
  return heard != heard_.end() && doors_.clock.mono() - heard->second <= 3 * options_.timing.heartbeat;
}

void Node::send_front(ServerId to, SharedBytes frame) {
  if (!closed_) doors_.links.send(to, std::move(frame));
}

}  // namespace mk::quorum
