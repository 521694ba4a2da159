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
  std::string secrets;  // what the servers share (cluster_secrets.h), sealed; base64
  // Of the state before the facts; filled in by write_snapshot().
  std::uint64_t size = 0;
  std::string sha256;
};

// Gives `secrets` for facts whose size and checksum are filled in.
using SealSnapshot = std::function<std::string(const SnapshotFacts&)>;

// Makes `copy`, a state's file, the snapshot `path`: whole and synced under that name, or not there at all.
// The copy is gone afterwards, whatever happened. Both are in one file system.
Result<void> write_snapshot(store::Disk& disk, const std::string& copy, const std::string& path,
                            SnapshotFacts facts, const SealSnapshot& seal = {});

// kInvalid: not a snapshot, cut short, or of a newer mk.
Result<SnapshotFacts> read_snapshot_facts(store::Disk& disk, const std::string& path);
// The same for a snapshot of this size that is not a file. `read_end` gives its last `count` bytes.
using ReadEnd = std::function<Result<std::string>(std::uint64_t count)>;
Result<SnapshotFacts> read_snapshot_facts(std::uint64_t size, const ReadEnd& read_end);

// Checks every byte and writes the state to the new file `into`, synced; nothing is left there after an
// error.
Result<SnapshotFacts> extract_state(store::Disk& disk, const std::string& path, const std::string& into);

}  // namespace mk::snapshots
