#include "server_group.h"

#include <algorithm>

#include "mk/base/ip.h"
#include "mk/base/log.h"
#include "mk/base/release.h"
#include "mk/base/strings.h"
#include "mk/base/version.h"
#include "mk/doctor/doctor.h"
#include "mk/instance/cluster_copy.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/instance/cluster_settings.h"
#include "mk/membership/membership.h"
#include "mk/pki/jwt.h"
#include "mk/quorum/cross_thread_store.h"
#include "mk/quorum/reset.h"
#include "mk/quorum/witness.h"
#include "mk/snapshots/store_recovery.h"

namespace mk::membership {

namespace {

constexpr Log kLog("node");
constexpr auto kPromoteAgain = std::chrono::milliseconds(500);

bool is_learner(const quorum::Member& member) {
  return member.role == quorum::Member::Role::kLearner;
}

// Logs each of the two conditions when it begins. An election is shorter than one period.
rt::Task<> warn_of_quorum(rt::Clock& clock, const quorum::ReplicatedStore& store) {
  bool had_two = false;
  for (int leaderless = 0;;) {
    co_await clock.sleep_for(std::chrono::seconds(30));
    const auto status = store.status();
    const bool has_two = std::ssize(status.members) - std::ranges::count_if(status.members, is_learner) == 2;
    if (!std::exchange(had_two, has_two) && has_two) kLog.warn(doctor::kTwoServers);
    leaderless = status.leader == 0 && !status.rebuilding ? leaderless + 1 : 0;
    if (leaderless == 2)
      kLog.error("the cluster has no leader; start the other servers", "last_resort",
                 render(doctor::reset_advice(), {}).line());
  }
}

}  // namespace

Result<void> check_quorum_without(const std::vector<apiserver::ServerInfo>& servers, std::uint64_t id) {
  int voters = 0, working = 0;
  bool has_api = false;
  for (const auto& server : servers) {
    if (!server.voter || server.id == id) continue;
    ++voters;
    if (!server.reachable || !server.stores) continue;
    ++working;
    has_api = has_api || !server.witness;
  }
  if (voters == 0)
    return Error(Reason::kForbidden, "the last voter cannot be removed: add another one first");
  if (2 * working > voters && has_api) return ok();
  if (2 * working > voters)
    return Error(Reason::kForbidden,
                 "only a witness would be left, which runs no API: add another server first");
  return Error(Reason::kServiceUnavailable,
               "the cluster would have no quorum without this server; first start or repair the servers that "
               "`mk members` marks, or take them out with `mk node remove`");
}

ServerGroup::ServerGroup(instance::Process& process, instance::ComponentThread& consensus,
                         const instance::Options& options, const instance::ServerFiles& files,
                         std::string host)
    : process_(process),
      consensus_(consensus),
      options_(options),
      files_(files),
      host_(std::move(host)),
      identity_(identity()),
      group_(process.loop.executor()) {}

quorum::Peer ServerGroup::self() const {
  return quorum::Peer{files_.server_id, endpoint_text(host_, options_.peer_port)};
}

quorum::PeerIdentity ServerGroup::identity() const {
  quorum::PeerIdentity out;
  out.id = files_.server_id;
  out.cluster = files_.cluster_id;
  out.address = self().address;
  out.certificate = files_.peer;
  out.ca_pem = files_.peer_ca.trusted();
  return out;
}

Result<void> ServerGroup::use_certificates() {
  Result<void> used;
  consensus_.thread.call([&] {
    identity_ = identity();
    if (links_) used = links_->set_identity(identity_);
  });
  return used;
}

Result<void> ServerGroup::set_host(std::string host) {
  host_ = std::move(host);
  members_changed_.notify_all();
  return use_certificates();
}

Result<void> ServerGroup::listen() {
  Result<void> opened;
  consensus_.thread.call([&] {
    identity_ = identity();
    opened = open_links();
  });
  return opened;
}

Result<void> ServerGroup::open_links() {
  if (links_) return ok();
  auto links = quorum::listen_peers(consensus_.loop(), *process_.clock, *consensus_.random,
                                    options_.bind_address, options_.peer_port, identity_);
  if (!links.ok())
    return std::move(links).error().wrap("open --peer-port " + std::to_string(options_.peer_port));
  links_ = std::move(links).value();
  links_->set_received(received_);
  links_->set_lost(lost_);
  links_->set_peers(peers_);
  start_finder();
  return ok();
}

void ServerGroup::start_finder() {
  if (finder_ || !links_ || consensus_store_ == nullptr) return;
  auto retire = [dir = instance::store_dir(options_)](Error why) {
    end_at_once(quorum::retire_store(*store::make_real_disk(), dir, std::move(why)));
  };
  finder_ = std::make_unique<PeerFinder>(
      PeerFinder::Parts{consensus_.loop(), *process_.clock, options_, identity_, peers_, *consensus_store_,
                        *links_, instance::read_replaced_clusters(options_.paths()), retire});
}

bool ServerGroup::is_member() const {
  const auto members = store_->status().members;
  return std::any_of(members.begin(), members.end(),
                     [this](const auto& member) { return member.peer.id == files_.server_id; });
}

Result<std::unique_ptr<quorum::ReplicatedStore>> ServerGroup::open_store(quorum::Options store,
                                                                         store::Disk& disk,
                                                                         std::function<bool()> in_safe_mode) {
  store.dir = instance::store_dir(options_);
  store.cluster = files_.cluster_id;
  store.id = files_.server_id;
  store.disk_reserve = snapshots::kStoreDiskReserve;
  auto make_worker = [this](const char* name) { return store::make_thread_worker(consensus_.loop(), name); };
  quorum::Doors dependencies{consensus_.loop(),     *process_.clock, *consensus_.random, disk, *this,
                             std::move(make_worker)};
  auto opened = quorum::open_cross_thread_store(process_.loop, consensus_.thread, [&] {
    auto inner = quorum::open_replicated_store(std::move(dependencies), std::move(store));
    if (inner.ok()) monitor_health(**inner, disk, std::move(in_safe_mode));
    return inner;
  });
  if (!opened.ok())
    return std::move(opened).error().wrap("cannot use the data directory " + options_.data_dir);
  (*opened)->set_failed(end_at_once);
  attach(**opened);
  return opened;
}

void ServerGroup::attach(quorum::ReplicatedStore& store) {
  store_ = &store;
  const auto count_voters = [this] {
    has_other_voters_ = std::ranges::count_if(store_->status().members, std::not_fn(is_learner)) > 1;
  };
  count_voters();
  store.set_members_changed([this, count_voters] {
    count_voters();
    members_changed_.notify_all();
    if (changed_) changed_();
  });
  group_.spawn("promote servers that have caught up", promote_learners());
  group_.spawn("warn of the quorum", warn_of_quorum(*process_.clock, store));
  group_.spawn("keep our address known", keep_address_known());
}

void ServerGroup::monitor_health(quorum::ReplicatedStore& store, store::Disk& disk,
                                 std::function<bool()> in_safe_mode) {
  auto changed = [&loop = process_.loop, weak = std::weak_ptr(health_changed_)] {
    loop.post([weak] {
      if (const auto handler = weak.lock(); handler && *handler) (*handler)();
    });
  };
  health_ = std::make_unique<HealthMonitor>(
      HealthMonitor::Parts{consensus_.loop(), *process_.clock, files_.server_id, store, links_, disk,
                           instance::store_dir(options_), std::move(in_safe_mode), changed});
  consensus_store_ = &store;
  start_finder();
  // Former members must be able to ask, also while this is the only server.
  if (!instance::read_replaced_clusters(options_.paths()).ids.empty())
    if (const auto opened = open_links(); !opened.ok())
      kLog.error("cannot listen for former servers", "error", opened.error().message());
}

void ServerGroup::api_started() {
  consensus_.thread.call([this] { health_->api_started(); });
}

Result<void> ServerGroup::check_serving() const {
  if (health_->served()) return ok();
  quorum::Health health;
  consensus_.thread.call([&] {
    health_->announce_changes();  // so that a relapse before the next tick is a change too
    health = health_->of(files_.server_id);
  });
  health.conditions &= ~std::uint32_t{quorum::Health::kStarting};  // the caller is the API
  if (health.serves()) return ok();
  Error error(Reason::kServiceUnavailable,
              "this server cannot serve requests: " + join(health.problems(), "; "));
  error.retry_after_seconds = 1;
  return error;
}

rt::Task<> ServerGroup::stop() {
  *health_changed_ = nullptr;
  co_await group_.stop();
  co_await rt::run_on(consensus_.loop(), [this] { return stop_links(); });
}

rt::Task<> ServerGroup::stop_links() {
  if (health_) co_await health_->stop();
  if (finder_) co_await finder_->stop();
  if (links_) co_await links_->stop();
}

void ServerGroup::set_received(Received received) {
  received_ = nullptr;
  if (received) {
    received_ = [this, to_store = std::move(received)](quorum::ServerId from, SharedBytes frame) {
      if (!health_ || health_->receive(from, frame.view()) == quorum::ClusterHealth::Frame::kOther)
        to_store(from, std::move(frame));
    };
  }
  if (links_) links_->set_received(received_);
}

void ServerGroup::set_lost(Lost lost) {
  lost_ = std::move(lost);
  if (links_) links_->set_lost(lost_);
}

void ServerGroup::set_peers(std::vector<quorum::Peer> peers) {
  peers_ = std::move(peers);
  if (health_) health_->members_changed();
  if (finder_) finder_->members_changed();
  const bool others =
      std::any_of(peers_.begin(), peers_.end(), [this](const auto& peer) { return peer.id != identity_.id; });
  if (others && !links_) {
    const auto opened = open_links();
    if (!opened.ok()) kLog.error("cannot listen for the other servers", "error", opened.error().message());
    return;
  }
  if (links_) links_->set_peers(peers_);
}

void ServerGroup::send(quorum::ServerId to, SharedBytes frame) {
  if (links_) links_->send(to, std::move(frame));
}

std::size_t ServerGroup::queued(quorum::ServerId to) const {
  return links_ ? links_->queued(to) : 0;
}

// Who asks will speak to us over the links, so they are open before it knows how.
Result<std::string> ServerGroup::secrets() {
  if (options_.is_copy) return Error(Reason::kForbidden, instance::describe_copy(options_.paths()).what);
  MK_TRY(listen());
  return instance::share_secrets(files_, options_);
}

// The servers of a cluster have their APIs on the same port.
std::string ServerGroup::api_address(const quorum::Peer& peer) const {
  return endpoint_text(host_of(peer.address), options_.https_listen_port);
}

std::vector<std::string> ServerGroup::other_flags(std::uint64_t id, std::uint64_t leader) const {
  const auto own = flags_.find(id), wanted = flags_.find(leader);
  if (own == flags_.end() || wanted == flags_.end()) return {};
  return instance::other_settings(own->second, wanted->second);
}

std::vector<apiserver::ServerInfo> ServerGroup::list() const {
  std::vector<apiserver::ServerInfo> out;
  if (store_ == nullptr) return out;
  const auto status = store_->status();
  for (const auto& member : status.members) {
    apiserver::ServerInfo server;
    server.id = member.peer.id;
    server.peer_address = member.peer.address;
    server.witness = quorum::is_witness(server.id);
    if (!server.witness) server.api_address = api_address(member.peer);
    server.voter = !is_learner(member);
    server.leader = member.peer.id == status.leader;
    server.self = server.id == files_.server_id;
    quorum::Health health;
    consensus_.thread.call([&] {
      server.reachable = server.self || (links_ && links_->connected(server.id));
      health = health_->of(server.id);
    });
    server.serves = health.serves();
    server.stores = health.stores();
    server.problems = health.problems();
    server.differs =
        std::find(status.differing.begin(), status.differing.end(), server.id) != status.differing.end();
    server.other_flags = other_flags(server.id, status.leader);
    out.push_back(std::move(server));
  }
  return out;
}

std::optional<apiserver::ServerInfo> ServerGroup::find(std::uint64_t id) const {
  for (auto& server : list())
    if (server.id == id) return std::move(server);
  return std::nullopt;
}

// A second voter at one address would raise the quorum without adding a machine. The first may only be
// switched off, so the operator decides about it. An unreachable learner is the remainder of an interrupted
// join.
rt::Task<Result<void>> ServerGroup::add(apiserver::ServerInfo server) {
  if (server.version.empty() || skips_release(server.version, kVersion))
    co_return skipped_release_error("the joining machine", server.version, kVersion);
  const auto members = list();
  for (const auto& other : members) {
    if (other.peer_address != server.peer_address || find(server.id)) continue;
    if (other.voter || other.reachable)
      co_return Error(Reason::kConflict,
                      "another server has the address " + other.peer_address +
                          "; if this machine rejoins in its place, run `mk members remove " +
                          std::to_string(other.id) + "`");
    MK_CO_TRY(co_await store_->remove(other.id));
  }
  if (quorum::is_witness(server.id) && !find(server.id)) MK_CO_TRY(co_await admit_witness());
  quorum::Peer peer{server.id, server.peer_address};
  co_return co_await store_->add(std::move(peer));
}

std::vector<ServerVersion> ServerGroup::server_versions() const {
  std::vector<ServerVersion> out;
  consensus_.thread.call([&] {
    if (!links_) return;
    for (const quorum::Peer& peer : links_->connected_peers())
      if (!quorum::is_witness(peer.id)) out.push_back({peer.address, links_->version_of(peer.id)});
  });
  return out;
}

rt::Task<Result<void>> ServerGroup::admit_witness() {
  for (const auto& server : list()) {
    if (server.voter && !server.reachable)
      co_return Error(Reason::kConflict, "a witness joins when all servers are reachable, which the one at " +
                                             server.peer_address + " is not");
  }
  co_return co_await prepare_witness_();
}

rt::Task<Result<void>> ServerGroup::remove(std::uint64_t id) {
  // The link to a server that has just started takes a moment.
  for (int left = 10; find(id); --left) {
    auto safe = check_quorum_without(list(), id);
    if (safe.ok()) break;
    if (left == 0 || safe.error().is(Reason::kForbidden)) co_return safe;
    co_await process_.clock->sleep_for(kPromoteAgain);
  }
  co_return co_await store_->remove(id);
}

rt::Task<Result<void>> ServerGroup::lead(std::uint64_t id) {
  if (quorum::is_witness(id)) co_return Error(Reason::kInvalid, "a witness cannot be made the leader");
  co_return co_await store_->transfer_leadership(id);
}

// By whoever leads, so that it goes on after a change of leader.
rt::Task<> ServerGroup::promote_learners() {
  for (;;) {
    const auto status = store_->status();
    const auto learner = std::find_if(status.members.begin(), status.members.end(), is_learner);
    if (!status.leading || learner == status.members.end()) {
      co_await members_changed_.wait();
      continue;
    }
    std::uint64_t id = learner->peer.id;
    for (const auto& server : list())
      if (!server.voter && server.reachable) id = server.id;  // a dead learner must not hold up the others
    const auto promoted = co_await store_->promote(id);
    if (promoted.ok()) kLog.info("a server has caught up and is a voter now", "id", id);
    if (!promoted.ok()) co_await process_.clock->sleep_for(kPromoteAgain);
  }
}

// This machine may have got another address since it was here last.
rt::Task<> ServerGroup::keep_address_known() {
  for (;;) {
    const auto status = store_->status();
    const auto moved = [this](const quorum::Member& member) {
      return member.peer.id == files_.server_id && member.peer.address != self().address;
    };
    if (std::none_of(status.members.begin(), status.members.end(), moved)) {
      co_await members_changed_.wait();
      continue;
    }
    quorum::Peer here = self();
    const auto told = co_await store_->add(std::move(here));
    if (told.ok()) kLog.info("published this server's new address", "address", self().address);
    if (!told.ok()) co_await process_.clock->sleep_for(kPromoteAgain);
  }
}

}  // namespace mk::membership
