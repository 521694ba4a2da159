#include <algorithm>
#include <array>
#include <functional>

#include "core.h"
#include "mk/base/assert.h"
#include "mk/quorum/witness.h"

namespace mk::quorum {
namespace {

constexpr std::size_t kAppendBytes = 512 << 10;  // of entries in one message, unless one entry is larger

}  // namespace

void Core::lead() {
  MK_INVARIANT(role_ == Role::kCandidate && vote_ == options_.id);
  role_ = Role::kLeader;
  leader_ = options_.id;
  transferee_ = 0;
  campaigns_ = 0;
  meet_followers(log_.last() + 1);
  // The first answers may take as long as the votes did.
  for (Follower& each : followers_) each.heard += now_ - campaign_start_;
  if (alone()) {  // all that it has is committed, and all there is
    opening_ = log_.last();
    commit();
    for (Follower& each : followers_) probe(each);
    return;
  }
  // An entry of this term: older ones are committed with it, never by being counted (thesis 3.6.2).
  LogEntry barrier;
  barrier.index = opening_ = log_.last() + 1;
  barrier.term = term_;
  barrier.kind = LogEntry::Kind::kBarrier;
  write({barrier});
}

// All other members. A new one is sent what comes from `next` on; it says if it lacks what is before.
void Core::meet_followers(Index next) {
  std::vector<Follower> before;
  before.swap(followers_);
  for (const Member& member : members()) {
    const auto same = [&member](const Follower& each) { return each.id == member.peer.id; };
    const auto known = std::find_if(before.begin(), before.end(), same);
    if (member.peer.id == options_.id) continue;
    Follower fresh;
    fresh.id = member.peer.id;
    fresh.heard = now_;
    fresh.next = next;
    fresh.opened = next - 1;
    followers_.push_back(known != before.end() ? *known : fresh);
  }
}

Core::Follower* Core::find_follower(ServerId id) {
  const auto same = [id](const Follower& each) { return each.id == id; };
  const auto found = std::find_if(followers_.begin(), followers_.end(), same);
  return found == followers_.end() ? nullptr : &*found;
}

Index Core::match_index(ServerId id) const {
  for (const Follower& each : followers_)
    if (each.id == id) return each.match;
  return 0;
}

bool Core::hears_quorum() const {
  return majority(members(), [this](ServerId id) {
    return id == options_.id || std::any_of(followers_.begin(), followers_.end(), [&](const Follower& each) {
             return each.id == id && now_ < each.heard + options_.election_ms;
           });
  });
}

Update Core::submit(std::uint64_t now, std::vector<LogEntry> entries) {
  now_ = now;
  MK_INVARIANT(role_ == Role::kLeader && entries.front().index == log_.last() + 1);
  write(std::move(entries));
  return take();
}

void Core::write(std::vector<LogEntry> entries) {
  for (const LogEntry& entry : entries) add(entry);
  writes_.push_back(log_.last());
  out_.entries = std::move(entries);
  for (Follower& each : followers_) replicate(each);
}

// What it lacks, as long as not too much is on its way: little, until it has answered for the first time.
void Core::replicate(Follower& to) {
  if (!to.streaming || to.next <= log_.base()) return;
  const std::size_t most = to.match > to.opened ? options_.unanswered_bytes : 1;
  while (to.next <= log_.last() && in_flight(to) < most) send_append(to, to.next - 1, true);
}

std::size_t Core::in_flight(const Follower& to) const {
  const Index answered = std::max({to.match, to.opened, log_.base()});
  return answered + 1 >= to.next ? 0 : log_.bytes_after(answered) - log_.bytes_after(to.next - 1);
}

// Does it have what stands before its next entry? Also the heartbeat.
void Core::probe(Follower& to) {
  const bool known = to.next > log_.base();
  if (!known) out_.behind.push_back(to.id);
  send_append(to, known ? to.next - 1 : log_.base(), false);
}

// Those who need the same share one message.
void Core::send_append(Follower& to, Index prev, bool with_entries) {
  const auto same = [&](const Outgoing& each) {
    const auto* append = std::get_if<Append>(&each.message);
    return append != nullptr && append->prev_index == prev && append->entries.empty() != with_entries;
  };
  auto found = std::find_if(out_.messages.begin(), out_.messages.end(), same);
  if (found == out_.messages.end())
    found = out_.messages.insert(found, Outgoing{{}, append_after(prev, with_entries)});
  found->to.push_back(to.id);
  const auto& append = std::get<Append>(found->message);
  const Index last = prev + append.entries.size();
  if (with_entries) to.next = last + 1;
  to.told = std::max(to.told, std::min(append.commit, last));
}

Append Core::append_after(Index prev, bool with_entries) const {
  Append out{term_, prev, log_.term_of(prev), commit_, {}};
  std::size_t bytes = 0;
  for (Index next = prev + 1; with_entries && next <= log_.last() && out.entries.size() < kEntriesMax;
       ++next) {
    const LogEntry& entry = log_.at(next);
    bytes += entry.data.size();
    if (bytes > kAppendBytes && !out.entries.empty()) break;
    out.entries.push_back(entry);
  }
  return out;
}

Update Core::receive(std::uint64_t now, ServerId from, const AppendResult& result) {
  now_ = now;
  if (result.term > term_) enter(result.term);
  Follower* follower = result.term == term_ ? find_follower(from) : nullptr;
  if (follower == nullptr) return take();
  follower->heard = now;
  if (result.log_last < follower->match) {  // its disk has lost what it had stored
    follower->match = 0;
    follower->next = result.log_last + 1;
    follower->streaming = false;
    probe(*follower);
  } else if (result.rejected == 0) {
    follower->match = std::max(follower->match, std::min(result.last_index, log_.last()));
    follower->next = std::max(follower->next, follower->match + 1);
    if (!follower->streaming && follower->match + 1 == follower->next) {
      follower->streaming = true;
      follower->opened = follower->match;
    }
    commit();
    replicate(*follower);
    hand_over(*follower);
  } else if (!result.installing && result.rejected > follower->match &&
             (follower->streaming || result.rejected + 1 == follower->next)) {  // else an old answer
    follower->next = std::max(follower->match, std::min(result.rejected - 1, result.last_index)) + 1;
    follower->streaming = false;
    probe(*follower);
  }
  return take();
}

// What most voters have stored. Entries of older terms only with one of this term after them.
void Core::commit() {
  MK_INVARIANT(role_ == Role::kLeader);
  std::array<Index, kMembersMax> stored;
  std::size_t voters = 0;
  for (const Member& member : members())
    if (member.role == Member::Role::kVoter)
      stored[voters++] = member.peer.id == options_.id ? stored_ : match_index(member.peer.id);
  std::nth_element(stored.begin(), stored.begin() + voters / 2, stored.begin() + voters, std::greater<>());
  const Index index = stored[voters / 2];
  if (index > commit_ && (log_.term_of(index) == term_ || alone())) commit_ = index;
}

bool Core::has_news() const {
  return std::any_of(followers_.begin(), followers_.end(),
                     [this](const Follower& each) { return each.told < commit_ && each.match >= commit_; });
}

Update Core::tell_news(std::uint64_t now) {
  now_ = now;
  for (Follower& each : followers_)
    if (each.told < commit_ && each.match >= commit_) send_append(each, commit_, false);
  return take();
}

Result<Update> Core::transfer(std::uint64_t now, ServerId to) {
  now_ = now;
  if (role_ != Role::kLeader || transferee_ != 0)
    return Error(Reason::kServiceUnavailable, "this server is not the leader");
  const Follower* best = nullptr;
  const auto rank = [](const Follower& each) { return std::pair(!is_witness(each.id), each.match); };
  for (const Follower& each : followers_) {
    const bool fits = is_voter(members(), each.id) && (to == 0 || to == each.id);
    if (fits && (best == nullptr || rank(each) > rank(*best))) best = &each;
  }
  if (best == nullptr && to == 0) return Error(Reason::kInvalid, "there is no other voter");
  if (best == nullptr) return Error(Reason::kNotFound, "no such voter");
  transferee_ = best->id;
  transfer_end_ = now + options_.election_ms;
  hand_over(*best);
  return take();
}

// Again with every answer: a message may be lost.
void Core::hand_over(const Follower& to) {
  const Index last = log_.last();
  if (to.id == transferee_ && to.match == last) send(to.id, TimeoutNow{term_, last, log_.term_of(last)});
}

}  // namespace mk::quorum
