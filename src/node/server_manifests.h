#pragma once

#include "manifests/manifest_folder.h"
#include "mk/apiserver/operations.h"
#include "mk/instance/options.h"
#include "source/follower.h"

namespace mk::node {

// The sets of manifests that a server applies.
//
//   GET  /mk/v1/manifests           the revision and the state of each set
//   POST /mk/v1/manifests/hold      {"revision"}; holds the site at a revision of its source
//   POST /mk/v1/manifests/release   lets the site follow its source again
//
// These paths are authorized as nonResourceURLs, that is for administrators.
class ServerManifests {
 public:
  // The references outlive the object.
  ServerManifests(const instance::Options& options, SourceFollower::Server server, SourceSettings source);

  rt::Task<> run();  // until it is cancelled
  // For alerts: "revision 0123456789ab; healthy", or "" without manifests.
  rt::Task<std::string> summary();
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call);

 private:
  rt::Task<Result<api::Json>> describe();

  ManifestFolder folder_;
  std::optional<SourceFollower> source_;
};

}  // namespace mk::node
