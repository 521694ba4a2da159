#include <algorithm>
#include <optional>

#include "mk/quorum/health.h"
#include "mk/quorum/witness.h"
#include "raft/members.h"
#include "raft/raft.h"
#include "raft/wire.h"

namespace mk::quorum {
namespace {

constexpr int ticks_in(int seconds) {
  return static_cast<int>(std::chrono::seconds(seconds) / ClusterHealth::kTick);
}

constexpr int kSilentTicks = ticks_in(3), kDisconnectedTicks = ticks_in(1);
constexpr int kLeaderlessTicks = ticks_in(4);
constexpr int kStalledTicks = ticks_in(10);  // a slow disk is not a stalled one
constexpr int kLogFullTicks = ticks_in(1);
constexpr int kRepeatTicks = ticks_in(1), kExpiryTicks = ticks_in(5);
// The first is longer than the report of a server that has just connected takes.
constexpr int kSuccessorTicks = ticks_in(1), kHandOverPauseTicks = ticks_in(10);
constexpr int kTicksMax = ticks_in(60);
// A server becomes slow after three slow seconds, or if more than one tick in five is slow for longer.
constexpr int kSlowTickWeight = 4, kSlowFrom = kSlowTickWeight * ticks_in(3);
constexpr auto kLateTick = std::chrono::milliseconds(100);

constexpr std::uint32_t kObserved = Health::kSilent | Health::kStalled;  // by the leader

int count_while(bool holds, int ticks) {
  return holds ? std::min(ticks + 1, kTicksMax) : 0;
}

// Leadership moves only to a lower value, so it cannot go round in circles.
int handicap(Health health) {
  if (health.has(Health::kLogFull)) return 5;
  if (health.has(Health::kDiskLow)) return 4;
  if (health.has(Health::kDamaged)) return 3;
  if (health.has(Health::kSafeMode)) return 2;
  return health.has(Health::kSlow) ? 1 : 0;
}

SharedBytes encode_report(const std::map<ServerId, std::uint32_t>& report) {
  std::string out;
  put_number(out, static_cast<std::uint64_t>(Channel::kHealth));
  put_number(out, report.size());
  for (const auto& [id, conditions] : report) {
    put_number(out, id);
    put_number(out, conditions);
  }
  return SharedBytes(std::move(out));
}

// Later releases may append fields.
std::optional<std::map<ServerId, std::uint32_t>> decode_report(std::string_view body) {
  WireReader in(body);
  std::map<ServerId, std::uint32_t> out;
  const std::uint64_t count = in.number();
  if (count > kMembersMax) return std::nullopt;
  for (std::uint64_t each = 0; each < count; ++each) {
    const ServerId id = in.number();
    out[id] = static_cast<std::uint32_t>(in.number());
  }
  if (!in.good()) return std::nullopt;
  return out;
}

}  // namespace

std::vector<std::string> Health::problems() const {
  std::vector<std::string> out;
  if (has(kSilent)) out.emplace_back("it does not answer the other servers");
  if (has(kNoLeader)) out.emplace_back("it has no contact with a leader");
  if (has(kLogFull)) {
    out.emplace_back("its disk is full, so it stores no writes");
  } else {
    if (has(kStalled)) out.emplace_back("it does not store the leader's writes");
    if (has(kDiskLow)) out.emplace_back("its disk is almost full");
  }
  if (has(kRebuilding)) out.emplace_back("it is rebuilding its store from the other servers");
  if (has(kDamaged))
    out.emplace_back(
        "its state is damaged; it exits for a repair once the other servers have a quorum without it");
  if (has(kSlow))
    out.emplace_back(
        "it is slow: its disk lags behind the other servers', or it gets too little processor time");
  if (has(kStarting)) out.emplace_back("its API has not started yet");
  if (has(kSafeMode)) out.emplace_back("it runs in safe mode");
  return out;
}

ClusterHealth::Frame ClusterHealth::receive(ServerId from, std::string_view frame) {
  Peer& peer = peers_[from];
  const bool returns = std::exchange(peer.quiet, 0) >= kDisconnectedTicks;
  const bool is_report = !frame.empty() && static_cast<Channel>(frame.front()) == Channel::kHealth;
  if (auto report = is_report ? decode_report(frame.substr(1)) : std::nullopt) {
    peer.report = std::move(*report);
    peer.report_age = 0;
  }
  if (returns) publish();
  return is_report ? Frame::kReport : Frame::kOther;
}

void ClusterHealth::tick(rt::Duration late) {
  const Status status = environment_.status();
  const Figures figures = environment_.figures();
  age_peers(status);
  note_progress(figures);
  note_speed(status, figures, late);
  leaderless_ = count_while(lacks_leader(status), leaderless_);
  log_full_ = count_while(figures.log_full, log_full_);
  damaged_ = figures.state_damaged;
  const ServerId best = best_successor(status);
  successor_age_ =
      successor_age_ < 0 ? successor_age_ + 1 : count_while(best != 0 && best == successor_, successor_age_);
  successor_ = best;
  publish();
}

void ClusterHealth::age_peers(const Status& status) {
  for (const Member& member : status.members)
    if (member.peer.id != self_ && !peers_.contains(member.peer.id))
      peers_[member.peer.id].quiet = kDisconnectedTicks;
  for (auto& [id, peer] : peers_) {
    peer.sent_age = count_while(true, peer.sent_age);
    peer.report_age = count_while(true, peer.report_age);
    if (peer.report_age > kExpiryTicks) peer.report.clear();
  }
  for (auto& [id, peer] : peers_) {
    // Followers exchange no heartbeats, so one relies on the leader's opinion of another.
    const bool heartbeats = status.leader == self_ || status.leader == id;
    const bool missing = !environment_.connected(id) || (reported(status.leader, id) & Health::kSilent) != 0;
    if (heartbeats || missing || status.leader != 0)
      peer.quiet = count_while(heartbeats || missing, peer.quiet);
  }
  std::erase_if(peers_, [&status](const auto& each) {
    return each.second.quiet == kTicksMax && find_member(status.members, each.first) == nullptr;
  });
}

void ClusterHealth::note_progress(const Figures& figures) {
  for (auto& [id, peer] : peers_) {
    const auto lag = std::ranges::find(figures.lags, id, &Figures::Lag::server);
    const bool behind = lag != figures.lags.end() && lag->entries > 0;
    peer.stalled = count_while(behind && lag->stored == peer.stored && !is_silent(id), peer.stalled);
    if (behind) peer.stored = lag->stored;
  }
}

// An entry that was committed a tick ago and is not stored here was stored much sooner by a quorum of others.
void ClusterHealth::note_speed(const Status& status, const Figures& figures, rt::Duration late) {
  const bool is_slow = figures.stored < std::exchange(committed_, status.committed) || late >= kLateTick;
  slowness_ = std::clamp(slowness_ + (is_slow ? kSlowTickWeight : -1), 0, kTicksMax);
  slow_ = slowness_ >= (slow_ ? 1 : kSlowFrom);
}

void ClusterHealth::publish() {
  const Status status = environment_.status();
  Report report;
  if (const auto own = conditions_of(self_, status); own != 0) report[self_] = own;
  for (const Member& member : status.members) {
    const ServerId id = member.peer.id;
    if (status.leader != self_ || id == self_) continue;
    if (const auto conditions = conditions_of(id, status); conditions != 0) report[id] = conditions;
  }
  for (auto& [id, peer] : peers_) {
    if (!environment_.connected(id)) {
      peer.sent_age = kRepeatTicks;
    } else if (report != peer.sent || (!report.empty() && peer.sent_age >= kRepeatTicks)) {
      environment_.send(id, encode_report(report));
      peer.sent = report;
      peer.sent_age = 0;
    }
  }
}

bool ClusterHealth::alone() const {
  return is_alone(environment_.status());
}

bool ClusterHealth::is_alone(const Status& status) const {
  return status.members.size() == 1 && status.members.front().peer.id == self_ && !status.rebuilding;
}

Health ClusterHealth::of(ServerId id) const {
  const Status status = environment_.status();
  return Health{conditions_of(id, status), id == status.leader, is_witness(id)};
}

std::uint32_t ClusterHealth::conditions_of(ServerId id, const Status& status) const {
  if (id == self_) return is_alone(status) ? 0 : own_conditions(status);
  // A server's own word is newer than the leader's copy of it.
  const std::uint32_t relayed = reported(status.leader, id);
  std::uint32_t out = environment_.connected(id) ? reported(id, id) : reported(id, id) | relayed;
  out = (out & ~kObserved) | (relayed & kObserved);
  if (is_silent(id)) out |= Health::kSilent;
  const auto peer = peers_.find(id);
  if (peer != peers_.end() && peer->second.stalled >= kStalledTicks) out |= Health::kStalled;
  return out;
}

// A condition begins after some ticks, and ends as soon as its cause does.
std::uint32_t ClusterHealth::own_conditions(const Status& status) const {
  std::uint32_t out = environment_.local_conditions() | (reported(status.leader, self_) & Health::kStalled);
  if (leaderless_ >= kLeaderlessTicks && lacks_leader(status)) out |= Health::kNoLeader;
  if (log_full_ >= kLogFullTicks && environment_.figures().log_full) out |= Health::kLogFull;
  if (damaged_) out |= Health::kDamaged;
  if (slow_) out |= Health::kSlow;
  if (status.rebuilding || status.lacks_state) out |= Health::kRebuilding;
  return out;
}

std::uint32_t ClusterHealth::reported(ServerId by, ServerId about) const {
  const auto peer = peers_.find(by);
  if (peer == peers_.end()) return 0;
  const auto found = peer->second.report.find(about);
  return found == peer->second.report.end() ? 0 : found->second;
}

bool ClusterHealth::is_silent(ServerId id) const {
  const auto peer = peers_.find(id);
  const int quiet = peer == peers_.end() ? kDisconnectedTicks : peer->second.quiet;
  return quiet >= (environment_.connected(id) ? kSilentTicks : kDisconnectedTicks);
}

// To hear the leader is not enough: it must hear this server too.
bool ClusterHealth::lacks_leader(const Status& status) const {
  if (status.leader == self_) return false;
  return status.leader == 0 || !environment_.connected(status.leader) || is_silent(status.leader) ||
         (reported(status.leader, self_) & Health::kSilent) != 0;
}

ServerId ClusterHealth::best_successor(const Status& status) const {
  if (!status.leading || is_witness(self_)) return 0;  // a witness hands over by itself
  ServerId best = 0;
  int lowest = handicap({conditions_of(self_, status)});
  for (const Member& member : status.members) {
    if (lowest == 0 || member.peer.id == self_ || member.role != Member::Role::kVoter) continue;
    const Health health{conditions_of(member.peer.id, status), false, is_witness(member.peer.id)};
    if (!health.serves() || !health.stores() || handicap(health) >= lowest) continue;
    best = member.peer.id;
    lowest = handicap(health);
  }
  return best;
}

bool ClusterHealth::should_restart() const {
  if (!damaged_) return false;
  const Status status = environment_.status();
  const auto stores = [&](ServerId id) { return id != self_ && Health{conditions_of(id, status)}.stores(); };
  return status.leader != 0 && status.leader != self_ && environment_.connected(status.leader) &&
         (conditions_of(status.leader, status) & Health::kDamaged) == 0 && majority(status.members, stores);
}

// A transfer holds up writes, so one that fails is not repeated at once.
ServerId ClusterHealth::take_successor() {
  if (successor_age_ < kSuccessorTicks) return 0;
  successor_age_ = -kHandOverPauseTicks;
  return successor_;
}

}  // namespace mk::quorum
