#pragma once

#include <algorithm>
#include <array>
#include <bitset>
#include <optional>
#include <string>

#include "decision.h"

// For tests: two DRBD 8.4 devices with protocol C and the fencing policy resource-and-stonith. Each row is
// one block. The numbers of rules are those that the kernel logs in a handshake.
namespace mk::mirror::model {

using Rows = std::bitset<1024>;
inline constexpr char kRevoked[] = "revoked";  // in place of the key of a peer

// What survives a power cut, except the rows that are only in the disk's cache.
struct Files {
  std::string key = {};
  Rows data = {}, bitmap = {}, activity_log = {}, cached = {};
  History remembered = {};
  int current = 0, base = 0;  // DRBD's current UUID and its bitmap UUID; 0: none
  std::array<int, 2> history = {};
  DiskState disk = DiskState::kInconsistent;
  bool is_peer_outdated = false, has_crashed = false, was_primary = false;
};

struct Kernel {
  Device device = {};  // Its peer_disk also lasts after a connection.
  int session = 0;
  std::string own_key = {}, peer_key = {};  // from which the secret follows
  bool owes_uuid = false, is_source = false;
  Rows pending = {};           // not completed yet
  bool is_deadlocked = false;  // It stays Device::is_closing until it loses its disk.
};

class End {
 public:
  std::optional<Files> files;
  std::optional<Kernel> kernel;

  bool has_disk() const { return kernel && kernel->device.disk != DiskState::kNone; }
  Device& device() { return kernel.value().device; }

  Device status() const {
    Device out = kernel.value().device;
    if (!out.is_connected()) out.peer_disk = DiskState::kNone;
    if (kernel.value().peer_key == kRevoked) out.note_revoked_secret();
    return out;
  }

  void attach() {
    Files& stored = files.value();
    stored.has_crashed |= stored.was_primary;
    if (stored.was_primary) stored.bitmap |= stored.activity_log;
    kernel.emplace();
    if (stored.is_peer_outdated) device().peer_disk = DiskState::kOutdated;
    device().disk = stored.disk <= DiskState::kOutdated ? stored.disk
                    : stored.is_peer_outdated           ? DiskState::kUpToDate
                                                        : DiskState::kConsistent;
    store_flags();
  }

  void store_flags() {
    if (!has_disk()) return;
    Files& stored = files.value();
    const Device& now = device();
    stored.disk = now.disk;
    stored.is_peer_outdated =
        now.peer_disk == DiskState::kInconsistent || now.peer_disk == DiskState::kOutdated;
    stored.was_primary = now.is_primary || (now.is_peer_primary && now.peer_disk == DiskState::kNone);
    if (now.is_mirrored()) stored.has_crashed = false;
  }

  void remember(int uuid) {
    if (uuid != 0) files.value().history = {uuid, files.value().history[0]};
  }

  void new_uuid(int& uuids) { files.value().base = std::exchange(files.value().current, ++uuids); }

  void lose_peer_data(int& uuids) {
    if (device().disk != DiskState::kUpToDate || files.value().base != 0) return;
    if (device().is_frozen)
      kernel.value().owes_uuid = true;
    else if (device().is_primary || device().is_peer_primary)
      new_uuid(uuids);
  }

  // Returns the writes that complete.
  Rows lose_connection(Connection next, int& uuids) {
    Device& now = device();
    const bool was_connected = std::exchange(now.connection, next) == Connection::kConnected;
    if (!was_connected) return {};
    kernel.value().session = 0;
    kernel.value().is_source = now.is_peer_primary = false;
    now.percent = -1;
    if (now.peer_disk != DiskState::kInconsistent && now.peer_disk != DiskState::kOutdated) {
      const bool had_data = std::exchange(now.peer_disk, DiskState::kNone) != DiskState::kNone;
      now.is_frozen = now.is_primary;
      if (had_data) lose_peer_data(uuids);
    }
    store_flags();
    return now.is_frozen ? Rows() : complete_alone();
  }

  void finish_closing() { kernel.value().is_deadlocked = device().is_closing = false; }

  void lose_disk() {
    finish_closing();
    device().disk = DiskState::kNone;
    kernel.value().is_source = false;
    device().percent = -1;
    if (device().is_primary && device().peer_disk != DiskState::kUpToDate) device().is_frozen = true;
  }

  void see_diskless_peer(int& uuids) {
    if (std::exchange(device().peer_disk, DiskState::kNone) == DiskState::kNone) return;
    kernel.value().is_source = false;
    device().percent = -1;
    if (device().is_primary && !has_disk()) device().is_frozen = true;
    lose_peer_data(uuids);
    store_flags();
  }

  Rows resume(int& uuids) {
    if (std::exchange(kernel.value().owes_uuid, false) && has_disk()) new_uuid(uuids);
    device().is_frozen = false;
    return device().is_connected() ? Rows() : complete_alone();
  }

  // Such a write succeeds even if the disk has been detached since.
  Rows complete_alone() {
    const Rows done = std::exchange(kernel.value().pending, {});
    if (has_disk()) files.value().bitmap |= done;
    return files ? done & files->data : Rows();
  }

  // `is_alone`: the helper program says that the peer is outdated.
  bool promote(bool is_alone, int& uuids) {
    Device& now = device();
    if (now.is_peer_primary || now.disk <= (is_alone ? DiskState::kInconsistent : DiskState::kConsistent))
      return false;
    if (!now.is_connected() && now.peer_disk == DiskState::kNone) {
      if (!is_alone) return false;
      now.peer_disk = DiskState::kOutdated;
    }
    const bool is_forced = std::exchange(now.disk, DiskState::kUpToDate) == DiskState::kOutdated;
    now.is_primary = true;
    const bool lacks_peer = !now.is_connected() || now.peer_disk == DiskState::kNone;
    if (is_forced || (lacks_peer && files.value().base == 0)) new_uuid(uuids);
    store_flags();
    return true;
  }

  // A resynchronization has brought all blocks of a source with this UUID.
  void finish_as_target(const Files& source) {
    Files& stored = files.value();
    stored.history = source.history;
    remember(source.base);
    stored.current = source.current;
    stored.base = 0;
    stored.bitmap.reset();
    device().disk = DiskState::kUpToDate;
    device().percent = -1;
    store_flags();
  }

  void finish_as_source() {
    remember(std::exchange(files.value().base, 0));
    files.value().bitmap.reset();
    kernel.value().is_source = false;
    device().peer_disk = DiskState::kUpToDate;
    store_flags();
  }
};

inline constexpr int kSplitBrain = 100;

// 1: the first copy is the source; 2: of all blocks. Negative: the second is.
inline int compare_uuids(End& first, End& second) {
  const Files &own = first.files.value(), &peer = second.files.value();
  const auto knows = [](const Files& files, int uuid) { return std::ranges::count(files.history, uuid) > 0; };
  if (own.current == 0 || peer.current == 0) return own.current == peer.current ? 0 : own.current ? 2 : -2;
  if (own.current == peer.current) {
    if ((own.base == 0) != (peer.base == 0)) return own.base != 0 ? 1 : -1;  // 34 to 37
    if (!own.has_crashed && !peer.has_crashed) return 0;                     // 40
    if (first.device().is_primary != second.device().is_primary)
      return first.device().is_primary ? 1 : -1;  // 41
    return own.has_crashed ? 1 : -1;
  }
  if (own.current == peer.base) return -1;  // 50
  if (knows(peer, own.current)) return -2;  // 60
  if (own.base == peer.current) return 1;   // 70
  return knows(own, peer.current) ? 2 : kSplitBrain;
}

inline int direction_of(End& first, End& second) {
  const int found = compare_uuids(first, second);
  const bool is_whole = first.device().disk > DiskState::kInconsistent;
  if (is_whole == (second.device().disk > DiskState::kInconsistent)) return found;
  return (is_whole ? 1 : -1) * (std::abs(found) >= 2 ? 2 : 1);
}

inline void begin_resync(End& source, End& target, bool is_full, int& uuids) {
  if (is_full) source.files.value().bitmap.set();
  source.files.value().bitmap |= target.files.value().bitmap;
  source.remember(source.files.value().base);
  source.files.value().base = target.files.value().current = ++uuids;
  target.files.value().base = 0;
  source.kernel.value().is_source = true;
  source.device().peer_disk = target.device().disk = DiskState::kInconsistent;
  target.device().percent = 0;
}

}  // namespace mk::mirror::model
