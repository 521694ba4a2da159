#include "claims.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/base/strings.h"

namespace mk::proxy {

namespace {

using std::chrono::seconds;

constexpr int kAsks[] = {2, 4, 6};    // in vain, before the first, second or third takes an address
constexpr int kStrange = 80;          // answers: in this time every node would have said that it is one
constexpr auto kSettle = seconds(5);  // after a start: its pods may not be ready, though all think so
constexpr int kAnnouncements = 3;
constexpr auto kAnnounceEvery = seconds(1);
constexpr auto kHandOver = seconds(5);      // for who is next
constexpr auto kLongWithout = seconds(10);  // a network

std::string mac_text(std::string_view mac) {
  std::string out;
  for (const unsigned char byte : mac) out += fmt::format("{}{:02x}", out.empty() ? "" : ":", byte);
  return out;
}

}  // namespace

Claims::Claims(Lan& lan, rt::MonoTime start, Tell tell) : lan_(lan), start_(start), tell_(std::move(tell)) {
  for (const auto& address : lan_.held()) claims_[address].held = true;
}

void Claims::keep_only(const std::set<IpAddress>& wanted) {
  std::erase_if(claims_, [&](const auto& each) {
    if (wanted.contains(each.first)) return false;
    if (each.second.held) lan_.drop(each.first);
    return true;
  });
}

void Claims::set(const Turns& turns, rt::MonoTime now) {
  for (const auto& [address, turn] : turns) {
    Claim& claim = claims_[address];
    if (std::exchange(claim.turn, turn) == turn) continue;
    claim.turn_since = now;
    claim.complaint.clear();
    claim.unanswered = claim.strange = claim.offered = 0;
  }
}

void Claims::look(rt::MonoTime now) {
  for (const auto& heard : lan_.listen()) hear(heard);
  for (auto& [address, claim] : claims_) claim.held ? tend(address, claim, now) : want(address, claim, now);
}

std::string Claims::complaint(const IpAddress& address) const {
  const auto found = claims_.find(address);
  return found == claims_.end() ? "" : found->second.complaint;
}

void Claims::hear(const Lan::Heard& heard) {
  const auto found = claims_.find(heard.address);
  if (found == claims_.end()) return;
  Claim& claim = found->second;
  claim.mac = heard.mac;
  claim.unanswered = 0;
  if (heard.turn < 0) return;
  claim.strange = 0;
  if (heard.turn <= claim.turn)
    claim.offered = 0;
  else if (claim.offered == 0)
    claim.offered = 1 + 2 * claim.turn;  // several may hear it
  if (!claim.held) return;
  if (heard.turn < claim.turn || (heard.turn == claim.turn && heard.first))
    return let_go(heard.address, claim);
  (void)lan_.hold(heard.address);  // somebody may have removed it here, and so nobody answered there
  claim.announcements = std::max(claim.announcements, 1);
}

void Claims::want(const IpAddress& address, Claim& claim, rt::MonoTime now) {
  if (claim.turn == kNever) return;
  if (!lan_.reaches(address)) {
    claim.unanswered = 0;
    if (claim.turn == 0 && now - claim.turn_since > kLongWithout)
      complain(address, claim, "it is not in a network directly attached to this node");
    return;
  }
  if (claim.offered > 0 && now - start_ >= kSettle && --claim.offered == 0) return take(address, claim, now);
  if (now - claim.asked < kEvery * std::max(claim.turn - 1, 1)) return;
  if (claim.unanswered >= kAsks[std::min(claim.turn, 2)]) return take(address, claim, now);
  // Nothing is taken away from a printer that somebody gave the address by hand.
  if (claim.turn == 0 && claim.unanswered == 0 && !claim.mac.empty() && ++claim.strange == kStrange)
    complain(address, claim, "another machine uses it, with the MAC address " + mac_text(claim.mac));
  claim.asked = now;
  // Everybody is disturbed only when the one that had it last says nothing.
  lan_.ask(address, claim.unanswered++ == 0 ? claim.mac : "");
}

void Claims::take(const IpAddress& address, Claim& claim, rt::MonoTime now) {
  claim.unanswered = claim.offered = 0;
  if (const auto held = lan_.hold(address); !held.ok())
    return complain(address, claim, held.error().message());
  claim.held = true;
  claim.renewed = claim.announced = now;
  claim.announcements = kAnnouncements - 1;
  claim.complaint.clear();
  lan_.announce(address, claim.turn);
  tell_(address, false, "");
}

void Claims::complain(const IpAddress& address, Claim& claim, std::string what) const {
  if (claim.complaint == what) return;
  claim.complaint = std::move(what);
  tell_(address, true, claim.complaint);
}

void Claims::tend(const IpAddress& address, Claim& claim, rt::MonoTime now) {
  const bool over = claim.turn == kNever && now - claim.turn_since > kHandOver;
  if (over || !lan_.reaches(address)) return let_go(address, claim);
  if (now - claim.renewed >= lan_.lifetime() / 4) {
    (void)lan_.hold(address);
    claim.renewed = now;
  }
  if (claim.turn != 0) claim.announcements = std::max(claim.announcements, 1);
  if (claim.announcements == 0 || now - claim.announced < kAnnounceEvery) return;
  claim.announced = now;
  --claim.announcements;
  lan_.announce(address, claim.turn);
}

void Claims::let_go(const IpAddress& address, Claim& claim) {
  lan_.drop(address);
  claim.held = false;
  claim.unanswered = claim.strange = claim.offered = 0;
}

}  // namespace mk::proxy
