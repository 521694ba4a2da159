#pragma once

#include "manifests/manifest_folder.h"
#include "mk/apiserver/operations.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"

namespace mk::node {

// The sets of manifests that a server applies.
//
//   GET  /mk/v1/manifests           the revision and the state of each set
//
// These paths are authorized as nonResourceURLs, that is for administrators.
class ServerManifests {
 public:
  // The references outlive the object.
  ServerManifests(instance::Process& process, const instance::Options& options, client::Client& admin);

  rt::Task<> run();  // until it is cancelled
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call);

 private:
  rt::Task<api::Json> describe();

  ManifestFolder folder_;
};

}  // namespace mk::node
