#include "peer_finder.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "mk/base/advice.h"
#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/ip.h"
#include "mk/base/log.h"
#include "mk/base/removal.h"
#include "mk/base/strings.h"
#include "mk/instance/health_notes.h"
#include "mk/net/client.h"
#include "mk/quorum/state_transfer.h"
#include "mk/quorum/witness.h"
#include "mk/rt/all.h"

namespace mk::membership {
namespace {

constexpr Log kLog("node");
constexpr auto kSearchPeriod = std::chrono::seconds(2), kFormerMembersPeriod = std::chrono::seconds(10);

constexpr auto kFetchPeriod = std::chrono::seconds(30), kFetchLimit = std::chrono::seconds(1800);

// The host of --join, with each port that a server of this cluster uses for its peers.
std::set<std::string> join_addresses(const instance::Options& options,
                                     const std::vector<quorum::Peer>& members) {
  const auto url = net::parse_url(options.join);
  if (!url.ok()) return {};
  std::set<std::string> out{endpoint_text(url->host, options.peer_port)};
  for (const auto& member : members)
    if (const auto port = parse_int(std::string_view(member.address).substr(member.address.rfind(':') + 1)))
      out.insert(endpoint_text(url->host, *port));
  return out;
}

Error replaced_by(const std::string& address) {
  return Error(Reason::kForbidden,
               fmt::format("this server {} by a reset or a restore, as the server at {} reports. {}",
                           kRemovedFromCluster, host_of(address), advice::rejoin()));
}

}  // namespace

PeerFinder::PeerFinder(Parts parts) : parts_(std::move(parts)), tasks_(parts_.loop.executor()) {
  parts_.links.set_status([this] { return own_status(); });
  if (quorum::is_witness(parts_.identity.id))
    parts_.links.set_state([this](net::Exchange& exchange) {
      return quorum::send_state(parts_.loop, parts_.store, parts_.options.paths().store(),
                                parts_.identity.cluster, exchange);
    });
  tasks_.spawn("search for servers", search());
  if (!parts_.replaced.members.empty()) tasks_.spawn("watch former members", watch_former_members());
}

quorum::PeerStatus PeerFinder::own_status() const {
  const quorum::Status store = parts_.store.status();
  quorum::PeerStatus out;
  out.self = {parts_.identity.id, parts_.identity.address};
  out.cluster = parts_.identity.cluster;
  out.replaced = parts_.replaced.ids;
  out.last_term = store.last_term;
  out.last_index = store.last_index;
  out.intact = !store.rebuilding && !store.lacks_state;
  out.has_leader = store.leader != 0;
  out.connected = parts_.links.connected_peers();
  return out;
}

rt::Task<> PeerFinder::search() {
  for (bool was_leaderless = false;;) {
    answers_.clear();
    co_await rt::all(questions());
    const bool leaderless = parts_.store.status().leader == 0;
    const bool stays_leaderless = std::exchange(was_leaderless, leaderless) && leaderless;
    note_reset_source(stays_leaderless);
    if (stays_leaderless) co_await fetch_witness_state();
    if (!leaderless && std::exchange(may_have_witness_state_, false))
      (void)remove_tree(parts_.options.paths().witness_state());
    if (!quorum::is_witness(parts_.identity.id)) witness_releases_.check(parts_.links);
    while (parts_.members.size() < 2) co_await members_changed_.wait();
    co_await parts_.clock.sleep_for(kSearchPeriod);
  }
}

// There are none while the cluster has a leader and all members are connected.
std::vector<rt::Task<>> PeerFinder::questions() {
  const bool leaderless = parts_.store.status().leader == 0;
  std::vector<rt::Task<>> out;
  std::set<std::string> asked{parts_.identity.address};
  bool misses_one = false;
  for (const auto& member : parts_.members) {
    if (member.id == parts_.identity.id) continue;
    const bool missing = !parts_.links.connected(member.id);
    misses_one = misses_one || missing;
    if ((missing || leaderless) && asked.insert(member.address).second)
      out.push_back(ask(member.address, Source::kMember));
  }
  if (!misses_one) return out;
  for (const auto& address : join_addresses(parts_.options, parts_.members))
    if (asked.insert(address).second) out.push_back(ask(address, Source::kJoin));
  return out;
}

// Only the server at a member's address can retire this one. A snapshot that is restored elsewhere for a test
// also replaces this cluster's id, and must not stop the real cluster.
rt::Task<> PeerFinder::ask(std::string address, Source source) {
  const auto witness = std::ranges::find_if(parts_.members, [&address](const quorum::Peer& each) {
    return each.address == address && quorum::is_witness(each.id);
  });
  // Any full server may answer at an address, but a witness only under its own name.
  const quorum::Peer anyone{witness == parts_.members.end() ? 0 : witness->id, address};
  auto status = co_await quorum::ask_peer(parts_.loop, parts_.clock, parts_.identity, anyone);
  if (!status.ok() && anyone.id != 0)
    status = co_await quorum::ask_peer(parts_.loop, parts_.clock, parts_.identity, quorum::Peer{0, address});
  if (!status.ok()) co_return;
  if (source == Source::kMember && !quorum::is_witness(status->self.id) &&
      status->replaces(parts_.identity.cluster))
    parts_.retire(replaced_by(address));
  if (status->cluster != parts_.identity.cluster) co_return;
  parts_.links.try_address(status->self);
  for (const auto& peer : status->connected) parts_.links.try_address(peer);
  answers_.push_back(std::move(*status));
}

void PeerFinder::note_reset_source(bool leaderless) {
  const quorum::PeerStatus own = own_status();
  const auto* best =
      leaderless && !quorum::is_witness(own.self.id) ? quorum::better_reset_source(own, answers_) : nullptr;
  if (best == nullptr) return problems_.resolve("reset");
  problems_.report("reset",
                   {"", "BetterResetSource",
                    fmt::format("a reset here could lose writes: the server at {} has {} log up to entry {}, "
                                "and this one {} log up to entry {}",
                                host_of(best->self.address), best->intact ? "an intact" : "a damaged",
                                best->last_index, own.intact ? "an intact" : "a damaged", own.last_index),
                    Advice::next_step(AdviceStep::on_machine("mk doctor")).on("that server")});
}

// Only a reset uses the file, so fetching it decides nothing.
rt::Task<> PeerFinder::fetch_witness_state() {
  const auto is_intact = [](bool witness) {
    return [witness](const quorum::PeerStatus& each) {
      return each.intact && quorum::is_witness(each.self.id) == witness;
    };
  };
  const auto found = std::ranges::find_if(answers_, is_intact(true));
  if (own_status().intact || quorum::is_witness(parts_.identity.id) || found == answers_.end() ||
      std::ranges::any_of(answers_, is_intact(false)) || parts_.clock.mono() < next_fetch_)
    co_return;
  const quorum::PeerStatus& witness = *found;
  if (may_have_witness_state_ && fetched_index_ == witness.last_index) co_return;
  next_fetch_ = parts_.clock.mono() + kFetchPeriod;
  const auto fetched =
      co_await rt::with_timeout(parts_.clock, kFetchLimit,
                                quorum::fetch_state(parts_.loop, parts_.clock, parts_.identity, witness.self,
                                                    parts_.options.paths().witness_state()));
  if (!fetched || !fetched->ok()) {
    kLog.warn("cannot fetch the witness's store, will retry", "error",
              fetched ? fetched->error().message() : "timed out");
    co_return;
  }
  may_have_witness_state_ = true;
  fetched_index_ = witness.last_index;
  kLog.warn(
      "only the witness answers with an intact store, of which this server now has a copy; see `mk doctor`");
}

rt::Task<> PeerFinder::watch_former_members() {
  for (std::string reported;;) {
    std::vector<std::string> running;
    std::vector<rt::Task<>> asking;
    for (const auto& former : parts_.replaced.members) {
      const auto has_its_address = [&former](const auto& member) { return member.address == former.address; };
      if (std::ranges::none_of(parts_.members, has_its_address))
        asking.push_back(ask_former_member(former, running));
    }
    co_await rt::all(std::move(asking));
    std::ranges::sort(running);
    if (const std::string hosts = join(running, ", "); std::exchange(reported, hosts) != hosts) {
      if (!hosts.empty()) kLog.warn("servers from before a reset or a restore still run", "addresses", hosts);
      instance::set_health_note(instance::HealthNote::kFormerMembers, hosts);
    }
    co_await parts_.clock.sleep_for(kFormerMembersPeriod);
  }
}

rt::Task<> PeerFinder::ask_former_member(quorum::Peer member, std::vector<std::string>& running) {
  const auto status = co_await quorum::ask_peer(parts_.loop, parts_.clock, parts_.identity, member);
  if (status.ok() ? status->cluster != parts_.identity.cluster : status.error().is(Reason::kNotFound))
    running.push_back(host_of(member.address));
}

}  // namespace mk::membership
