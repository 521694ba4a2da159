#include "core.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::quorum;

// Single rules of Raft, where a storm would need luck to break them. Servers are 1 to 5, the core is 1.

namespace {

constexpr std::uint64_t kElection = 500;

std::vector<Member> voters(ServerId count) {
  std::vector<Member> out;
  for (ServerId id = 1; id <= count; ++id) out.push_back(Member{Peer{id, ""}, Member::Role::kVoter});
  return out;
}

LogEntry entry_of(Index index, Term term) {
  LogEntry out;
  out.index = index;
  out.term = term;
  out.data = SharedBytes(std::string("data"));
  return out;
}

LogEntry membership(Index index, Term term, const std::vector<Member>& members) {
  LogEntry out = entry_of(index, term);
  out.kind = LogEntry::Kind::kMembership;
  out.data = encode_members(members);
  return out;
}

// A server whose log has the founders and then entries of `terms`.
Core::Start log_of(ServerId count, const std::vector<Term>& terms) {
  Core::Start out;
  out.term = terms.empty() ? 1 : terms.back();
  out.entries.push_back(membership(1, 1, voters(count)));
  for (const Term term : terms) out.entries.push_back(entry_of(out.entries.size() + 1, term));
  return out;
}

struct Tested {
  explicit Tested(Core::Start from) : core(Core::Options{1, kElection, 100, 7, 1 << 20}) {
    const Update first = core.start(1, std::move(from));
    CHECK(first.members_changed);  // others are to be connected to
  }

  // Of the last message of that kind; there must be one.
  template <class M>
  static M sent(const Update& update) {
    for (auto each = update.messages.rbegin(); each != update.messages.rend(); ++each)
      if (const auto* found = std::get_if<M>(&each->message)) return *found;
    FAIL("nothing of this kind was sent");
    return {};
  }

  AppendResult append(ServerId from, const Append& append) {
    auto update = core.receive(now, from, append);
    REQUIRE(update.ok());
    if (update->entries.empty()) return sent<AppendResult>(*update);
    CHECK(update->messages.empty());  // an answer speaks of what is durable
    return sent<AppendResult>(core.written(now, 1));
  }

  // Elected by 2 and 3.
  void win() {
    now += 2 * kElection;
    const auto asked = sent<VoteRequest>(core.tick(now));
    REQUIRE(asked.pre_vote);
    const auto first = core.receive(now, 2, VoteResult{asked.term, true, true});
    const auto second = core.receive(now, 3, VoteResult{asked.term, true, true});
    CHECK((first.vote_changed || second.vote_changed));
    (void)core.receive(now, 2, VoteResult{core.term(), true, false});
    (void)core.receive(now, 3, VoteResult{core.term(), true, false});
    REQUIRE(core.role() == Core::Role::kLeader);
  }

  std::uint64_t now = 1;
  Core core;
};

}  // namespace

TEST_CASE("an entry of an older term is committed with one of this term, not by being counted") {
  Tested leader(log_of(5, {2, 2}));
  leader.win();
  const Term term = leader.core.term();
  CHECK(leader.core.last_index() == 4);  // with an entry of its own
  (void)leader.core.written(leader.now, 1);
  (void)leader.core.receive(leader.now, 2, AppendResult{term, 0, 3, 3, false});
  (void)leader.core.receive(leader.now, 3, AppendResult{term, 0, 3, 3, false});
  CHECK(leader.core.commit_index() == 1);
  CHECK_FALSE(leader.core.leads());
  (void)leader.core.receive(leader.now, 2, AppendResult{term, 0, 4, 4, false});
  const auto update = leader.core.receive(leader.now, 3, AppendResult{term, 0, 4, 4, false});
  CHECK(leader.core.leads());
  CHECK(update.committed.size() == 3);
}

TEST_CASE("a vote is given once in a term, also when it was given before a restart") {
  Tested first(log_of(3, {}));
  const VoteRequest request{5, 1, 1, false, false};
  const auto given = first.core.receive(1, 2, request);
  CHECK(given.vote_changed);
  CHECK(Tested::sent<VoteResult>(given).granted);
  CHECK_FALSE(Tested::sent<VoteResult>(first.core.receive(1, 3, request)).granted);
  Core::Start again = log_of(3, {});
  again.term = first.core.term();
  again.vote = first.core.vote();
  Tested second(std::move(again));
  CHECK_FALSE(Tested::sent<VoteResult>(second.core.receive(1, 3, request)).granted);
  CHECK(Tested::sent<VoteResult>(second.core.receive(1, 2, request)).granted);
}

TEST_CASE("no vote is given to a shorter log, nor to anybody while a leader is heard") {
  Tested server(log_of(3, {2, 3}));
  const auto granted = [&server](VoteRequest request) {
    return Tested::sent<VoteResult>(server.core.receive(server.now, 3, request)).granted;
  };
  CHECK_FALSE(granted({4, 2, 3, false, true}));
  CHECK_FALSE(granted({4, 9, 2, false, true}));
  CHECK(granted({4, 3, 3, false, true}));
  (void)server.append(2, Append{3, 3, 3, 1, {}});
  CHECK_FALSE(granted({9, 9, 9, false, false}));
  CHECK(server.core.term() == 3);
  CHECK(granted({9, 9, 9, true, false}));  // the leader wants it so
}

TEST_CASE("a server that lost its log votes beside a learner only once that has said that it has no vote") {
  Core::Start lost;
  lost.rebuild_from = voters(3);
  lost.rebuild_from[2].role = Member::Role::kLearner;
  lost.rebuild_index = 1;
  Tested tested(std::move(lost));
  (void)tested.core.tick(tested.now += 2 * kElection);
  for (const ServerId peer : {2, 3}) (void)tested.core.receive(tested.now, peer, VoteResult{4, false, false});
  const auto grants = [&tested](ServerId candidate) {
    VoteRequest request;
    request.term = 5;
    request.last_term = request.last_index = 4;
    request.pre_vote = true;
    return Tested::sent<VoteResult>(tested.core.receive(tested.now += 2 * kElection, candidate, request))
        .granted;
  };
  CHECK_FALSE(grants(2));  // the learner may be a voter by now, and have entries that 2 lacks
  (void)tested.core.receive(tested.now, 3, NoVote{});
  CHECK_FALSE(grants(3));
  CHECK(grants(2));
}

TEST_CASE("entries that another leader wrote are replaced from the first one that differs on") {
  Tested server(log_of(3, {2, 2, 2}));
  // The hint passes over a term that the leader cannot have.
  const auto refused = server.append(2, Append{3, 4, 1, 1, {}});
  CHECK(refused.rejected == 4);
  CHECK(refused.last_index == 1);
  Append append{3, 1, 1, 2, {entry_of(2, 2), entry_of(3, 3)}};
  auto update = server.core.receive(1, 2, append);
  REQUIRE(update.ok());
  CHECK(update->replaces);
  REQUIRE(update->entries.size() == 1);
  CHECK(update->entries.front().index == 3);
  CHECK(server.core.last_index() == 3);
  CHECK(server.core.commit_index() == 2);
}

TEST_CASE("a write that is durable after its end was replaced proves nothing of what took its place") {
  Tested server(log_of(3, {}));
  (void)server.core.receive(1, 2, Append{2, 1, 1, 1, {entry_of(2, 2), entry_of(3, 2)}});
  (void)server.core.receive(1, 3, Append{3, 2, 2, 1, {entry_of(3, 3), entry_of(4, 3)}});
  CHECK(Tested::sent<AppendResult>(server.core.written(1, 1)).last_index == 2);
  CHECK(Tested::sent<AppendResult>(server.core.written(1, 1)).last_index == 4);
}

TEST_CASE("a history that contradicts what is committed here ends the server") {
  Tested server(log_of(3, {2, 2}));
  (void)server.append(2, Append{2, 3, 2, 3, {}});
  CHECK(server.core.commit_index() == 3);
  CHECK_FALSE(server.core.receive(1, 3, Append{4, 1, 1, 1, {entry_of(2, 3)}}).ok());
  CHECK_FALSE(server.core.receive(1, 3, Append{4, 3, 3, 1, {}}).ok());
}

TEST_CASE("a membership counts as soon as it is in the log, and no more when it is replaced") {
  Tested server(log_of(3, {}));
  (void)server.append(2, Append{2, 1, 1, 1, {membership(2, 2, voters(4)), entry_of(3, 2)}});
  CHECK(server.core.members().size() == 4);
  CHECK(server.core.members_uncommitted());
  (void)server.append(2, Append{2, 3, 2, 1, {membership(4, 2, voters(5))}});
  CHECK(server.core.members().size() == 5);
  auto update = server.core.receive(1, 3, Append{3, 3, 2, 1, {entry_of(4, 3)}});
  REQUIRE(update.ok());
  CHECK(update->members_changed);
  CHECK(server.core.members().size() == 4);  // not the committed one: the one before
}

TEST_CASE("a leader sends little to who has not answered, and goes back to where logs meet") {
  Tested leader(log_of(3, std::vector<Term>(20, 2)));
  leader.win();
  const Term term = leader.core.term();
  std::vector<LogEntry> large(3, entry_of(0, term));
  for (LogEntry& entry : large) {
    entry.index = leader.core.last_index() + 1 + static_cast<Index>(&entry - large.data());
    entry.data = SharedBytes(std::string(400'000, 'x'));
  }
  CHECK(leader.core.submit(leader.now, large).messages.empty());  // its first entry is on the way
  const auto probed =
      Tested::sent<Append>(leader.core.receive(leader.now, 2, AppendResult{term, 21, 5, 5, false}));
  CHECK(probed.prev_index == 5);
  CHECK(probed.entries.empty());
  const auto filled = leader.core.receive(leader.now, 2, AppendResult{term, 0, 5, 5, false});
  CHECK(filled.messages.size() == 1);
  CHECK(Tested::sent<Append>(filled).entries.size() == 18);
  CHECK(leader.core.receive(leader.now, 2, AppendResult{term, 0, 23, 23, false}).messages.size() == 2);
}
