#include "front/pipeline.h"

#include <algorithm>

#include "mk/base/assert.h"
#include "mk/store/packing.h"

namespace mk::quorum {
namespace {

using store::Change;
using store::Durability;
using store::Operation;
using store::Revision;

// How far lazy changes may run ahead of the log.
constexpr Revision kReserve = 100'000;
// An entry this large does not wait for the one before it.
constexpr std::size_t kLargeEntry = 1 << 20;
// Lazy changes in memory before they get an entry of their own.
constexpr std::size_t kLazyBytes = 4 << 20;

}  // namespace

void Pipeline::lead(Revision logged, Revision start, Revision ceiling) {
  MK_INVARIANT(!leading_);
  // Everything of earlier terms has been delivered: what has not come back never will.
  lose_flights();
  MK_INVARIANT(tickets_.empty());
  ledger_.forget_proposed();
  origins_.clear();
  bytes_ = 0;
  leading_ = true;
  closing_ = false;
  wanted_ = false;
  compact_to_ = 0;
  skipped_to_ = start > logged ? start : 0;
  next_ = committed_ = shown_ = start;
  proposed_ = logged;
  ceiling_ = ceiling;
  for (const auto& change : unwritten_.after(logged)) ledger_.propose(change);
}

void Pipeline::follow() {
  if (!leading_) return;
  leading_ = false;
  wanted_ = false;
  end_after(proposed_, End::kNotDone);
  ledger_.forget_proposed();
}

std::optional<Pipeline::Conflict> Pipeline::conflict_of(const Operation& operation,
                                                        const Ledger::Known& known) const {
  if (operation.expected != Operation::kAny && operation.expected != known.revision)
    return Conflict(
        Error(Reason::kConflict, operation.key + " is at revision " + std::to_string(known.revision) +
                                     ", not " + std::to_string(operation.expected)),
        std::max(known.since, known.revision));
  if (operation.kind == Operation::Kind::kRemove && known.revision == 0)
    return Conflict(Error(Reason::kConflict, operation.key + " is not there"), known.since);
  return std::nullopt;
}

Pipeline::Verdict Pipeline::submit(const std::vector<Operation>& operations, Durability durability,
                                   Origin origin) {
  MK_INVARIANT(leading_);
  // Every assigned revision is published or belongs to a ticket.
  MK_INVARIANT(next_ == (tickets_.empty() ? shown_ : tickets_.back()->last));
  Verdict verdict;
  auto ticket = std::make_shared<Ticket>();
  Revision next = next_;
  // Operations of one commit see each other; nothing is noted before all of them hold.
  const auto known_now = [&](const std::string& key) {
    for (auto at = ticket->changes.rbegin(); at != ticket->changes.rend(); ++at) {
      if (at->key != key) continue;
      return Ledger::Known{at->removed ? 0 : at->create_revision, at->removed ? 0 : at->revision, 0};
    }
    return ledger_.find(key);
  };
  for (const auto& operation : operations) {
    const Ledger::Known known = known_now(operation.key);
    verdict.conflict = conflict_of(operation, known);
    if (verdict.conflict) return verdict;
    Change change;
    change.revision = ++next;
    change.key = operation.key;
    change.create_revision = known.revision == 0 ? change.revision : known.create_revision;
    change.removed = operation.kind == Operation::Kind::kRemove;
    if (!change.removed) change.value = operation.value;
    ticket->changes.push_back(std::move(change));
  }
  ++(durability == Durability::kLazy ? lazy_commits_ : durable_commits_);
  next_ = next;
  ticket->last = next;
  // What changes nothing is answered in its turn, and written nowhere.
  ticket->durability = ticket->changes.empty() ? Durability::kLazy : durability;
  for (const auto& change : ticket->changes) {
    ledger_.propose(change);
    bytes_ += change.key.size() + change.value.size();
  }
  ticket->origin = Origin{origin.server, origin.request, next};
  if (origin.server != 0) origins_.push_back(ticket->origin);
  tickets_.push_back(ticket);
  if (ticket->durability == Durability::kDurable || next_ > ceiling_ || bytes_ > kLazyBytes) wanted_ = true;
  verdict.ticket = std::move(ticket);
  return verdict;
}

void Pipeline::flush() {
  if (waiting()) wanted_ = true;
}

void Pipeline::compact(Revision up_to) {
  if (!leading_) return;
  compact_to_ = std::max(compact_to_, std::min(up_to, next_));
  wanted_ = true;
}

void Pipeline::close() {
  MK_INVARIANT(leading_);
  closing_ = true;
  ceiling_ = next_;  // what is shown from here on has been committed
}

bool Pipeline::entry_due() const {
  return wanted_ && (flights_.empty() || bytes_ >= kLargeEntry);
}

Command Pipeline::next_command() const {
  Command command;
  command.changes = unwritten_.after(proposed_);
  // What was shown under earlier leaders comes before `skipped_to`, and so alone.
  if (proposed_ < skipped_to_ && !command.changes.empty()) return command;
  for (const auto& ticket : tickets_) {
    if (ticket->last <= proposed_) continue;
    command.changes.insert(command.changes.end(), ticket->changes.begin(), ticket->changes.end());
  }
  command.origins = origins_;
  command.compact_to = compact_to_;
  command.skipped_to = skipped_to_;
  if (closing_ || !command.changes.empty()) command.ceiling = closing_ ? next_ : next_ + kReserve;
  return command;
}

Pipeline::Flight Pipeline::next_entry() const {
  MK_INVARIANT(leading_);
  Flight flight;
  flight.command = next_command();
  for (auto& change : flight.command.changes) change.value = store::pack(change.value);
  flight.bytes = encode(flight.command);
  return flight;
}

void Pipeline::refused(const Error& why) {
  // With an entry on its way there will be another occasion.
  wanted_ = !flights_.empty();
  if (wanted_) return;
  // Nobody has seen what was refused; its revisions are free again.
  MK_INVARIANT(committed_ <= shown_);
  end_after(shown_, End::kFailed, &why);
  std::erase_if(origins_, [this](const Origin& origin) { return origin.revision > shown_; });
  next_ = shown_;
  compact_to_ = 0;
  ledger_.forget_proposed();
  for (const auto& change : unwritten_.after(proposed_)) ledger_.propose(change);
}

void Pipeline::proposed(Flight flight, Raft::Position position) {
  MK_INVARIANT(leading_);
  wanted_ = flight.command.skipped_to != skipped_to_;  // there is more
  proposed_ = wanted_ ? skipped_to_ : next_;
  flight.position = position;
  flight.last = proposed_;
  flights_.push_back(std::move(flight));
  if (wanted_) return;
  compact_to_ = skipped_to_ = 0;
  origins_.clear();
  bytes_ = 0;
}

std::optional<Pipeline::Flight> Pipeline::take(const LogEntry& entry) {
  if (flights_.empty() || entry.index < flights_.front().position.index) return std::nullopt;
  const Raft::Position mine = flights_.front().position;
  // The position was foretold; the content is what counts.
  const bool same = flights_.front().bytes.view() == entry.data.view();
  if (mine.index == entry.index && mine.term == entry.term && same) {
    Flight flight = std::move(flights_.front());
    flights_.pop_front();
    return flight;
  }
  lose_flights();
  return std::nullopt;
}

// They will never be committed.
void Pipeline::lose_flights() {
  flights_.clear();
  end_after(committed_, End::kNotDone);
}

void Pipeline::committed(const Flight& flight) {
  MK_INVARIANT(committed_ <= flight.last && flight.last <= proposed_);
  if (flight.command.ceiling != 0 && !closing_) ceiling_ = flight.command.ceiling;
  committed_ = flight.last;
  ledger_.settle(committed_);
}

// In the order of revisions: a lazy change waits for a durable one before it.
Pipeline::Ready Pipeline::take_ready() {
  Ready ready;
  while (!tickets_.empty()) {
    Ticket& ticket = *tickets_.front();
    const bool lazy = ticket.durability == Durability::kLazy && leading_ && ticket.last <= ceiling_;
    if (!lazy && ticket.last > committed_) break;
    // The revisions of one leader are published without a gap, and none twice.
    MK_INVARIANT(ticket.last == shown_ + std::ssize(ticket.changes));
    if (lazy) add_preview(ticket, ready.previews);
    shown_ = ticket.last;
    for (auto& change : ticket.changes) ready.changes.push_back(std::move(change));
    ready.tickets.push_back(std::move(tickets_.front()));
    tickets_.pop_front();
  }
  return ready;
}

void Pipeline::acknowledge(const Ready& ready) {
  for (const auto& ticket : ready.tickets) {
    MK_INVARIANT(ticket->durability == Durability::kLazy || ticket->last <= committed_);
    end(*ticket, End::kDone);
  }
}

void Pipeline::add_preview(const Ticket& ticket, std::vector<Preview::Batch>& previews) const {
  if (previews.empty() || previews.back().last() != shown_) {
    previews.emplace_back();
    previews.back().before = shown_;
  }
  Preview::Batch& batch = previews.back();
  batch.changes.insert(batch.changes.end(), ticket.changes.begin(), ticket.changes.end());
  if (ticket.origin.server != 0) batch.origins.push_back(ticket.origin);
}

void Pipeline::end(Ticket& ticket, End how) {
  if (ticket.end == End::kOpen) ticket.end = how;
  ticket.ended.notify_all();
}

void Pipeline::end_after(Revision revision, End how, const Error* why) {
  while (!tickets_.empty() && tickets_.back()->last > revision) {
    if (why != nullptr) tickets_.back()->error = *why;
    end(*tickets_.back(), how);
    tickets_.pop_back();
  }
}

void Pipeline::give_up() {
  for (const auto& ticket : tickets_) end(*ticket, End::kUnknown);
}

}  // namespace mk::quorum
