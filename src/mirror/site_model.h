#pragma once

#include <fmt/core.h>

#include <deque>
#include <functional>
#include <random>
#include <set>
#include <stdexcept>
#include <vector>

#include "drbd_model.h"

// For tests: two nodes that follow decide(), their devices, the store and the faults of a site. Every
// observation, write and command happens at a moment of its own, and a fault can fall between any two.
namespace mk::mirror::model {

struct Violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

using Decide = std::function<Step(const Assignment&, const Observation&)>;

// "Primary frozen UpToDate Connecting", or "Secondary Inconsistent Connected Primary UpToDate".
inline std::string state_text(const Device& device) {
  constexpr std::array kDisks{"Diskless", "Inconsistent", "Outdated", "Consistent", "UpToDate"};
  constexpr std::array kConnections{"StandAlone", "Connecting", "Connected"};
  const auto role = [](bool is_primary) { return is_primary ? "Primary" : "Secondary"; };
  std::string out = fmt::format("{}{} {} {}", role(device.is_primary), device.is_frozen ? " frozen" : "",
                                kDisks.at(static_cast<std::size_t>(device.disk)),
                                kConnections.at(static_cast<std::size_t>(device.connection)));
  if (device.is_connected())
    out += fmt::format(" {} {}", role(device.is_peer_primary),
                       kDisks.at(static_cast<std::size_t>(device.peer_disk)));
  return out;
}

class Site {
 public:
  Site(std::uint64_t seed, Decide decide) : random_(seed), decide_(std::move(decide)) {
    record_.slot = 1;
    record_.copies = {{{"a", "0", api::mirror::State::kCurrent}, {"b", "1"}}};
    versions_.push_back(record_);
  }

  // v1.37.3+mk.3 lacks these three.
  bool writes_through = true, knows_lineage = true, keeps_history = true;
  // A secondary that loses its connection takes seconds to close it, or deadlocks.
  enum class Closing { kAtOnce, kSlowly, kNever };
  Closing closing = Closing::kAtOnce;
  bool keeps_states = false;
  std::set<std::string> states;  // that a node has observed

  std::string log() const {
    std::string out;
    for (const auto& [text, version] : log_)
      out += text + (version ? api::mirror::to_text(versions_.at(*version)) : "") + "\n";
    return out;
  }

  void run(int seconds) {
    for (int tick = 0; tick < seconds * kTicksPerSecond; ++tick) {
      now_ += std::chrono::milliseconds(1000 / kTicksPerSecond);
      for (int event = 0; event < 4; ++event) act(nodes_.at(below(2)));
      for (std::size_t i = requests_.size(); i-- > 0;)
        if (chance(requests_[i].is_late ? 100 : 2)) apply_request(i);
    }
  }

  void add_fault() {
    Node &node = nodes_.at(below(2)), &peer = peer_of(node);
    const std::size_t kind = below(16);
    note(node, fmt::format("fault {}", kind));
    if (kind <= 1) cut_power(node);
    if (kind == 1) cut_power(peer);
    if (kind == 2 || kind == 3) node.hears_peer = false;
    if (kind == 3 || kind == 4) node.reaches_store = false;
    if (kind == 5) node.is_paused = true;
    if (kind == 6) kill_mk(node);
    if (kind == 7 && node.end.has_disk()) node.end.lose_disk();
    if (kind == 8) pod_at_ = 1 - pod_at_;
    if (kind == 9) node.reaches_store = peer.reaches_store = false;
    if (kind == 10) node.is_watching = false;
    if (kind == 12 || kind == 13) shut_down(node);
    if (kind == 13) shut_down(peer);
    if (kind == 14) {
      node.hears_peer = node.has_resynchronized = false;
      node.is_cut_after_resync = true;
    }
    if (kind == 15) request_fence(index_of(node));
    if (kind == 11 && chance(4) && is_healthy()) {
      cut_power(node);
      node.end.files.reset();
    }
  }

  void heal(std::size_t index) {
    Node& node = nodes_.at(index);
    note(node, "heals");
    node.is_on = node.is_running = node.hears_peer = node.reaches_store = node.is_watching = true;
    node.is_paused = node.is_to_be_fenced = false;
  }

  // The request is safe whatever the state of that node is.
  void request_fence(std::size_t index) { nodes_.at(index).is_to_be_fenced = true; }

  // `mk volume recover`, if the only obstacle is a copy whose disk is gone. Returns whether it was. The
  // owner also settles a difference.
  bool recover() {
    if (record_.differs() && comparison_.damaged < 0) comparison_.damaged = 1;
    const auto lost = std::ranges::find_if(record_.copies, [](const api::mirror::Copy& copy) {
      return copy.is_needed() && copy.report.disk == api::mirror::Disk::kMissing;
    });
    if (lost == record_.copies.end()) return false;
    const std::size_t index = lost == record_.copies.begin() ? 0 : 1;
    const api::mirror::Copy empty{lost->node, lost->id};
    const auto alone = api::mirror::recovered(record_, record_.copies.at(1 - index).node);
    if (!alone.ok()) return false;
    record_ = *alone;
    record_.copies.at(index) = empty;
    versions_.push_back(record_);
    acknowledged_ &= nodes_.at(1 - index).end.files.value().data;
    return true;
  }

  // The store goes back to an earlier version. A node notices that only when it reads the record again.
  void reset_store(std::size_t version) {
    if (knows_lineage) lineage_ = versions_.size();
    record_ = knows_lineage ? api::mirror::after_reset(versions_.at(version)) : versions_.at(version);
    versions_.push_back(record_);
    note(nodes_[0], "reset to ", versions_.size() - 1);
  }

  // Each node runs until it has noticed a connection that its peer has ended.
  void expire_connections() {
    for (Node& node : nodes_) node.is_paused = false;
    const auto session = [](const Node& node) { return node.end.kernel ? node.end.kernel->session : 0; };
    while (session(nodes_[0]) != session(nodes_[1])) run(1);
  }

  void cut_power(std::size_t index) { cut_power(nodes_.at(index)); }
  void shut_down(std::size_t index) { shut_down(nodes_.at(index)); }
  std::optional<Files>& files(std::size_t index) { return nodes_.at(index).end.files; }

  void stop_mk(std::size_t index) { kill_mk(nodes_.at(index)); }
  // The files of an attached copy are deleted, and end with its device.
  void delete_files(std::size_t index) { nodes_.at(index).is_displaced = true; }
  bool has_deleted_files(std::size_t index) const { return nodes_.at(index).is_displaced; }
  void move_pod(std::size_t index) { pod_at_ = index; }

  // The system fails with the disk, and DRBD stays connected.
  void lose_only_disk(std::size_t index) {
    kill_mk(nodes_.at(index));
    nodes_.at(index).end.lose_disk();
  }

  // A comparison has found that this copy lacks a block, which no pod reads.
  void damage(std::size_t index, bool is_decided = true) {
    files(1 - index).value().data.set(next_row_);
    for (Node& node : nodes_) node.end.files.value().bitmap.set(next_row_);
    ++next_row_;
    comparison_ = {.result = api::mirror::Verdict::kDifferent,
                   .damaged = is_decided ? static_cast<int>(index) : -1};
  }

  const Record& record() const { return record_; }
  std::size_t acknowledged() const { return acknowledged_.count(); }
  std::size_t writes_to_store() const { return versions_.size(); }
  void lose_quorum() { nodes_[0].reaches_store = nodes_[1].reaches_store = false; }

  bool is_healthy() const {
    return std::ranges::all_of(record_.copies, &api::mirror::Copy::is_current) &&
           std::ranges::all_of(
               nodes_, [](const Node& node) { return node.end.kernel && node.end.status().is_mirrored(); }) &&
           nodes_[0].end.kernel->session == nodes_[1].end.kernel->session && nodes_.at(pod_at_).has_user;
  }

 private:
  static constexpr int kTicksPerSecond = 4;
  using Command = std::function<bool()>;

  struct Node {
    End end;
    bool is_on = true, is_paused = false, hears_peer = true, reaches_store = true;
    bool is_verified = false, is_mounted = false, has_user = false;
    bool is_cut_after_resync = false, has_resynchronized = false, is_displaced = false,
         is_to_be_fenced = false;
    Rows rows_when_remembered;
    rt::MonoTime remembered_at;
    std::size_t verified_in = 0;  // a lineage
    // The rest is the memory of mk.
    bool is_running = true, is_watching = true;
    std::optional<std::size_t> version;
    Stopwatch stopwatch;
    std::deque<Command> commands;
    std::uint64_t awaited = 0;  // the request whose answer the commands wait for
    rt::MonoTime deadline, retry_at;
  };

  struct Request {
    std::uint64_t number;
    std::size_t node, version;
    Record record;
    bool is_late;
  };

  std::size_t below(std::size_t bound) { return random_() % bound; }
  bool chance(std::size_t one_in) { return below(one_in) == 0; }
  std::size_t index_of(const Node& node) const { return &node == nodes_.data() ? 0 : 1; }
  Node& peer_of(const Node& node) { return nodes_.at(1 - index_of(node)); }
  std::size_t lineage_of(const Node& node) const { return node.version >= lineage_ ? lineage_ : 0; }
  static bool is_awake(const Node& node) { return node.is_on && !node.is_paused; }

  void note(const Node& node, const std::string& text, std::optional<std::size_t> version = {}) {
    if (log_.size() > 150) log_.pop_front();
    log_.emplace_back(fmt::format("{} {}: {}", now_.time_since_epoch() / std::chrono::seconds(1),
                                  record_.copies.at(index_of(node)).node, text),
                      version);
  }

  static void kill_mk(Node& node) {
    node.is_running = false;
    node.version.reset();
    node.stopwatch = {};
    node.commands.clear();
    node.awaited = 0;
  }

  static void cut_power(Node& node) {
    kill_mk(node);
    node.end.kernel.reset();
    if (node.end.files) node.end.files->data &= ~std::exchange(node.end.files->cached, {});
    node.is_on = node.is_paused = node.is_verified = node.is_mounted = node.has_user = false;
  }

  static void note_clean_stop(End& end) {
    if (end.device().is_primary && end.device().disk == DiskState::kUpToDate)
      end.files.value().remembered.has_stopped_whole = true;
  }

  // As in shutdown.cc. A write that is still pending freezes.
  void shut_down(Node& node) {
    if (node.end.has_disk()) {
      node.has_user = false;
      node.end.files.value().cached.reset();
      note_clean_stop(node.end);
      if (!node.end.device().is_frozen && node.end.kernel->pending.none())
        node.end.device().is_primary = false;
      node.end.store_flags();
    }
    cut_power(node);
  }

  void act(Node& node) {
    if (!is_awake(node)) return;
    if (node.is_cut_after_resync && node.has_resynchronized && chance(8)) {
      node.is_cut_after_resync = false;
      cut_power(node);
      node.is_on = node.is_running = true;
    }
    if (node.end.kernel) {
      replicate(node);
      write_row(node);
    }
    if (!node.is_running || chance(3)) return;
    if (node.reaches_store && node.is_watching && chance(2)) node.version = versions_.size() - 1;
    follow_pod(node);
    if (node.awaited != 0 && now_ > node.deadline) {
      node.awaited = 0;
      node.commands.clear();
    }
    if (node.awaited != 0) return;
    if (node.commands.empty()) return think(node);
    const Command next = std::move(node.commands.front());
    node.commands.pop_front();
    if (!next()) node.commands.clear();
  }

  // A node that no server reaches keeps its pod, although the pod has a successor.
  bool is_wanted(const Node& node) const {
    return index_of(node) == pod_at_ || (node.has_user && !node.reaches_store);
  }

  void follow_pod(Node& node) {
    const auto usable = record_.usable_nodes();
    if (node.reaches_store && usable == std::vector{record_.copies.at(index_of(node)).node} && chance(40))
      pod_at_ = index_of(node);
    const bool has_user =
        is_wanted(node) && node.is_mounted && (node.has_user || !node.end.device().is_frozen);
    if (has_user && !node.has_user) require_rows(node);
    if (has_user || !node.end.kernel || node.end.kernel->pending.none()) node.has_user = has_user;
  }

  void require_rows(const Node& node) const {
    if (node.end.has_disk() && (acknowledged_ & ~node.end.files.value().data).any())
      throw Violation("a pod uses a copy that lacks an acknowledged row");
  }

  void write_row(Node& node) {
    Kernel& kernel = node.end.kernel.value();
    if (!node.has_user || kernel.device.is_frozen || next_row_ == Rows().size() || !chance(12)) return;
    if (kernel.pending.count() >= 2) return;
    kernel.pending.set(next_row_);
    if (node.end.has_disk()) {
      node.end.files.value().data.set(next_row_);
      node.end.files.value().activity_log.set(next_row_);
    }
    ++next_row_;
    if (!kernel.device.is_connected()) acknowledge(node, node.end.complete_alone());
  }

  void acknowledge(Node& node, const Rows& rows) {
    if (!node.has_user || rows.none()) return;
    require_rows(node);
    acknowledged_ |= rows;
  }

  void replicate(Node& node) {
    Node& peer = peer_of(node);
    Kernel& kernel = node.end.kernel.value();
    const bool is_linked = node.hears_peer && peer.hears_peer && is_awake(peer) && peer.end.kernel;
    if (kernel.device.is_closing && !kernel.is_deadlocked && chance(200)) node.end.finish_closing();
    if (kernel.device.connection == Connection::kConnecting && is_linked && chance(4)) return shake_hands();
    if (!kernel.device.is_connected()) return;
    const bool shares_session = peer.end.kernel && peer.end.kernel->session == kernel.session;
    if (shares_session && is_awake(peer) && peer.hears_peer) send(node, peer);
    if (shares_session && is_linked) return receive(node, peer);
    if (!chance(16)) return;
    acknowledge(node, node.end.lose_connection(Connection::kConnecting, uuids_));
    kernel.device.is_closing =
        closing != Closing::kAtOnce && !kernel.device.is_primary && node.end.has_disk();
    kernel.is_deadlocked = kernel.device.is_closing && closing == Closing::kNever;
  }

  // The part that needs only the way from the node to its peer.
  void send(Node& node, Node& peer) {
    const Kernel& kernel = node.end.kernel.value();
    if (!node.end.has_disk()) peer.end.see_diskless_peer(uuids_);
    if (!peer.end.has_disk() || kernel.device.is_frozen) return;
    Files& target = peer.end.files.value();
    target.data |= kernel.pending;
    if (kernel.pending.any()) target.cached.reset();  // The database flushes each row.
    if (!node.end.has_disk()) target.bitmap |= kernel.pending;
    if (!kernel.is_source || !node.end.has_disk() || peer.end.device().disk != DiskState::kInconsistent ||
        !chance(20))
      return;
    const Files& source = node.end.files.value();
    if (!writes_through) target.cached |= source.data & source.bitmap & ~target.data;
    target.data = (target.data & ~source.bitmap) | (source.data & source.bitmap);
    peer.end.finish_as_target(source);
    peer.has_resynchronized = true;
    if (target.data != (source.data | kernel.pending)) throw Violation("the copies differ after a resync");
    if (chance(10) && is_faulty()) node.hears_peer = peer.hears_peer = false;
  }

  bool is_faulty() const {
    return std::ranges::any_of(nodes_, [](const Node& node) { return !node.reaches_store; });
  }

  void receive(Node& node, Node& peer) {
    if (!node.hears_peer) return;
    Kernel& kernel = node.end.kernel.value();
    const Device& other = peer.end.device();
    kernel.device.is_peer_primary = other.is_primary;
    if (other.disk == DiskState::kNone) node.end.see_diskless_peer(uuids_);
    if (kernel.is_source && node.end.has_disk() && other.disk == DiskState::kUpToDate)
      node.end.finish_as_source();
    node.end.store_flags();
    if (kernel.device.is_frozen) return;
    acknowledge(node, peer.end.has_disk() ? std::exchange(kernel.pending, {}) : node.end.complete_alone());
  }

  void shake_hands() {
    End &first = nodes_[0].end, &second = nodes_[1].end;
    if (!first.has_disk() || !second.has_disk() || first.device().connection != second.device().connection)
      return;
    if (first.device().is_closing || second.device().is_closing) return;
    const int direction = direction_of(first, second);
    End &source = direction > 0 ? first : second, &target = direction > 0 ? second : first;
    const bool is_authentic =
        first.kernel->peer_key == second.kernel->own_key && second.kernel->peer_key == first.kernel->own_key;
    if (is_authentic && direction == kSplitBrain) throw Violation("split brain");
    note(nodes_[0], fmt::format("handshake {}", is_authentic ? direction : -kSplitBrain));
    if (!is_authentic || (first.device().is_primary && second.device().is_primary) ||
        (direction != 0 &&
         (target.device().is_primary || source.device().disk == DiskState::kInconsistent))) {
      first.device().connection = second.device().connection = Connection::kStandAlone;
      return;
    }
    for (Node& node : nodes_)
      if (direction == 0 && node.end.kernel->owes_uuid &&
          peer_of(node).end.device().disk == DiskState::kConsistent)
        return acknowledge(node, node.end.resume(uuids_));
    connect_ends();
    if (direction != 0 && chance(8)) return break_before_resync(target);
    if (direction != 0) begin_resync(source, target, std::abs(direction) == 2, uuids_);
    for (Node& node : nodes_) node.end.store_flags();
  }

  // The target is Outdated while the two exchange their bitmaps.
  void break_before_resync(End& target) {
    target.device().disk = std::min(target.device().disk, DiskState::kOutdated);
    for (Node& node : nodes_) acknowledge(node, node.end.lose_connection(Connection::kConnecting, uuids_));
  }

  void connect_ends() {
    ++sessions_;
    for (Node& node : nodes_)
      if (node.end.device().disk > DiskState::kInconsistent) node.end.device().disk = DiskState::kUpToDate;
    for (Node& node : nodes_) {
      Kernel& kernel = node.end.kernel.value();
      kernel.session = sessions_;
      kernel.device.connection = Connection::kConnected;
      kernel.device.is_peer_primary = peer_of(node).end.device().is_primary;
      kernel.device.peer_disk = peer_of(node).end.device().disk;
      kernel.device.is_frozen = kernel.owes_uuid = false;
    }
  }

  void think(Node& node) {
    const std::size_t index = index_of(node);
    if (!node.end.kernel && std::exchange(node.is_displaced, false)) node.end.files.reset();
    Assignment assigned;
    if (node.version)
      assigned = {Assignment::Kind::kKept, versions_.at(*node.version), index,
                  std::to_string(lineage_of(node))};
    if (peer_of(node).is_to_be_fenced) assigned.node_to_fence = assigned.record.copies.at(1 - index).node;
    const std::string& peer_key = assigned.record.copies.at(1 - index).key;
    Observation seen{node.end.files ? node.end.files->key : "", "10.0.0.1"};
    if (const auto& kernel = node.end.kernel) {
      seen.device = node.end.status();
      if (keeps_states) states.insert(state_text(*seen.device));
      seen.has_other_peer = kernel->peer_key != peer_key;
    }
    seen.is_verified = node.is_verified && node.verified_in == lineage_of(node);
    seen.is_wanted = is_wanted(node) || node.has_user;
    seen.is_mounted = node.is_mounted;
    if (node.end.files) seen.history = node.end.files->remembered;
    if (!keeps_history) seen.history.has_stopped_whole = false;
    seen.has_marks = node.end.has_disk() && node.end.files.value().bitmap.any();
    seen.is_displaced = node.is_displaced;
    seen.has_old_history = node.end.has_disk() && now_ >= node.remembered_at + kRenewHistoryAfter &&
                           node.end.files.value().data != node.rows_when_remembered;
    if (index == 0) seen.details.comparing.comparison = comparison_;
    node.stopwatch.measure(seen, now_);
    const Step step = decide_(assigned, seen);
    if (step.action == Action::kConnect || step.action == Action::kConnectAsSource) {
      if (now_ < node.retry_at) return;
      node.retry_at = now_ + std::chrono::seconds(2);
    }
    if (step.action != Action::kNone)
      note(node, fmt::format("action {} in {}", static_cast<int>(step.action),
                             seen.device ? state_text(*seen.device) : "no device"));
    node.commands = commands_of(node, step.action, peer_key);
    if (step.remember)
      node.commands.emplace_front([this, &node, step] {
        node.end.files.value().remembered = *step.remember;
        node.rows_when_remembered = node.end.files.value().data;
        node.remembered_at = now_;
        return true;
      });
    if (!step.write) return;
    if (!api::mirror::may_write(assigned.record, *step.write, record_.copies.at(index).node))
      throw Violation("the API server refuses a record");
    node.awaited = ++requests_sent_;
    node.deadline = now_ + std::chrono::seconds(4);
    if (node.reaches_store)
      requests_.push_back(
          {node.awaited, index, node.version.value(), *step.write, is_faulty() && chance(10)});
  }

  void apply_request(std::size_t index) {
    const Request request = requests_.at(index);
    requests_.erase(requests_.begin() + static_cast<std::ptrdiff_t>(index));
    Node& node = nodes_.at(request.node);
    const bool is_accepted = request.version == versions_.size() - 1;
    if (is_accepted) {
      versions_.push_back(record_ = request.record);
      note(node, "", versions_.size() - 1);
    }
    if (node.awaited != request.number || !node.reaches_store || !is_awake(node)) return;
    node.awaited = 0;
    node.version = versions_.size() - 1;
    if (!is_accepted) node.commands.clear();
  }

  // These are the commands of drbd.cc. One that returns false has failed.
  std::deque<Command> commands_of(Node& node, Action action, const std::string& peer_key) {
    End& end = node.end;
    const auto always = [](auto command) -> Command { return [command] { return command(), true; }; };
    const Command disconnect = always([this, &node] {
      if (node.end.device().may_be_deadlocked())
        node.end.kernel->peer_key = kRevoked;
      else
        acknowledge(node, node.end.lose_connection(Connection::kStandAlone, uuids_));
    });
    const Command resume = always([this, &node] { acknowledge(node, node.end.resume(uuids_)); });
    const Command promote_alone = [this, &end] { return end.promote(true, uuids_); };
    const Command demote = always([&end] { end.device().is_primary = false, end.store_flags(); });
    const Command connect = always([&end, peer_key] {
      end.device().connection = Connection::kConnecting;
      end.kernel->own_key = end.files.value().key;
      end.kernel->peer_key = peer_key;
    });
    switch (action) {
      case Action::kCreate:
      case Action::kFormat:
        return {always([this, &end, action] { create(end, action == Action::kFormat); })};
      case Action::kAttach:
        return {always([&node] { node.is_verified = false, node.end.attach(); })};
      case Action::kVerify:
      case Action::kUnverify:
        return {always([&node, action, lineage = lineage_of(node)] {
          node.is_verified = action == Action::kVerify;
          node.verified_in = lineage;
        })};
      case Action::kConnectAsSource:
        return {promote_alone, demote, connect};
      case Action::kConnect:
        return {connect};
      case Action::kDisconnect:
        return {disconnect};
      case Action::kPromote:
        return {[this, &end] { return end.promote(false, uuids_); }};
      case Action::kPromoteAlone:
        return {promote_alone};
      case Action::kResume:
        return {resume};
      case Action::kMount:
      case Action::kUnmount:
        return {[&node, action] { return !node.has_user && (node.is_mounted = action == Action::kMount); }};
      case Action::kDemote:
        return {demote};
      case Action::kAbort:
        return {always([&node] { node.has_user = node.is_mounted = false; }), disconnect,
                always([&end] { note_clean_stop(end), end.lose_disk(); }), resume,
                always([&node] { node.is_verified = false, node.end.kernel.reset(); })};
      default:
        return {};
    }
  }

  void create(End& end, bool is_first) {
    end.files = Files{fmt::format("{:064x}", ++uuids_)};
    if (!is_first) return;
    end.files->current = ++uuids_;
    end.files->disk = DiskState::kUpToDate;
  }

  std::mt19937_64 random_;
  Decide decide_;
  rt::MonoTime now_;
  std::array<Node, 2> nodes_;
  Record record_;
  std::vector<Record> versions_;
  std::size_t lineage_ = 0;  // the first version after the only reset
  std::deque<Request> requests_;
  std::uint64_t requests_sent_ = 0;
  int uuids_ = 0, sessions_ = 0;
  std::size_t pod_at_ = 0, next_row_ = 0;
  Rows acknowledged_;
  std::deque<std::pair<std::string, std::optional<std::size_t>>> log_;  // with a version of the record
  api::mirror::Comparison comparison_;
};

}  // namespace mk::mirror::model
