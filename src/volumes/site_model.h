#pragma once

#include <algorithm>
#include <array>
#include <random>
#include <set>
#include <stdexcept>

#include "mk/volumes/decision.h"

// For tests: three nodes, and one pod that writes the same time into its two volumes. The decisions are the
// real ones. The steps imitate backup/operations/ and kubelet/backup/restore.cc.
namespace mk::volumes::model {

enum class Request { kMove, kConvert, kRestoreInPlace, kRestoreMissing, kUndelete };
enum class Fault { kCrash, kCrashInRename, kDeletion, kWithdrawal, kFullDisk, kSilentNode, kDeletedNode };
enum class Planted {
  kNone,
  kNoTrash,
  kNoStop,
  kEarlyRelease,
  kLateCancellation,
  kIgnoredWithdrawal,
  kNoRewind,
  kAnySuccessor,
  kUnaskedRelocation
};

struct Violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class Site {
 public:
  Site(unsigned seed, Planted planted) : random_(seed), planted_(planted) {
    nodes_[0].directory = {kFirstTime, kFirstTime};
    nodes_[0].trash = {{0, kDeletedTime}, {1, kDeletedTime}};
  }

  // The second request arrives at a random step, and a random fault may follow the given one.
  void run(Request first, Request second, Fault fault, int fault_step) {
    const int second_step = below(kFaultySteps), later_step = fault_step + 1 + below(kFaultySteps);
    has_old_gate_ = first <= Request::kConvert && second <= Request::kConvert && below(2) == 0;
    request(first);
    for (int step = 0; step < 2 * kFaultySteps && (step <= second_step || is_busy()); ++step) {
      if (step == second_step) request(second);
      const auto later = step == later_step ? std::optional(static_cast<Fault>(below(7))) : std::nullopt;
      take_step(step == fault_step ? fault : later);
      if (below(12) == 0) heal(false);
    }
    heal(true);
    for (int step = 0; step < 10 * kFaultySteps && is_busy(); ++step) take_step(std::nullopt);
    require(!is_busy(), "an operation does not end");
    for (const Volume& volume : volumes_) require(!volume.hold.is_active(), "a hold outlives its operation");
    pod_ = kNobody;
    require(has_lost_node_ || start_pod(), "the pod cannot run afterwards");
  }

  const std::vector<Operation>& operations() const { return operations_; }
  static constexpr int kFaultySteps = 44;

 private:
  static constexpr int kNoData = 0, kBackupTime = 1, kDeletedTime = 2, kFirstTime = 3;
  static constexpr std::size_t kSpare = 2, kNobody = 3;
  static constexpr std::string_view kCluster = "c";

  struct Volume {
    std::size_t node = 0;
    Hold hold;
    bool operator==(const Volume&) const = default;
  };
  struct Node {
    std::array<int, 2> directory{};
    std::array<std::string, 2> placed_by;
    std::set<std::pair<std::size_t, int>> trash;
    bool is_silent = false, is_deleted = false, is_full = false;
  };

  int below(int limit) { return static_cast<int>(random_() % static_cast<unsigned>(limit)); }
  static void require(bool holds, const char* what) {
    if (!holds) throw Violation(what);
  }
  bool is_busy() const {
    return std::ranges::any_of(operations_, [](const Operation& each) { return !each.status.has_ended(); });
  }
  void heal(bool rejoins) {
    for (Node& node : nodes_) {
      node.is_silent = node.is_deleted = node.is_deleted && !rejoins;
      node.is_full = false;
    }
  }

  void request(Request kind) {
    using enum OperationType;
    constexpr std::array kTypes{kMove, kConvert, kRestore, kRestore, kUndelete};
    const std::string name = std::to_string(operations_.size());
    Operation out{name,
                  name,
                  {kTypes.at(static_cast<std::size_t>(kind))},
                  {.phase = Phase::kCopying, .cluster = std::string(kCluster)}};
    const std::size_t node = volumes_[0].node;
    if (node != volumes_[1].node && out.spec.type != kRestore) return;
    for (std::size_t i = 0; i < volumes_.size(); ++i) {
      if (const auto holder = observe(out, i).holder; holder && !may_supersede(out.spec, *holder, kCluster))
        return;
      out.status.items.push_back(
          {.uid = "u",
           .from = std::to_string(node),
           .node = node == 0 ? "1" : "0",
           .mode = out.spec.is_move()                 ? HoldMode::kMove
                   : kind == Request::kRestoreMissing ? HoldMode::kIfMissing
                                                      : HoldMode::kReplace,
           .bytes = kind == Request::kUndelete ? kDeletedTime : kBackupTime,
           .is_given_up = kind == Request::kRestoreMissing && nodes_[node].is_deleted});
    }
    operations_.push_back(std::move(out));
  }

  Observed observe(const Operation& operation, std::size_t i) const {
    const Volume& volume = volumes_[i];
    Observed out{.exists = true,
                 .hold = volume.hold,
                 .node = std::to_string(volume.node),
                 .has_moved = volume.hold.to == std::to_string(volume.node),
                 .is_lost = nodes_[volume.node].is_deleted};
    if (!volume.hold.uid.empty() && volume.hold.uid != operation.uid)
      out.holder = operations_[std::stoul(volume.hold.uid)];
    if (planted_ == Planted::kIgnoredWithdrawal) out.hold.is_withdrawn = false;
    if (planted_ == Planted::kAnySuccessor && out.holder) out.holder->status.phase = Phase::kFailed;
    return out;
  }

  Step next_step(const Operation& operation) const {
    Step out = decide(operation, {observe(operation, 0), observe(operation, 1)}, kCluster);
    const OperationStatus& status = operation.status;
    if (planted_ == Planted::kLateCancellation && operation.is_deleted && status.is_committed())
      return {Action::kCancel};
    if (planted_ == Planted::kUnaskedRelocation && out.action == Action::kWait)
      return {Action::kRelocate, out.item};
    if (planted_ == Planted::kEarlyRelease && out.action == Action::kSwitch && out.item == 1)
      return {Action::kEnd, 1};
    if (planted_ == Planted::kNoRewind && out.action == Action::kRewind && operation.spec.is_move()) {
      out = {Action::kHold, out.item, "", volumes_[out.item].hold};
      out.hold.is_withdrawn = false;
    }
    return out;
  }

  // A fault falls between the decision and its step.
  void take_step(std::optional<Fault> fault) {
    Operation* chosen = &operations_[static_cast<std::size_t>(below(static_cast<int>(operations_.size())))];
    for (Operation& other : operations_) chosen = chosen->status.has_ended() ? &other : chosen;
    Operation& operation = *chosen;
    run_pod();
    if (operation.status.has_ended()) return;
    Operation worked = operation;
    const Step step = next_step(operation);
    const Volume seen = volumes_[step.item];
    if (fault) inject(*fault, operation);
    run_pod();
    if (seen != volumes_[step.item] || (step.action == Action::kCommit && operation.is_deleted))
      return;  // a conflict
    is_crashing_ = fault == Fault::kCrashInRename;
    const bool is_done = perform(worked, step);
    if (!is_crashing_ && fault != Fault::kCrash)
      operation.status = is_done ? after_success(worked, step, kCluster)
                                 : after_failure(worked, step, "error", below(2) == 0);
    check_newest();
  }

  void inject(Fault fault, Operation& operation) {
    Node& node = nodes_[static_cast<std::size_t>(below(2))];
    operation.is_deleted |= fault == Fault::kDeletion;
    node.is_full |= fault == Fault::kFullDisk;
    node.is_silent |= fault == Fault::kSilentNode || fault == Fault::kDeletedNode;
    node.is_deleted |= fault == Fault::kDeletedNode;
    has_lost_node_ |= fault == Fault::kDeletedNode;
    if (pod_ != kNobody && nodes_[pod_].is_deleted) pod_ = kNobody;
    for (Volume& volume : volumes_)
      volume.hold.is_withdrawn |=
          fault == Fault::kWithdrawal && volume.hold.mode != HoldMode::kNone && below(4) != 0;
  }

  bool perform(Operation& operation, const Step& step) {
    Volume& volume = volumes_[step.item];
    if (step.action >= Action::kCreate && step.action <= Action::kEnd) volume.hold = step.hold;
    if (step.action == Action::kRelocate) {
      const Item& item = operation.status.items[step.item];
      require(item.is_given_up, "a node that may return loses its volume");
      volume.node = kSpare;
      volume.hold.is_on_new_machine = true;
    }
    if (step.action <= Action::kRelocate) return true;
    if (step.action == Action::kWait) return false;
    return operation.spec.is_move() ? move_step(operation, step) : restore_step(operation, step);
  }

  void stop_pod(std::size_t node) {
    if (pod_ == node && planted_ != Planted::kNoStop) pod_ = kNobody;
  }

  void discard(Node& node, std::size_t i) {
    if (planted_ != Planted::kNoTrash) node.trash.emplace(i, node.directory[i]);
    node.directory[i] = kNoData;
    node.placed_by[i].clear();
  }

  void place(Node& node, const Operation& operation, std::size_t i) {
    discard(node, i);
    if (is_crashing_) return;
    node.directory[i] = static_cast<int>(operation.status.items[i].bytes);
    node.placed_by[i] = operation.uid;
  }

  bool move_step(Operation& operation, const Step& step) {
    const std::size_t i = step.item;
    Item& item = operation.status.items[i];
    Node &source = nodes_[std::stoul(item.from)], &target = nodes_[std::stoul(item.node)];
    if (step.action == Action::kSwitch) {
      if (!target.is_deleted) volumes_[i].node = std::stoul(item.node);
      return !target.is_deleted;
    }
    if (source.is_silent || target.is_silent ||
        (step.action <= Action::kVerify && (target.is_full || source.directory[i] == kNoData)))
      return false;
    if (step.action == Action::kStop) stop_pod(std::stoul(item.from));
    if (step.action <= Action::kStop) item.bytes = source.directory[i];
    if (step.action == Action::kVerify) place(target, operation, i);
    if (step.action == Action::kDiscardSource) discard(source, i);
    if (step.action == Action::kDiscardCopy && target.placed_by[i] == operation.uid) discard(target, i);
    return true;
  }

  bool restore_step(const Operation& operation, const Step& step) {
    const std::size_t i = step.item;
    Node& node = nodes_[volumes_[i].node];
    if (node.is_silent || node.is_full) return false;
    if (node.placed_by[i] == operation.uid ||
        (volumes_[i].hold.mode == HoldMode::kIfMissing && node.directory[i] != kNoData))
      return true;
    if (step.action != Action::kCopy) stop_pod(volumes_[i].node);
    if (step.action != Action::kSwitch) return true;
    place(node, operation, i);
    expected_ = static_cast<int>(operation.status.items[i].bytes);
    return true;
  }

  // A node of v1.37.3+mk.3 reads only the annotation that an administrator can withdraw.
  bool start_pod() {
    const std::size_t node = volumes_[0].node;
    for (std::size_t i = 0; i < volumes_.size(); ++i) {
      const Hold& hold = volumes_[i].hold;
      if (volumes_[i].node != node || nodes_[node].is_silent || nodes_[node].directory[i] == kNoData ||
          !(may_mount(hold, true) || (has_old_gate_ && hold.is_withdrawn)))
        return false;
    }
    pod_ = node;
    return true;
  }

  void run_pod() {
    if (below(4) == 0) pod_ = kNobody;
    if (pod_ == kNobody && !start_pod()) return;
    auto& directory = nodes_[pod_].directory;
    require(directory[0] == directory[1], "the pod sees volumes of two times");
    require(directory[0] == expected_, "the pod sees outdated data");
    directory[0] = directory[1] = expected_ = ++newest_;
  }

  void check_newest() const {
    for (std::size_t i = 0; i < volumes_.size(); ++i)
      require(std::ranges::any_of(
                  nodes_,
                  [&](const Node& node) {
                    const bool counts = &node == &nodes_[volumes_[i].node] || volumes_[i].node == kSpare ||
                                        (has_lost_node_ && expected_ != newest_);
                    return (counts && node.directory[i] == newest_) || node.trash.contains({i, newest_});
                  }),
              "the newest data is neither in the volume nor in the trash");
  }

  std::minstd_rand random_;
  const Planted planted_;
  std::array<Node, 3> nodes_;
  std::array<Volume, 2> volumes_;
  std::vector<Operation> operations_;
  std::size_t pod_ = kNobody;
  int newest_ = kFirstTime,
      expected_ = kFirstTime;  // the last write; what the pod must find, which a restore changes
  bool has_old_gate_ = false, has_lost_node_ = false, is_crashing_ = false;
};

}  // namespace mk::volumes::model
