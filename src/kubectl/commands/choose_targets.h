#pragma once

#include <vector>

#include "cluster/targets.h"
#include "commands/command.h"

namespace mk::kubectl {

// Files or words, whichever was given. "You must provide one or more resources ..." when neither was. Of
// files, documents of a kind that the server does not have are left out (Invocation::left_out). So are
// those that do not match `labels`.
Result<std::vector<Target>> choose_targets(Invocation& call, Session& session, const FileFlags& files,
                                           TargetRules rules, const std::string& labels = {});

// The objects that words name are read from the server. Those of files are taken as they are, and need not
// exist.
Result<std::vector<Found>> given_objects(Invocation& call, Session& session, const FileFlags& files,
                                         TargetRules rules);

// --local: the objects of the files as they are, without a request to the server.
Result<std::vector<Found>> local_objects(Invocation& call, const FileFlags& files,
                                         const std::string& dry_run);

}  // namespace mk::kubectl
