#pragma once

#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/instance/options.h"

namespace mk::instance {

// The shared values of the settings (settings.h), as servers publish and store them.
api::JsonObject cluster_settings(const Options& options);
// Those among them that a server can adopt, and that its own flags set.
api::JsonObject given_settings(const Options& options);

// The networks are the cluster's, whatever this server's flags say; but a second range, of the other family,
// may come later.
void take_settings(const api::Json& settings, Options& options);

// For a server that joins: kInvalid names each flag that says something else than the cluster has, and both
// values. What `settings` do not have, as with servers of earlier versions, is not compared.
Result<void> check_settings(const api::Json& settings, const Options& options);
// For a restore: kInvalid if a flag contradicts a fixed setting of the snapshot's cluster.
Result<void> check_networks(const api::Json& settings, const Options& options);

// For a later start: puts the stored values into `options`, except where a flag may change them. kInvalid
// names each flag that contradicts a fixed value. If the server has already run with that flag, the
// difference is returned instead. `last_given` is given_settings() of the last start; nullptr: unknown.
Result<std::vector<std::string>> apply_stored_settings(const api::Json& stored, const api::Json* last_given,
                                                       Options& options);

// The flags that two servers were started with and that differ: `--cluster-domain is "a", not "b"`.
std::vector<std::string> other_settings(const api::Json& own, const api::Json& wanted);

}  // namespace mk::instance
