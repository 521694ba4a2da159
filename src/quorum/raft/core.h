#pragma once

#include <deque>
#include <vector>

#include "entry_cache.h"
#include "members.h"
#include "messages.h"

// Consensus as a pure state machine: an event and the time go in, what to persist, send and apply comes out.
// No I/O, no clock, no threads. Raft as in Ongaro's thesis, with pre-votes (9.6), leadership transfer (3.10)
// and membership changed one server at a time (4.1).
namespace mk::quorum {

// Term 1 has no election, so this request only makes a server tell its term. Earlier releases would answer a
// pre-vote with the term of the request.
inline constexpr VoteRequest kTermQuestion{1, 0, 0, false, false};

struct Outgoing {
  std::vector<ServerId> to;
  Message message;
};

// To be carried out in this order. The log makes durable what it is given in the order it was given: so when
// a vote is durable, every entry before it is too.
struct Update {
  bool vote_changed = false;      // term() or vote(): the rest waits until it is durable
  bool replaces = false;          // what the log has from the first of `entries` on goes before they come
  std::vector<LogEntry> entries;  // to be written; written() says when they are durable
  bool members_changed = false;   // members()
  std::vector<Outgoing> messages;
  std::vector<ServerId> behind;   // need the state, as the log no longer has what they lack; told repeatedly
  bool install_snapshot = false;  // the one just received takes the place of log and state
  bool rebuilt = false;           // rebuilding() has ended
  std::vector<LogEntry> committed;  // to be applied
};

class Core {
 public:
  enum class Role { kFollower, kCandidate, kLeader };

  struct Options {
    ServerId id = 0;
    std::uint64_t election_ms = 0, heartbeat_ms = 0;
    std::uint64_t seed = 0;
    std::size_t unanswered_bytes = 0;  // of entries, to one server that has not answered yet
  };
  // What is on disk. The state stands at `applied` (0: there is none) and its members; the log begins after
  // `base` <= applied.
  struct Start {
    Term term = 0;
    ServerId vote = 0;
    Index applied = 0;
    std::vector<Member> members;
    Index members_index = 0;
    Index base = 0;
    Term base_term = 0;
    std::vector<LogEntry> entries;
    // Not empty: this server has lost its log or its vote, and these were the members (core_rebuild.cc).
    std::vector<Member> rebuild_from = {};
    Index rebuild_index = 0;  // of that membership
  };

  explicit Core(const Options& options) : options_(options), chance_(options.seed | 1) {}

  // Times are milliseconds that never go back. An error: the cluster's history contradicts ours, the process
  // must end.
  Update start(std::uint64_t now, Start from);
  Update tick(std::uint64_t now);  // at next_timeout(); a leader at each heartbeat
  Update receive(std::uint64_t now, ServerId from, const VoteRequest& request);
  Update receive(std::uint64_t now, ServerId from, const VoteResult& result);
  Update receive(std::uint64_t now, ServerId from, const TimeoutNow& timeout);
  Update receive(std::uint64_t now, ServerId from, const NoVote& answer);
  Result<Update> receive(std::uint64_t now, ServerId from, Append append);
  Update receive(std::uint64_t now, ServerId from, const AppendResult& result);
  // Another server says that this membership is committed. Only a server that is rebuilding needs to know.
  Update learn_members(std::uint64_t now, Index index, std::vector<Member> members);
  Update lost(std::uint64_t now, ServerId peer);  // the connection to it has ended: most likely it has
  // The oldest `writes` of those on their way (an update's entries are one) are durable.
  Update written(std::uint64_t now, std::size_t writes);
  // The vote of the last update is durable. No other event came in between.
  void vote_written(std::uint64_t now);
  // Only while leading, from last_index() + 1 on, in this term.
  Update submit(std::uint64_t now, std::vector<LogEntry> entries);
  // To the server that is best when `to` is 0. An error changes nothing.
  Result<Update> transfer(std::uint64_t now, ServerId to);
  // Followers hear what is committed with the next entries or heartbeat. Who would wait for that is told at
  // once.
  bool has_news() const;
  Update tell_news(std::uint64_t now);
  // A whole one is here. What it holds may have come otherwise by now: then it is not installed.
  Update snapshot_received(std::uint64_t now, ServerId from, const SnapshotBegin& snapshot);
  Update snapshot_installed(std::uint64_t now, Index index, Term term, std::vector<Member> members,
                            Index members_index);
  void forget(Index base) { log_.drop_up_to(base); }  // applied and stored entries up to there

  Role role() const { return role_; }
  // Elected, and everything of earlier terms is committed.
  bool leads() const { return role_ == Role::kLeader && commit_ >= opening_; }
  bool alone() const;  // the only voter
  Term term() const { return term_; }
  ServerId vote() const { return vote_; }
  ServerId leader() const { return leader_; }          // 0: none known
  ServerId transferee() const { return transferee_; }  // 0: no transfer runs
  Index commit_index() const { return commit_; }
  Index last_index() const { return log_.last(); }
  Index stored_index() const { return stored_; }  // durable
  Index match_index(ServerId id) const;           // leader: stored there; 0 for an unknown server
  bool rebuilding() const { return !rebuild_from_.empty(); }
  const std::vector<Member>& rebuild_from() const { return rebuild_from_; }
  Index rebuild_index() const { return rebuild_index_; }
  bool installing() const { return installing_; }
  std::uint64_t next_timeout() const { return deadline_; }
  const EntryCache& log() const { return log_; }
  // The newest, which count, and the newest that are committed.
  const std::vector<Member>& members() const { return memberships_.back().members; }
  Index members_index() const { return memberships_.back().index; }
  const std::vector<Member>& committed_members() const { return memberships_.front().members; }
  Index committed_members_index() const { return memberships_.front().index; }
  bool members_uncommitted() const { return memberships_.size() > 1; }

 private:
  // A vote counts for this long after its election began, also when the candidate's timer has expired.
  static constexpr std::uint64_t kCampaignMaxMs = 30'000;

  struct Membership {
    Index index = 0;
    std::vector<Member> members;
  };
  // What a leader knows of another server.
  struct Follower {
    ServerId id = 0;
    std::uint64_t heard = 0;  // when it last answered
    Index match = 0;          // stored there
    Index next = 0;           // the first entry to send
    Index told = 0;           // committed, as it knows
    // Entries go out before earlier ones are answered; `opened`: where that began. Else it is being asked
    // what it has.
    bool streaming = true;
    Index opened = 0;
  };

  // core.cc
  Update take();
  void add(const LogEntry& entry);
  void truncate_after(Index last);
  void restart_timer();
  void enter(Term term);
  void follow(ServerId leader);
  void send(ServerId to, Message message) { out_.messages.push_back({{to}, std::move(message)}); }

  // core_invariants.cc
  void check_invariants();

  // core_vote.cc
  void campaign(bool pre_vote, bool disrupt);
  void count_vote(ServerId from, bool pre_vote);

  // core_follow.cc
  void hear(ServerId leader, Term term);
  void answer(ServerId leader);
  void refuse(ServerId leader, const Append& append);
  bool contradicts(Index index, Term term) const;

  // core_rebuild.cc
  void ask_for_terms();
  void note_term_of(ServerId peer);
  bool knows_term() const;
  bool may_vote_for(ServerId candidate) const;
  bool never_had_vote() const;
  void finish_rebuilding();

  // core_lead.cc
  void lead();
  void meet_followers(Index next);
  Follower* find_follower(ServerId id);
  bool hears_quorum() const;
  void write(std::vector<LogEntry> entries);
  void replicate(Follower& to);
  void probe(Follower& to);
  void send_append(Follower& to, Index prev, bool with_entries);
  Append append_after(Index prev, bool with_entries) const;
  std::size_t in_flight(const Follower& to) const;
  void commit();
  void hand_over(const Follower& to);

  const Options options_;
  std::uint64_t chance_;
  std::uint64_t now_ = 0;
  Update out_;  // of the event at hand
  struct {
    Term term = 0;
    ServerId vote = 0, leader = 0;  // the last ones that were known in that term
    Index commit = 0, last = 0;
    bool led = false;
  } checked_;  // the state after the previous event, for check_invariants()

  // Durable.
  Term term_ = 0;
  ServerId vote_ = 0;
  EntryCache log_;
  Index stored_ = 0;  // of the log; the rest is on its way to the disk
  // The last index of each write there; lowered where a later one replaced its end.
  std::deque<Index> writes_;
  // The newest committed one, and those after it.
  std::vector<Membership> memberships_ = std::vector<Membership>(1);

  Role role_ = Role::kFollower;
  ServerId leader_ = 0;
  Index commit_ = 0;
  Index delivered_ = 0;         // in `committed`
  std::uint64_t deadline_ = 0;  // of whoever does not lead: for an election

  // A follower's.
  std::uint64_t heard_ = 0;  // from the leader
  Index matched_ = 0;        // the log is this term's leader's up to here; and up to commit_, as everybody's
  bool installing_ = false;  // a snapshot: log and state are about to go

  // While rebuilding.
  std::vector<Member> rebuild_from_;
  Index rebuild_index_ = 0;
  std::vector<ServerId> told_term_, without_vote_;
  std::uint64_t first_asked_ = 0;  // 0: not yet
  Index rebuild_to_ = 0;           // this term's leader may count on us for entries up to here

  // A candidate's.
  std::vector<ServerId> pre_votes_, votes_;  // votes_ is empty unless this process stands in term_
  std::uint64_t campaign_start_ = 0;         // of term_
  unsigned campaigns_ = 0;                   // since a leader was last known

  // A leader's.
  std::vector<Follower> followers_;
  Index opening_ = 0;  // once it is committed, so is everything of earlier terms
  ServerId transferee_ = 0;
  std::uint64_t transfer_end_ = 0;
};

}  // namespace mk::quorum
