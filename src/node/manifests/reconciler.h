#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "manifests/applier.h"
#include "mk/base/problems.h"

namespace mk::node {

using FileErrors = std::map<std::string, std::string>;  // by path; "" stands for the whole set

// "shop.yaml: why", or "" without an error.
std::string first_error(const FileErrors& errors);

// Makes the cluster match a set of manifests: it checks all objects, applies them, and then deletes what the
// set has lost, unless that can lose data.
class Reconciler {
 public:
  struct Origin {
    std::string folder = {};  // of a server's directory, in which the objects of a removed file stay
    bool yields_to_source = false;
    std::function<bool()> may_write = [] { return true; };
    std::string yields_to_folder = {};  // the directory whose objects a source may not have

    // A revision of the source is known to be complete, so a removed file loses its objects.
    bool is_source() const { return folder.empty(); }
  };

  // `admin` may do everything, and outlives the object. The sets outlive the tasks.
  Reconciler(client::Client& admin, Origin origin) : admin_(admin), origin_(std::move(origin)) {}

  // Checks a set that is not in force yet. It changes nothing.
  rt::Task<FileErrors> check(const ManifestSet& set);
  // The objects of such a set that have run under an earlier one, and so will not run.
  rt::Task<Result<std::vector<std::string>>> past_runs(const ManifestSet& set);
  rt::Task<FileErrors> reconcile(const ManifestSet& set);
  // Records the runs that have succeeded, and ends the reports of kept objects that the owner has settled.
  rt::Task<> review();

 private:
  enum class Pruning {
    kNothing,
    kRuns,  // only Jobs and Pods, and it fails until those have ended
    kWhatIsSafe,
  };
  enum class Fate { kSettled, kKept };

  std::string key_of(const std::string& path) const;
  Result<void> check_history(const ManifestFile& file, const AppliedFile& earlier) const;
  void name_records(const ManifestSet& set, const Records& records);
  Result<void> check_ownership(const ManifestFile& file, const Records& records) const;
  FileErrors check_losses(const ManifestSet& set, const Records& records) const;
  rt::Task<FileErrors> check_set(const ManifestSet& set, const Records& records, Ledger& ledger,
                                 Applier::UnknownKinds unknown);
  rt::Task<> claim_objects(const ManifestSet& set, Records& records, Applier& applier);
  rt::Task<FileErrors> apply_objects(const ManifestSet& set, Ledger& ledger);
  rt::Task<FileErrors> prune(const ManifestSet& set, Records& records, Ledger& ledger, Pruning pruning);
  rt::Task<Result<void>> prune_file(Applier& applier, Ledger& ledger, const Declared& declared,
                                    std::string doubtful_file, AppliedFile& record, Pruning pruning);
  rt::Task<> report_live_changes(Applier& applier);
  rt::Task<> watch_runs();
  rt::Task<Result<Fate>> settle(Applier& applier, Ledger& ledger, std::string object, Pruning pruning);
  void report_kept(const Records& records);

  client::Client& admin_;
  const Origin origin_;
  std::map<std::string, std::string> paths_;  // of the last set's records, by their keys
  std::vector<std::string> reported_;         // the keys of the records that keep objects
  std::vector<Manifest> changed_live_;        // those whose objects somebody has changed
  std::vector<Manifest> running_;             // those that run once, and whose end is not recorded
  ProblemReporter kept_;
};

}  // namespace mk::node
