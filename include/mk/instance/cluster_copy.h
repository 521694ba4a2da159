#pragma once

#include <string>
#include <vector>

#include "mk/base/advice_steps.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"

// A cluster that was restored at another address while the original runs is a copy. It has the original's CA,
// so clients cannot tell the two apart. A copy therefore leaves alone all that they could share: the virtual
// IP, the pool addresses, the bucket and the ACME account. Its pods are confined, and its CronJobs do not
// run. It stays a copy until the operator deletes its mark.
namespace mk::instance {

// After a reset or a restore. `former` are the addresses of the servers until now. If `own` is among them,
// this server takes that one's place and is no copy.
Result<void> record_original_servers(const Options& options, std::vector<std::string> former,
                                     const std::string& own);

// Makes the cluster that is about to be restored a copy, whether or not the original answers.
// kConflict: the machine has a cluster that is no copy.
Result<void> mark_as_trial(const DataDirectory& paths);

// Asks the recorded servers, and marks this cluster as a copy if one of them serves. Returns whether it is
// one.
rt::Task<Result<bool>> detect_copy(Process& process, const Options& options, const ServerFiles& files);

// Call this at the first start, after detect_copy(). A former server that returns later is the outdated one.
Result<void> forget_original_servers(const DataDirectory& paths);

// For a copy: what it is and what it does not do, and the command that ends this. Otherwise both are empty.
struct CopyNotice {
  std::string what;
  Advice promotion;
};
CopyNotice describe_copy(const DataDirectory& paths);

}  // namespace mk::instance
