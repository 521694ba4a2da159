#include "decision.h"

namespace mk::mirror {
namespace {

using api::mirror::Copy;
using api::mirror::Disk;
using api::mirror::Report;
using api::mirror::State;
using Choice = std::optional<Step>;

// The rules for a copy that its volume keeps. The first one that applies gives the step.
class Decision {
 public:
  Decision(const Assignment& assignment, const Observation& seen)
      : record_(assignment.record),
        index_(assignment.index),
        own_(record_.copies[index_]),
        peer_(record_.copies[1 - index_]),
        seen_(seen),
        device_(seen.device.value_or(Device())) {}

  Step step() const {
    for (const auto rule : {&Decision::step_down, &Decision::go_on_alone, &Decision::set_up,
                            &Decision::verify, &Decision::use, &Decision::take_over, &Decision::claim,
                            &Decision::publish, &Decision::stop_joining, &Decision::connect})
      if (Choice chosen = (this->*rule)()) return *std::move(chosen);
    return {};
  }

  Step confirm_removal() const {
    Step out = write();
    out.write->copies[index_].report = {Disk::kRemoved};
    return own_.report.disk == Disk::kRemoved ? Step() : out;
  }

 private:
  bool is_only_current() const { return own_.is_current() && !peer_.is_current(); }
  bool is_peer_claiming() const { return !record_.primary.empty() && record_.primary == peer_.node; }
  bool has_link() const { return device_.connection != Connection::kStandAlone; }
  bool has_claim() const { return record_.primary == own_.node; }
  bool has_files() const { return !seen_.key.empty() && seen_.key == own_.key && !seen_.is_truncated; }

  Report report() const {
    Report out{Disk::kConsistent, device_.percent, seen_.problem};
    if (!has_files())
      out.disk = own_.key.empty() ? Disk::kUnknown : Disk::kMissing;
    else if (!seen_.device)
      out.disk = Disk::kUnknown;
    else if (device_.disk == DiskState::kInconsistent)
      out.disk = Disk::kInconsistent;
    else if (device_.disk == DiskState::kUpToDate && seen_.is_verified)
      out.disk = Disk::kUpToDate;
    if (out.disk == Disk::kUnknown && !seen_.problem.empty()) out.disk = Disk::kFailed;
    return out;
  }

  Step write(Action action = Action::kNone) const {
    Step out{action, record_};
    ++out.write->sequence;
    Copy& own = out.write->copies[index_];
    own.report = report();
    if (!seen_.address.empty()) own.address = seen_.address;
    return out;
  }

  Step exclude_peer(Action action) const {
    Step out = write(action);
    if (Copy& peer = out.write->copies[1 - index_]; peer.is_current()) {
      peer.state = is_peer_claiming() ? State::kFenced : has_link() ? State::kJoining : State::kOutdated;
      peer.since = seen_.now;
    }
    out.write->primary = device_.is_primary ? own_.node : "";
    return out;
  }

  Choice step_down() const {
    if (device_.is_primary && !own_.is_current()) return Step{Action::kAbort};
    if (own_.state != State::kFenced) return std::nullopt;
    Step out = write();
    out.write->copies[index_].state = State::kOutdated;
    return out;
  }

  // The write also happens if the peer is outdated already, because an earlier write may still arrive.
  Choice go_on_alone() const {
    if (!device_.is_primary || !seen_.is_verified) return std::nullopt;
    if (device_.is_frozen && !device_.is_connected()) return exclude_peer(Action::kResume);
    if (!device_.is_mirrored() && peer_.is_current()) return exclude_peer(Action::kNone);
    return std::nullopt;
  }

  // A needed copy that has existed is never replaced by an empty one.
  Choice set_up() const {
    if (seen_.device) return std::nullopt;
    if (seen_.problem != own_.report.problem) return write();
    if (has_files()) return Step{Action::kAttach};
    if (!own_.key.empty() && own_.is_needed()) return publish().value_or(Step());
    if (seen_.key.empty()) return Step{own_.is_current() ? Action::kFormat : Action::kCreate};
    if (seen_.is_truncated && !own_.is_needed()) return Step{Action::kSetAside};
    Step out = write();
    out.write->copies[index_].key = seen_.key;
    out.write->copies[index_].report = {};
    return out;
  }

  Choice verify() const {
    const bool may_have_link = !seen_.has_other_peer && (peer_.is_needed() || !own_.is_current());
    if (has_link() && !may_have_link) return Step{Action::kDisconnect};
    const bool is_up_to_date = device_.disk == DiskState::kUpToDate;
    const bool is_whole = is_up_to_date || (is_only_current() && device_.disk > DiskState::kInconsistent);
    if (seen_.is_verified && (!is_whole || (!own_.is_current() && !device_.is_connected())))
      return Step{Action::kUnverify};
    if (seen_.is_verified) return std::nullopt;
    if (is_up_to_date && device_.peer_disk != DiskState::kNone) return Step{Action::kVerify};
    // Only a reset of the store leaves a primary unverified. It would be frozen if its peer had taken over.
    if (is_up_to_date && device_.is_primary && !device_.is_frozen) return Step{Action::kVerify};
    if (is_whole && own_.is_current() && !peer_.is_needed()) return write(Action::kVerify);
    return std::nullopt;
  }

  Choice use() const {
    if (!device_.is_primary || device_.is_frozen || seen_.is_busy) return std::nullopt;
    if (!seen_.is_wanted) return Step{seen_.is_mounted ? Action::kUnmount : Action::kDemote};
    if (has_claim() && !seen_.is_mounted) return Step{Action::kMount};
    return std::nullopt;
  }

  // The connection goes first. It would thaw a frozen primary that has lost its claim.
  Choice take_over() const {
    if (device_.is_primary || device_.is_peer_primary || device_.is_mirrored() || !seen_.is_verified ||
        !own_.is_current() || !peer_.is_current())
      return std::nullopt;
    if (seen_.unmirrored_for < kTakeOverAfter && (!seen_.is_wanted || is_peer_claiming()))
      return std::nullopt;
    if (device_.connection == Connection::kConnecting) return Step{Action::kDisconnect};
    return exclude_peer(Action::kNone);
  }

  Choice claim() const {
    const bool is_usable =
        own_.is_current() && seen_.is_verified && (!peer_.is_current() || device_.is_mirrored());
    if (!seen_.is_wanted || !is_usable || is_peer_claiming() || device_.is_peer_primary) return std::nullopt;
    if (device_.is_primary && has_claim()) return std::nullopt;
    const Action promotion = is_only_current() ? Action::kPromoteAlone : Action::kPromote;
    Step out = write(device_.is_primary ? Action::kNone : promotion);
    out.write->primary = own_.node;
    return out;
  }

  Choice publish() const {
    Step out = write();
    if (has_claim() && !device_.is_primary) out.write->primary.clear();
    if (Copy& peer = out.write->copies[1 - index_]; own_.is_current() && peer.state == State::kJoining &&
                                                    device_.is_mirrored() && !device_.is_frozen &&
                                                    peer.report.disk == Disk::kUpToDate) {
      peer.state = State::kCurrent;
      peer.since.clear();
    }
    if (own_.state == State::kOutdated && seen_.device) out.write->copies[index_].state = State::kWaiting;
    const bool is_news = out.write->copies != record_.copies || out.write->primary != record_.primary;
    return is_news ? Choice(std::move(out)) : std::nullopt;
  }

  // Afterwards, this copy can come back from a power cut without its peer.
  Choice stop_joining() const {
    if (peer_.state != State::kJoining || !seen_.is_verified) return std::nullopt;
    if (has_link()) return seen_.connecting_for < kJoinWithin ? Choice() : Step{Action::kDisconnect};
    Step out = write();
    out.write->copies[1 - index_].state = State::kOutdated;
    return out;
  }

  // A copy that was attached again waits for the primary's decision. DRBD would let a frozen primary go on
  // without a record when it meets such a copy.
  Choice connect() const {
    if (has_link() || peer_.key.empty() || peer_.address.empty() || seen_.address.empty())
      return std::nullopt;
    if (own_.is_current() && is_peer_claiming() && !seen_.is_verified) return std::nullopt;
    if (peer_.is_needed()) return write(Action::kConnect);
    if (peer_.state != State::kWaiting || !seen_.is_verified) return std::nullopt;
    Step out = write(device_.is_primary ? Action::kConnect : Action::kConnectAsSource);
    out.write->copies[1 - index_].state = State::kJoining;
    return out;
  }

  const Record& record_;
  const std::size_t index_;
  const Copy &own_, &peer_;
  const Observation& seen_;
  const Device device_;
};

rt::Duration time_since(std::optional<rt::MonoTime>& since, bool holds, rt::MonoTime now) {
  since = holds ? std::optional(since.value_or(now)) : std::nullopt;
  return now - since.value_or(now);
}

}  // namespace

void Stopwatch::measure(Observation& seen, rt::MonoTime now) {
  seen.frozen_for = time_since(frozen_since_, seen.device && seen.device->is_frozen, now);
  seen.connecting_for =
      time_since(connecting_since_, seen.device && seen.device->connection == Connection::kConnecting, now);
  seen.unmirrored_for = time_since(unmirrored_since_, seen.device && !seen.device->is_mirrored(), now);
}

Step decide(const Assignment& assignment, const Observation& seen) {
  if (seen.device &&
      (seen.device->disk == DiskState::kNone || seen.is_truncated || seen.frozen_for >= kStopAfter))
    return {Action::kAbort};
  if (assignment.kind == Kind::kUnknown) return {};
  if (assignment.kind == Kind::kKept) return Decision(assignment, seen).step();
  if (seen.device) return {Action::kAbort};
  if (assignment.kind == Kind::kLeftOver) return {};
  return seen.key.empty() ? Decision(assignment, seen).confirm_removal() : Step{Action::kRemove};
}

}  // namespace mk::mirror
