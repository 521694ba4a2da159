#pragma once

#include <cstdint>
#include <string>

#include "mk/api/json.h"
#include "mk/instance/options.h"
#include "mk/restic/restic.h"

// What needs no running server. All functions block.
namespace mk::backup {

// kInvalid: a backup setting is malformed. The destination is not contacted.
Result<void> check_settings(const instance::Options& options);

// A repository of one of the destinations, without its password.
Result<restic::Repository> repository_of(const instance::Options& options, const std::string& address,
                                         const std::string& name);

// Returns the password after it has tried it, and records that the operator has seen it.
Result<std::string> show_password(const instance::Options& options);
// The same for a server's answer to the job `sealed-password`, which only the key on a server's disk opens.
Result<std::string> unseal_password(const instance::Options& options, const api::Json& answer);

// {"items": [...], "errors": [...]}. The oldest backup is first, with number, time, server, volumes, bytes,
// problems and destination. Only a running server knows their state.
Result<api::Json> list_backups(const instance::Options& options);

// Selects the newest backup that fits.
struct Choice {
  std::int64_t number = 0;  // 0: any
  std::string until;        // RFC 3339 in UTC; "": any time
  std::string line = {};    // the beginning of the id of the cluster that has made it
};

enum class SitePurpose {
  kReplacement,
  kTrial,  // The site becomes a copy (mk/instance/cluster_copy.h).
};

// Restores the settings and the cluster's state while mk is stopped. The next start restores volumes and
// images. Prints what it does, and returns the exit code.
int restore_site(instance::Options options, const Choice& choice, SitePurpose purpose);

}  // namespace mk::backup
