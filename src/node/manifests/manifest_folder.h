#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "manifests/manifest.h"
#include "mk/api/resource.h"
#include "mk/base/retried_work.h"
#include "mk/client/client.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"

namespace mk::node {

// Applies the manifests in a folder of a server, as k3s does: at the start, and when a file changes. What a
// file does not have any more is deleted, unless that can lose data or the file is empty; with a file that
// goes nothing happens. FILE.skip keeps FILE from being applied. What was applied or kept, and what is wrong,
// stands in the ConfigMap kube-system/mk-manifests.
class ManifestFolder {
 public:
  // `admin` may do everything. References must outlive the object.
  ManifestFolder(rt::Clock& clock, rt::BlockingPool& pool, client::Client& admin, std::string folder)
      : clock_(clock), pool_(pool), admin_(admin), folder_(std::move(folder)) {}

  rt::Task<> run();  // until it is cancelled

 private:
  // The objects that a file keeps are looked at until the owner has deleted or declared them.
  enum class State { kFailed, kKeepsObjects, kApplied };
  enum class Pruning { kNothing, kWhatIsSafe };
  enum class Fate { kSettled, kKept };
  struct File {
    std::string mark;  // another one once the file was written
    State state = State::kFailed;
  };
  struct Listing {
    std::map<std::string, std::string> marks;  // by path within the folder
    std::string error;                         // why files may be missing from it
  };

  static Listing look(const std::string& folder);
  static Result<std::set<std::string>> declared_in(const std::string& folder);
  rt::Task<bool> apply_changes();
  rt::Task<State> apply_file(std::string name);
  void report_kept(const std::string& name, const AppliedFile& file) const;
  rt::Task<AppliedFile> apply(std::string text, AppliedFile before);
  rt::Task<Result<std::string>> apply_one(Manifest manifest);
  rt::Task<std::vector<std::string>> still_kept(std::vector<std::string> kept);
  rt::Task<Result<Fate>> settle(std::string object, const std::set<std::string>& declared, Pruning pruning);
  rt::Task<Result<api::ResourceInfo>> resource_of(api::Gvk gvk);
  rt::Task<Result<AppliedFile>> recall(std::string key);
  rt::Task<Result<void>> remember(std::string key, AppliedFile file);

  rt::Clock& clock_;
  rt::BlockingPool& pool_;
  client::Client& admin_;
  const std::string folder_;
  std::map<std::string, File> files_;
  RetriedWork applying_{"node", "ManifestFailed", "cannot apply a manifest"};
  ProblemReporter kept_;
};

}  // namespace mk::node
