#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "mk/base/result.h"
#include "mk/store/disk.h"

namespace mk::snapshots {

// What a snapshot says of itself. Format: README.md here.
struct SnapshotFacts {
  std::string cluster, node;  // id of the cluster; name of the server that saved it
  std::string version;        // of mk
  std::string created;        // RFC 3339
  std::uint64_t index = 0;    // of the last log entry it holds
  std::int64_t revision = 0;  // of the last change
  bool compressed = false;
  bool encrypted = false;  // The key is among the `secrets`. write_snapshot() fills this in.
  std::string secrets;     // what the servers share (cluster_secrets.h), sealed; base64
  // Of the state before the facts; filled in by write_snapshot().
  std::uint64_t size = 0;
  std::string sha256;
};

enum class StateForm {
  kEncrypted,
  kReadable,  // for a backup, which restic deduplicates before it encrypts it
};

struct SnapshotProtection {
  std::string key = {};  // encrypts the state; "": the state stays readable
  // Gives `secrets` for facts whose size and checksum are filled in.
  std::function<std::string(const SnapshotFacts&)> seal = {};
};

// Makes `copy`, a state's file, the snapshot `path`: whole and synced under that name, or not there at all.
// The file `partial` is in the file system of `path`, and is renamed to it. Without compression and
// encryption, `copy` itself is renamed. Both are gone afterwards, whatever happened.
Result<void> write_snapshot(store::Disk& disk, const std::string& copy, const std::string& partial,
                            const std::string& path, SnapshotFacts facts,
                            const SnapshotProtection& protection = {});

// kInvalid: not a snapshot, cut short, or of a newer mk.
Result<SnapshotFacts> read_snapshot_facts(store::Disk& disk, const std::string& path);
// The same for a snapshot of this size that is not a file. `read_end` gives its last `count` bytes.
using ReadEnd = std::function<Result<std::string>(std::uint64_t count)>;
Result<SnapshotFacts> read_snapshot_facts(std::uint64_t size, const ReadEnd& read_end);

struct OpenedSnapshot {
  SnapshotFacts facts;
  std::string secrets = {};  // for restore_secrets()
  std::string key = {};      // of an encrypted state
  bool authenticated =
      false;  // false: an earlier release sealed the secrets, and nothing vouches for the state
};

// `token` is the password of the server token. kForbidden: it is another token. kInvalid: the facts are not
// the sealed ones.
Result<OpenedSnapshot> open_snapshot(SnapshotFacts facts, const std::string& token);

// Checks every byte against the opened facts, and writes the state to the new file `into`, synced; nothing is
// left there after an error.
Result<void> extract_state(store::Disk& disk, const std::string& path, const OpenedSnapshot& opened,
                           const std::string& into);

}  // namespace mk::snapshots
