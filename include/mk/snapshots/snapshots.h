#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/base/result.h"
#include "mk/instance/options.h"
#include "mk/instance/revocations.h"

// Snapshots of the cluster's state where these settings put them: a folder of this machine and, with --s3, a
// bucket. Blocking; none of this needs a running server. Names are KIND-NODE-TIME, time in seconds.
namespace mk::snapshots {

inline constexpr std::string_view kNameCharacters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";

struct Snapshot {
  std::string name;
  std::uint64_t size = 0;
  std::string created;   // RFC 3339
  std::string location;  // "file:///..." or "s3://..."
  std::string problem;   // of a file that is not whole; else empty
};

// Everywhere, the oldest first.
Result<std::vector<Snapshot>> list_snapshots(const instance::Options& options);
// Wherever there is one of this name. kNotFound: nowhere.
Result<void> delete_snapshot(const instance::Options& options, const std::string& name);
// Of each place, all but the newest --snapshot-retention that this node has saved as `kind`. Returns what
// went.
Result<std::vector<Snapshot>> prune_snapshots(const instance::Options& options, const std::string& kind);

// Applies a config Secret in k3s' format. Returns the name of a ConfigMap in kube-system that the caller must
// pass to add_s3_authorities(), or "".
Result<std::string> apply_s3_secret(const api::Json& secret, instance::S3Settings& settings);
void add_s3_authorities(const api::Json& config_map, instance::S3Settings& settings);

// What a running server is asked, POST /mk/v1/snapshots, to save one now; its answer is a Snapshot's fields.
std::string save_request(const instance::Options& options, const std::string& kind);

// What a server of the cluster knew at a time that may be later than a snapshot's.
struct LaterCredentials {
  std::string secrets;  // from share_secrets()
  instance::Revocations revocations;
};

// The server's directory becomes that of a cluster of its own: with what it has, or with the snapshot
// options.cluster_reset_restore_path. While mk does not run here. The exit code; what to do next has been
// said.
int reset_cluster(instance::Options options, const std::vector<LaterCredentials>& later = {});

std::string node_name_of(const instance::Options& options);

}  // namespace mk::snapshots
